#include "proxy/plan/prepared_store.h"

#include <algorithm>
#include <system_error>

#include "base/capacities.h"

namespace penumbra::proxy {

namespace {

// `number` grows with each statement: the newest are those to keep.
constexpr const char* kSchema =
    "PRAGMA synchronous=NORMAL;"  // a lost statement is prepared again
    "CREATE TABLE IF NOT EXISTS statements (number INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL UNIQUE, "
    "keyspace TEXT NOT NULL, told TEXT NOT NULL, text TEXT NOT NULL);";

std::size_t size_of(const PreparedText& text) {
    return text.text().size() + text.keyspace.size();
}

bool may_have_password(const PreparedText& text) {
    return text.statement->kind == cql::StatementKind::access_control;
}

}  // namespace

PreparedStore::PreparedStore(const std::filesystem::path& directory, PreparedRegistry& registry, Limits limits)
    : limits_(limits) {
    const auto file = directory / "prepared.db";
    auto read = load(file, registry);
    if (!read && read.error().code == Errc::corrupt) {
        log_.warn("cannot read the stored prepared statements; drivers will prepare them again",
                  {kv("file", file.native()), kv("error", read.error().what)});
        database_.reset();
        for (const auto* end : {"", "-wal", "-shm"}) {
            std::error_code ignored;  // what cannot be removed cannot be opened either, which is told below
            std::filesystem::remove(file.native() + end, ignored);
        }
        read = load(file, registry);
    }
    if (!read) {
        database_.reset();
        log_.warn("prepared statements will not survive a restart",
                  {kv("file", file.native()), kv("error", read.error().what)});
        return;
    }
    registry.on_new([this](const PreparedTextPtr& text) { keep(text); });
}

PreparedStore::~PreparedStore() = default;  // the worker, made last, ends its jobs first

Status PreparedStore::load(const std::filesystem::path& file, PreparedRegistry& registry) {
    TRY(auto opened, storage::Database::open(file));
    database_.emplace(std::move(opened));
    TRY(database_->execute(kSchema));
    bytes_ = loaded_ = 0;
    auto rows = database_->query("SELECT keyspace, told, text FROM statements ORDER BY number");
    for (;;) {
        TRY(const bool more, rows.step());
        if (!more) return ok();
        TRY(const auto told, from_hex(rows.text(1)));
        cql::Md5 columns{};
        if (told.size() != columns.size()) return fail(Errc::corrupt, "a digest has the wrong length");
        std::ranges::copy(told, columns.begin());
        const auto text = std::make_shared<const PreparedText>(rows.text(2), rows.text(0), columns);
        bytes_ += size_of(*text);
        registry.add(text);
        ++loaded_;
    }
}

void PreparedStore::keep(const PreparedTextPtr& text) {
    if (may_have_password(*text)) return;
    const std::lock_guard lock(mutex_);
    if (waiting_.size() >= limits_.waiting || size_of(*text) > limits_.bytes / 2) {
        ++not_kept_;
        return;
    }
    waiting_.push_back(text);
    if (waiting_.size() == 1) worker_.submit([this] { write_waiting(); });
}

void PreparedStore::write_waiting() {
    std::vector<PreparedTextPtr> texts;
    {
        const std::lock_guard lock(mutex_);
        texts.swap(waiting_);
    }
    const auto written = write(texts);
    if (!written) {
        not_kept_ += texts.size();
        if (!failing_)
            log_.warn("cannot store prepared statements; after a restart, drivers will prepare them again",
                      {kv("error", written.error().what)});
    }
    failing_ = !written;
}

Status PreparedStore::write(const std::vector<PreparedTextPtr>& texts) {
    TRY(auto transaction, database_->begin());
    std::size_t added = 0;
    for (const auto& text : texts) {
        const auto id = to_hex(text->id);
        const auto told = to_hex(text->told);
        auto insert =
            database_->query("INSERT OR REPLACE INTO statements (id, keyspace, told, text) VALUES (?, ?, ?, ?)");
        TRY(insert.bind(id).bind(text->keyspace).bind(told).bind(text->text()).run());
        added += size_of(*text);
    }
    TRY(transaction.commit());
    bytes_ += added;
    return bytes_ > limits_.bytes ? make_room() : ok();
}

Status PreparedStore::make_room() {
    // Counted anew, since a statement that was replaced has been counted twice.
    std::int64_t oldest = 0;
    std::size_t kept = 0;
    {
        auto rows = database_->query(
            "SELECT number, length(CAST(text AS BLOB)) + length(CAST(keyspace AS BLOB)) FROM statements "
            "ORDER BY number DESC");
        for (;;) {
            TRY(const bool more, rows.step());
            if (!more) break;
            const auto size = static_cast<std::size_t>(rows.integer(1));
            if (kept + size > limits_.bytes / 2) break;
            kept += size;
            oldest = rows.integer(0);
        }
    }
    TRY(database_->query("DELETE FROM statements WHERE number < ?").bind(oldest).run());
    for (auto dropped = database_->changes(); dropped > 0; --dropped) count_exceeded(Capacity::prepared_statements);
    bytes_ = kept;
    return ok();
}

}  // namespace penumbra::proxy
