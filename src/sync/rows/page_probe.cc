#include "sync/rows/page_probe.h"

#include <algorithm>
#include <compare>
#include <numeric>
#include <optional>
#include <ranges>

#include "cql/types/elements.h"
#include "cql/types/scalars.h"
#include "sync/rows/row_fragments.h"

namespace penumbra::sync {

namespace {

/// Whether only its marker can say when the row ends.
bool may_live_by_marker(const TableShape& shape, const RowRef& row) {
    if (row.key->is_static || row.image->marker_expires || shape.table().compact != cql::Compact::no) return false;
    const auto stays = [](const CellImage& cell) { return cell.expires == 0 && !lacks_times(cell); };
    const auto has_staying_element = [](const WholeImage& list) {
        return std::ranges::contains(list.expiries, 0) ||
               std::ranges::contains(list.times, 0, &WholeImage::Times::expires);
    };
    return std::ranges::none_of(row.image->cells, stays) &&
           std::ranges::none_of(row.image->wholes, has_staying_element);
}

/// CellImage::element and CellImage::value of each element. A list has only values.
using Members = std::vector<std::pair<Bytes, Bytes>>;

Result<Members> members_of(const cql::DataType& type, cql::CellView collection) {
    Members members;
    if (!collection.has_value()) return members;
    cql::Elements elements(type, collection.bytes());
    for (cql::Element element;;) {
        TRY(const bool more, elements.next(element));
        if (!more) return members;
        if (!element.value.has_value()) continue;
        auto bytes = copy_of(element.value.bytes());
        if (type.kind == cql::TypeKind::udt) {
            members.emplace_back(cql::encode_smallint(static_cast<std::int16_t>(element.index)), std::move(bytes));
        } else if (type.kind == cql::TypeKind::list) {
            members.emplace_back(Bytes(), std::move(bytes));
        } else if (type.kind == cql::TypeKind::map && element.index % 2 == 1) {
            if (!members.empty()) members.back().second = std::move(bytes);
        } else {
            members.emplace_back(std::move(bytes), Bytes());
        }
    }
}

Result<RowKey> key_of_probed(const TableShape& shape, const cql::Row& row, bool is_static) {
    if (!is_static) return shape.key_of(row);
    RowKey key{.is_static = true};
    std::vector<BytesView> components(shape.partition_key().size());
    for (std::size_t i = 0; i < components.size(); ++i) components[i] = row[i].bytes();
    TRY(cql::append_partition_key(components, key.partition));
    key.token = cql::murmur3_token(key.partition);
    return key;
}

}  // namespace

bool hides_an_expiry(const TableShape& shape, const RowRef& row) {
    if (shape.table().is_counter || row.image->is_probed) return false;
    return has_hidden_elements(*row.image) || may_live_by_marker(shape, row);
}

PageProbe::PageProbe(const TableShape& shape, std::span<const RowRef> page, std::span<const std::size_t> wanted)
    : shape_(&shape), page_(page), subjects_(subjects_of(shape, page, wanted)), search_(cell_ends()) {}

std::vector<PageProbe::Subject> PageProbe::subjects_of(const TableShape& shape, std::span<const RowRef> page,
                                                       std::span<const std::size_t> wanted) {
    std::vector<Subject> subjects;
    for (const auto row : wanted) {
        const auto& image = *page[row].image;
        for (std::size_t i = 0; i < image.cells.size(); ++i) {
            if (lacks_times(image.cells[i])) subjects.push_back({row, Kind::element, i});
        }
        for (std::size_t i = 0; i < image.wholes.size(); ++i) {
            const auto& list = image.wholes[i];
            if (!lacks_expiries(list)) continue;
            // A list that cannot be decoded gets one subject, which no response can answer.
            const auto length = cql::element_count(*shape.column(list.column).type, list.value).value_or(1);
            for (std::size_t element = 0; element < length; ++element)
                subjects.push_back({row, Kind::list, i, element});
        }
        if (may_live_by_marker(shape, page[row])) subjects.push_back({row, Kind::row});
    }
    return subjects;
}

std::vector<std::int64_t> PageProbe::cell_ends() const {
    std::vector<std::int64_t> ends;
    ends.reserve(subjects_.size());
    for (const auto& one : subjects_) ends.push_back(one.kind == Kind::row ? page_[one.row].image->last_expiry() : 0);
    return ends;
}

std::vector<PageProbe::Question> PageProbe::questions(std::int64_t now) const {
    std::vector<Question> questions;
    for (auto& [at, subjects] : search_.questions(now)) {
        Question question{at, std::move(subjects)};
        for (const auto subject : question.subjects) {
            const auto row = subjects_[subject].row;
            auto& rows = page_[row].key->is_static ? question.statics : question.rows;
            if (rows.empty() || rows.back() != row) rows.push_back(row);
        }
        const auto expired = at == ExpirySearch::kLastSecond ? Expired::purged : Expired::tombstones;
        question.queries = plan_probes(*shape_, page_, question.rows, expired);
        question.queries.append_range(plan_probes(*shape_, page_, question.statics, expired));
        questions.push_back(std::move(question));
    }
    return questions;
}

Status PageProbe::answer(const Question& question, const ProbeQuery& query, const cql::Rows& rows) {
    const auto key_size = shape_->partition_key().size() + (query.reads_statics ? 0 : shape_->clustering().size());
    if (rows.size() >= kMaxProbeRows) return fail(Errc::conflict, "the table has grown between the rows of a page");
    if (!rows.empty() && rows.columns().size() < key_size + query.columns.size())
        return fail(Errc::malformed, "the node returned other columns than were asked for");
    std::vector<RowKey> keys;
    for (const auto row : rows) {
        TRY(auto key, key_of_probed(*shape_, row, query.reads_statics));
        keys.push_back(std::move(key));
    }
    std::size_t next = 0;
    const auto row_of = [this](std::size_t subject) { return subjects_[subject].row; };
    for (const auto row : query.rows) {
        const auto& key = *page_[row].key;
        // A partition with only statics shows as a row without clustering values.
        while (next < keys.size() &&
               (keys[next].clustering.size() != key.clustering.size() || std::is_lt(shape_->compare(keys[next], key))))
            ++next;
        const auto found = next < keys.size() && std::is_eq(shape_->compare(keys[next], key))
                               ? std::optional(rows[next])
                               : std::nullopt;
        const auto subjects = std::ranges::equal_range(question.subjects, row, {}, row_of);
        TRY(answer_row(question.at, subjects, query, found ? &*found : nullptr));
    }
    return ok();
}

Status PageProbe::answer_row(std::int64_t at, std::span<const std::size_t> subjects, const ProbeQuery& query,
                             const cql::Row* found) {
    const auto key_size = shape_->partition_key().size() + (query.reads_statics ? 0 : shape_->clustering().size());
    std::optional<std::size_t> decoded;
    Members members;
    for (const auto number : subjects) {
        const auto& subject = subjects_[number];
        if (subject.kind == Kind::row) {
            search_.answer(number, at, found != nullptr);
            continue;
        }
        const auto& image = *page_[subject.row].image;
        const bool is_list = subject.kind == Kind::list;
        const auto column = is_list ? image.wholes[subject.index].column : image.cells[subject.index].column;
        if (std::exchange(decoded, column) != column) {
            const auto place =
                static_cast<std::size_t>(std::ranges::find(query.columns, column) - query.columns.begin());
            const auto value = found != nullptr ? (*found)[key_size + place] : cql::CellView();
            TRY(members, members_of(*shape_->column(column).type, value));
            if (is_list) {
                remainders_[{subject.row, subject.index}].try_emplace(
                    members.size(), value.has_value() ? copy_of(value.bytes()) : Bytes());
            } else {
                std::ranges::sort(members);
            }
        }
        if (is_list) {
            search_.answer(number, at, members.size() > subject.element);
            continue;
        }
        const auto& cell = image.cells[subject.index];
        const auto member = std::ranges::lower_bound(members, cell.element, {}, &Members::value_type::first);
        search_.answer(number, at,
                       member != members.end() && member->first == cell.element && member->second == cell.value);
    }
    return ok();
}

void PageProbe::assign_to_elements(const Subject& list, std::span<Ending> endings) const {
    const auto give_all = [&](Ending ending) { std::ranges::fill(endings, ending); };
    if (const auto open = std::ranges::find_if_not(endings, &Ending::is_known); open != endings.end())
        return give_all(*open);
    const auto& whole = page_[list.row].image->wholes[list.index];
    const auto& type = *shape_->column(whole.column).type;
    const auto members = members_of(type, BytesView(whole.value));
    if (!members) return give_all({});
    const std::vector<Ending> by_length(endings.begin(), endings.end());
    std::vector<std::size_t> alive(endings.size());
    std::ranges::iota(alive, std::size_t{0});
    give_all(by_length.front());
    for (const auto& [length, value] : remainders_.at({list.row, list.index})) {
        const auto later = members_of(type, length == 0 ? cql::CellView() : cql::CellView(BytesView(value)));
        if (!later) return give_all({});
        // Equal elements cannot be told apart, so either choice gives the same list at each time.
        std::vector<std::size_t> kept, gone;
        for (const auto element : alive) {
            const bool stays = kept.size() < length && members.value()[element] == later.value()[kept.size()];
            (stays ? kept : gone).push_back(element);
        }
        // The replica has another list.
        if (kept.size() != length) return give_all({Ending::Fate::absent});
        for (const auto element : gone) endings[element] = by_length[length];
        alive = std::move(kept);
    }
}

std::vector<Ending> PageProbe::endings() const {
    std::vector<Ending> endings;
    endings.reserve(subjects_.size());
    for (std::size_t i = 0; i < subjects_.size(); ++i) endings.push_back(search_.ending(i));
    for (std::size_t end = 1; end <= subjects_.size(); ++end) {
        const auto& last = subjects_[end - 1];
        const bool goes_on = end < subjects_.size() && subjects_[end].element > 0;
        if (last.kind == Kind::list && !goes_on)
            assign_to_elements(last, std::span(endings).subspan(end - 1 - last.element, last.element + 1));
    }
    return endings;
}

std::vector<PageProbe::Open> PageProbe::write_to_rows(std::span<const Ending> endings, std::int64_t lead) const {
    std::vector<Open> open;
    const auto in_one_row = [this](std::size_t a, std::size_t b) { return subjects_[a].row == subjects_[b].row; };
    for (const auto numbers : std::views::iota(std::size_t{0}, subjects_.size()) | std::views::chunk_by(in_one_row)) {
        Open row{subjects_[numbers.front()].row};
        for (const auto number : numbers)
            row.has_open_elements |= subjects_[number].kind != Kind::row && !endings[number].is_known();
        auto& image = *page_[row.row].image;
        const auto& last = endings[numbers.back()];
        image.is_probed = !row.has_open_elements && last.is_known();
        row.marker = last.fate;
        if (!image.is_probed) open.push_back(row);
        if (row.has_open_elements) continue;
        for (const auto number : numbers) {
            const auto& subject = subjects_[number];
            const auto fate = endings[number].fate;
            const auto expires = fate == Ending::Fate::ends ? endings[number].at - lead : 0;
            if (subject.kind == Kind::element) {
                image.cells[subject.index].expires = expires;
            } else if (subject.kind == Kind::list) {
                image.wholes[subject.index].expiries.push_back(expires);
            } else if (image.is_probed && fate != Ending::Fate::with_cells && image.is_outlived_by(expires)) {
                image.marker_expires = expires;
            }
        }
    }
    return open;
}

}  // namespace penumbra::sync
