#include <charconv>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/json.h"
#include "admin/handlers/api.h"
#include "base/plural.h"

namespace penumbra::admin {

namespace {

Result<std::int64_t> parse_undo_cursor(const http::Query& query) {
    std::int64_t after = 0;
    for (const auto& [name, text] : query) {
        const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), after);
        if (name != "after" || error != std::errc() || end != text.data() + text.size() || after < 0)
            return fail(Errc::invalid_argument, "the only parameter is `after`, the number of an entry");
    }
    return after;
}

Result<control::RepairUndo::Selection> parse_undo_selection(Body& body) {
    TRY(auto ids, body.numbers("entries"));
    TRY(const bool all, body.boolean("all"));
    TRY(const auto after, body.number("after"));
    TRY(body.finish());
    if (all != ids.empty()) return fail(Errc::invalid_argument, R"(give either "entries" or "all": true)");
    if (after && (!all || *after > INT64_MAX))
        return fail(Errc::invalid_argument, R"("after" is the number of an entry, and requires "all": true)");
    return control::RepairUndo::Selection{std::move(ids), static_cast<std::int64_t>(after.value_or(0))};
}

boost::json::object undo_json(const sync::UndoEntry& entry, std::int64_t now_seconds) {
    boost::json::object out{{"entry", entry.id},
                            {"saved_at", control::to_iso(entry.saved_at)},
                            {"cluster", routing::to_string(entry.cluster)},
                            {"table", entry.keyspace + "." + entry.table},
                            {"value", entry.before_using + entry.after_using},
                            {"timestamp", nullptr},
                            {"expires_at", nullptr},
                            {"cql", entry.statement(entry.timestamp.value_or(entry.saved_at), now_seconds)}};
    if (entry.timestamp) out["timestamp"] = *entry.timestamp;
    if (entry.expires != 0) out["expires_at"] = control::to_iso(entry.expires * 1'000'000);
    return out;
}

}  // namespace

Task<Result<http::Response>> Api::list_undo(Call call) {
    CO_TRY(const auto after, parse_undo_cursor(call.query));
    AWAIT_VALUE(const auto entries, options_.undo->list(call.name(), after));
    boost::json::object out;
    auto& values = out["entries"].emplace_array();
    for (const auto& entry : entries)
        values.push_back(undo_json(entry, Shard::here().clock().wall_micros() / 1'000'000));
    co_return http::json_response(out);
}

Task<Result<http::Response>> Api::change_undo(Call call, control::RepairUndo::Action action) {
    const auto& migration = call.name();
    CO_TRY(auto body, Body::parse(call.body));
    CO_TRY(const bool dry_run, body.boolean("dry_run"));
    CO_TRY(auto selection, parse_undo_selection(body));
    boost::json::object out;
    if (dry_run) {
        AWAIT_VALUE(const auto total, options_.undo->count(migration, std::move(selection)));
        out["done"] = total;
        out["kept"] = 0;
        out["has_more"] = false;
        const std::string_view effect =
            action == control::RepairUndo::Action::drop ? "dropped" : "restored, unless later writes prevail";
        const auto summary = fmt::format("{} would be {}", plural(total, "saved value"), effect);
        co_return http::json_response(preview_json(std::move(out), true, summary));
    }
    AWAIT_VALUE(const auto outcome, options_.undo->apply(action, migration, std::move(selection), call.by));
    out["done"] = outcome.done;
    out["kept"] = outcome.kept;
    // A client that repeats the same request must stop once it gets only kept entries.
    out["has_more"] = outcome.next.has_value() && outcome.done > 0;
    if (outcome.next) out["next"] = *outcome.next;
    co_return http::json_response(out);
}

}  // namespace penumbra::admin
