#include "sync/io/requester.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <initializer_list>

#include <fmt/format.h>

#include "base/inject.h"
#include "cql/protocol/requests.h"

namespace penumbra::sync {

namespace {

/// The Error::detail of an Errc::overloaded.
constexpr std::int32_t kExpiredHold = 1;
constexpr Nanos kLongestPause = Seconds(5);
/// For the smallest question there is.
constexpr Nanos kProbe = Seconds(2);
/// A job that requires every replica waits this long for one. Its checkpoint covers a longer absence.
constexpr Nanos kReplicaPatience = Seconds(30);
constexpr Nanos kReplicaRetry = Seconds(1);
/// After a replica has not responded, the job does not ask it for this long.
constexpr Nanos kReplicaPause = Seconds(10);

bool is_server_error(const Error& error, std::initializer_list<cql::ErrorCode> codes) {
    return error.code == Errc::server &&
           std::ranges::find(codes, static_cast<cql::ErrorCode>(error.detail)) != codes.end();
}

/// The server has not looked at the request. Cassandra cannot check rights while its auth tables lack a quorum.
bool is_auth_outage(const Error& error) {
    const auto says = [&](std::string_view text) { return error.what.find(text) != std::string::npos; };
    return (is_refused_login(error) && !INJECT("sync.reject_on_refused_login")) ||
           (is_server_error(error, {cql::ErrorCode::unauthorized, cql::ErrorCode::server_error}) &&
            (says("Unable to perform authorization") || says("Unable to perform authentication")));
}

/// Nobody there who could do it. That ends, and says nothing about the request.
bool is_outage(const Error& error) {
    return error.code == Errc::unavailable || error.code == Errc::closed || error.code == Errc::overloaded ||
           is_auth_outage(error) ||
           is_server_error(error,
                           {cql::ErrorCode::unavailable, cql::ErrorCode::overloaded, cql::ErrorCode::is_bootstrapping});
}

/// A repair from a stale read would remove an acknowledged write from the shadow. ScyllaDB has no EACH_QUORUM reads.
cql::Consistency default_read_level(const GuardedSession& session, const WorkOptions& options) {
    if (options.read_consistency != cql::Consistency::local_quorum || !session.has_remote_writers())
        return options.read_consistency;
    return session.is_scylla() ? cql::Consistency::all : cql::Consistency::each_quorum;
}

/// The level that replaces ALL while a replica is down.
cql::Consistency level_below_all(const GuardedSession& session) {
    if (!session.has_remote_writers()) return cql::Consistency::local_quorum;
    return session.is_scylla() ? cql::Consistency::quorum : cql::Consistency::each_quorum;
}

/// The level at which every node of a small cluster answers. ALL counts the replication factor, which may be greater.
Task<std::optional<cql::Consistency>> level_of_all_nodes(GuardedSession session, Deadline by) {
    constexpr std::array kLevels{cql::Consistency::one, cql::Consistency::two, cql::Consistency::three};
    cluster::QueryOptions options;
    options.consistency = cql::Consistency::one;
    options.by = by;
    const auto peers = co_await session.select("SELECT peer FROM system.peers", {}, std::move(options));
    if (!peers || peers.value().size() >= kLevels.size()) co_return std::nullopt;
    co_return kLevels[peers.value().size()];
}

}  // namespace

std::int64_t wall_seconds() {
    return Shard::here().clock().wall_micros() / 1'000'000;
}

int major_release(const GuardedSession& session) {
    const auto text = session.release_version();
    int major = 0;
    std::from_chars(text.data(), text.data() + text.size(), major);
    return major;
}

ElementTimes element_times(const GuardedSession& session) {
    return !session.is_scylla() && major_release(session) >= 5 ? ElementTimes::shown : ElementTimes::hidden;
}

bool is_refused_login(const Error& error) {
    return is_server_error(error, {cql::ErrorCode::bad_credentials});
}

bool replicas_fail(const Error& error) {
    return is_server_error(error, {cql::ErrorCode::read_failure, cql::ErrorCode::write_failure});
}

bool is_expired_hold(const Error& error) {
    return error.code == Errc::overloaded && error.detail == kExpiredHold;
}

bool is_late(const Error& error) {
    return error.code == Errc::timeout ||
           is_server_error(error, {cql::ErrorCode::read_timeout, cql::ErrorCode::write_timeout});
}

bool rules_out_all(const Error& error) {
    return is_server_error(error, {cql::ErrorCode::unavailable}) ||
           (is_server_error(error, {cql::ErrorCode::invalid}) && error.what.find("Guardrail") != std::string::npos);
}

bool is_too_old_for_cdc(const Error& error) {
    // cdc/metadata.cc: an invalid request with vnodes, and a server error with tablets.
    const auto says = [&](std::string_view text) { return error.what.find(text) != std::string::npos; };
    return error.code == Errc::server &&
           (says("cdc: attempted to get a stream \"from the past\"") || says("could not find any CDC stream"));
}

Failure classify(const Error& error) {
    if (is_auth_outage(error)) return Failure::passing;
    if (is_too_old_for_cdc(error)) return Failure::refused;
    // A node was rolled back to Cassandra 4. The next Requester does not ask for the times of elements.
    if (error.code == Errc::server && error.what.contains("selection function") && error.what.contains("on non-frozen"))
        return Failure::passing;
    // Cassandra reports this limit of a filtered read as an overload, and it would never pass.
    if (error.code == Errc::server && error.what.find("Replica filtering protection") != std::string::npos)
        return Failure::refused;
    switch (error.code) {
        case Errc::unavailable:
        case Errc::timeout:
        case Errc::closed:
        case Errc::overloaded:
            return Failure::passing;
        case Errc::server:
            break;
        case Errc::invalid_argument:
        case Errc::malformed:
        case Errc::unsupported:
        case Errc::not_found:
        case Errc::already_exists:
        case Errc::conflict:
        case Errc::shutting_down:
        case Errc::cancelled:
        case Errc::io:
        case Errc::corrupt:
        case Errc::internal:
            return Failure::fatal;
    }
    const auto code = static_cast<cql::ErrorCode>(error.detail);
    if (code == cql::ErrorCode::syntax_error) return Failure::fatal;  // the text is ours
    // Only of a ScyllaDB may a configuration error pass, and only a ScyllaDB complains of one in a read or write.
    switch (cql::meaning_of(code, cql::WriteKind::plain, cql::ServerKind::scylla).again) {
        case cql::WriteError::Again::later:
            return Failure::passing;
        case cql::WriteError::Again::never:
            return Failure::refused;
        case cql::WriteError::Again::forbidden:
            return Failure::fatal;
    }
    return Failure::passing;
}

bool surely_not_done(const Error& error, cql::WriteKind kind, const GuardedSession& by) {
    if (is_withheld(error) || is_auth_outage(error)) return true;
    if (error.code != Errc::server) return false;
    const auto server = by.is_scylla() ? cql::ServerKind::scylla : cql::ServerKind::cassandra;
    const auto meaning = cql::meaning_of(static_cast<cql::ErrorCode>(error.detail), kind, server);
    return meaning.fate == cql::WriteError::Fate::refused && meaning.again == cql::WriteError::Again::later;
}

Task<Status> all_succeed(std::vector<Task<Status>> tasks) {
    auto results = co_await when_all(std::move(tasks));
    for (auto& result : results) {
        if (!result) co_return std::move(result);
    }
    co_return ok();
}

std::uint64_t Requester::max_page_rows() const {
    std::uint64_t rows = 1 << 20;
    for (const auto& budget : options_.budgets) {
        if (const auto rate = budget->rows_per_second(); rate != 0) rows = std::clamp<std::uint64_t>(rate / 4, 1, rows);
    }
    return rows;
}

Task<void> Requester::reserve(std::uint64_t rows) {
    for (const auto& budget : options_.budgets) co_await budget->reserve(side_, rows, &stop_);
}

void Requester::release(std::uint64_t rows) {
    for (const auto& budget : options_.budgets) budget->release(side_, rows);
}

Result<cql::Rows> Requester::received(Result<cql::Rows> rows) {
    if (!rows) return rows;
    for (const auto& budget : options_.budgets) budget->count(side_, rows.value().size(), rows.value().byte_count());
    if (options_.hold && options_.hold->is_expired())
        return fail(Errc::overloaded, "the clusters did not respond within background.max-hold", kExpiredHold);
    return rows;
}

cluster::QueryOptions Requester::observed() const {
    cluster::QueryOptions options;
    options.is_urgent = options_.under_hold;
    options.observe = [this](Nanos took, std::uint64_t link_bytes) {
        if (options_.pacer) options_.pacer->record(side_, took);
        for (const auto& budget : options_.budgets) budget->count_link(side_, link_bytes);
    };
    return options;
}

Nanos Requester::longest_pause() const {
    return options_.under_hold ? kFirstPause : kLongestPause;
}

Task<bool> Requester::answers() {
    cluster::QueryOptions options;
    options.consistency = cql::Consistency::one;
    options.by = Deadline::in(Shard::here().clock(), std::min(options_.request_timeout, kProbe));
    auto rows = co_await session_.select("SELECT key FROM system.local", {}, std::move(options));
    co_return rows.has_value();
}

Task<Result<cql::Rows>> Requester::attempt(Write statement, cluster::QueryOptions options, TooMuch too_much,
                                           const Send* send) {
    const auto ask = [&](const cluster::QueryOptions& how) {
        return send ? (*send)(statement, how) : session_.select(statement.text, statement.values, how);
    };
    options.datacenter = datacenter_;
    auto pause = kFirstPause;
    WaitNote::Wait wait(options_.note);
    std::size_t own_failures = 0;
    const auto notifiers = guard_notifiers();
    const auto give_up = Deadline::in(Shard::here().clock(), options_.hold_patience);
    for (std::size_t n = 1;; ++n) {
        if (stop_.requested()) co_return fail(Errc::cancelled, "stopped");
        const auto seen = Notifier::version_of(notifiers);
        const auto answered_before = answered_;
        options.by = Deadline::in(Shard::here().clock(), options_.request_timeout);
        auto rows = co_await ask(options);
        if (!rows && options_.needs_shadow_replicas && is_server_error(rows.error(), {cql::ErrorCode::unavailable}) &&
            options.consistency == cql::Consistency::all) {
            auto of_nodes = options;
            const auto level = co_await level_of_all_nodes(session_, options.by);
            of_nodes.consistency = level.value_or(options.consistency);
            if (level) rows = co_await ask(of_nodes);
        }
        if (!rows && options.consistency == cql::Consistency::all && rules_out_all(rows.error()) &&
            !(requires_all_ && is_outage(rows.error()))) {
            if (options_.counted_replicas && is_outage(rows.error()))
                options_.counted_replicas->did_not_answer(Shard::here().now());
            auto of_quorum = options;
            of_quorum.consistency = level_below_all(session_);
            rows = co_await ask(of_quorum);
        }
        if (rows) {
            ++answered_;
            co_return rows;
        }
        const auto& error = rows.error();
        if (classify(error) != Failure::passing) co_return rows;
        bool outage = is_outage(error);
        if (options_.under_hold && (is_withheld(error) || give_up.passed(Shard::here().clock().now()))) co_return rows;
        if (is_late(error) && (options_.note != nullptr || too_much == TooMuch::tell)) {
            // Others were answered meanwhile, or one would be: then it is this request that takes too long.
            bool others = answered_ != answered_before;
            if (!others) others = co_await answers();
            outage = !others;
        }
        if (!outage && too_much == TooMuch::tell && (replicas_fail(error) || is_late(error))) co_return rows;
        // The catch-all code may stand for a value that the server will never take: it has fewer lives.
        const bool catch_all = error.code == Errc::server && error.detail == 0;
        const auto lives = catch_all ? std::min<std::size_t>(options_.attempts, 4) : options_.attempts;
        own_failures += outage ? 0 : 1;
        if (options_.note != nullptr ? own_failures >= lives : n >= lives) co_return rows;
        ++report_.retries;
        if (is_withheld(error) && options_.note != nullptr) {
            wait.say(error.what);
            co_await Notifier::wait_for_any(notifiers, seen, Deadline::never(), &stop_);
            continue;
        }
        if (n > 2 || is_late(error))
            wait.say(fmt::format("the {} does not respond: {}", routing::to_string(side_), error.what));
        co_await sleep(pause, &stop_);
        pause = std::min(pause * 2, longest_pause());
    }
}

Task<std::optional<Result<cql::Rows>>> Requester::read_at_all(const std::string* text,
                                                              const std::vector<cql::Cell>* values,
                                                              cluster::QueryOptions options) {
    if (all_ == nullptr || !all_->are_asked(Shard::here().now())) co_return std::nullopt;
    options.consistency = cql::Consistency::all;
    options.by = Deadline::in(Shard::here().clock(), options_.request_timeout);
    auto whole = co_await session_.select(*text, *values, std::move(options));
    if (!whole && classify(whole.error()) != Failure::passing && rules_out_all(whole.error())) co_return std::nullopt;
    if (whole || classify(whole.error()) != Failure::passing) co_return std::move(whole);
    all_->did_not_answer(Shard::here().now());
    co_return std::nullopt;
}

Task<Result<cql::Rows>> Requester::ask_every_replica(const Write* query, cluster::QueryOptions options) {
    if (stop_.requested()) co_return fail(Errc::cancelled, "stopped");
    options.consistency = cql::Consistency::all;
    options.by = Deadline::in(Shard::here().clock(), options_.request_timeout);
    auto rows = co_await session_.select(query->text, query->values, options);
    if (!rows && options_.every_replica->are_three && rules_out_all(rows.error())) {
        options.consistency = cql::Consistency::three;
        rows = co_await session_.select(query->text, query->values, options);
    }
    if (rows) ++answered_;
    co_return rows;
}

Task<Result<cql::Rows>> Requester::read_every_replica(Write query, cluster::QueryOptions options, TooMuch too_much) {
    const auto& every = *options_.every_replica;
    const auto is_away = [&every] { return Shard::here().now() < every.away_until->load(); };
    // The caller asks for a smaller page if a replica fails at this one.
    const auto is_final = [too_much](const Result<cql::Rows>& read) {
        return read || read.error().code == Errc::cancelled ||
               (too_much == TooMuch::tell && replicas_fail(read.error()));
    };
    Result<cql::Rows> of_all = fail(Errc::unavailable, "it has not responded to the last reads");
    if (!is_away()) of_all = co_await ask_every_replica(&query, options);
    if (is_final(of_all)) co_return of_all;
    // This read waits out an outage of the cluster, and meets every error that is not about one replica.
    auto of_quorum = co_await attempt(query, options, too_much);
    if (!of_quorum) co_return of_quorum;

    // Clients wait under a hold. The scan has read those rows from every replica before.
    const bool must_wait = every.is_required && !options_.under_hold;
    const auto give_up = Deadline::in(Shard::here().clock(), kReplicaPatience);
    WaitNote::Wait wait(options_.note);
    while (!is_away()) {
        of_all = co_await ask_every_replica(&query, options);
        if (is_final(of_all)) co_return of_all;
        if (!must_wait || classify(of_all.error()) != Failure::passing || give_up.passed(Shard::here().now())) {
            every.away_until->store(Shard::here().now() + kReplicaPause);
            break;
        }
        wait.say(
            fmt::format("a replica of the {} does not respond: {}", routing::to_string(side_), of_all.error().what));
        co_await sleep(kReplicaRetry, &stop_);
    }
    if (must_wait)
        co_return fail(Errc::conflict,
                       fmt::format("not every replica of the {} can be read ({}), and one may have rows that the "
                                   "others lack. The first verify reads at ALL. Start or replace each node that is "
                                   "down, also in other data centres; the verify then resumes",
                                   routing::to_string(side_), of_all.error().what));
    ++report_.quorum_reads;
    co_return of_quorum;
}

Task<Result<cql::Rows>> Requester::read(std::string text, std::vector<cql::Cell> values, Bytes paging_state,
                                        std::int32_t page_size, std::optional<cql::Consistency> consistency,
                                        TooMuch too_much) {
    auto options = observed();
    options.page_size = page_size;
    options.paging_state = std::move(paging_state);
    if (!consistency) {
        auto whole = co_await read_at_all(&text, &values, options);
        if (whole) co_return received(std::move(*whole));
    }
    options.consistency = consistency.value_or(default_read_level(session_, options_));
    Write query{std::move(text), std::move(values), {}};
    const bool reads_every_replica = !consistency && options_.every_replica && options_.every_replica->side == side_;
    auto reading = reads_every_replica ? read_every_replica(std::move(query), std::move(options), too_much)
                                       : attempt(std::move(query), std::move(options), too_much);
    auto rows = co_await std::move(reading);
    co_return received(std::move(rows));
}

Task<Result<cql::Rows>> Requester::read_on(Endpoint node, std::string text, std::vector<cql::Cell> values,
                                           std::optional<std::int32_t> at) {
    if (stop_.requested()) co_return fail(Errc::cancelled, "stopped");
    std::vector<cql::CellView> views;
    views.reserve(values.size());
    for (const auto& value : values) views.push_back(cql::view_of(value));
    cql::Parameters parameters;
    parameters.values = views;
    // At ONE, Cassandra's dynamic snitch may pass over the node for a replica in another data centre.
    parameters.consistency = cql::Consistency::local_one;
    parameters.now_in_seconds = at;
    Bytes request;
    // Protocol v4 would silently read the present.
    cql::encode_query(request, {.version = at ? cql::ProtocolVersion::v5 : cql::ProtocolVersion::v4}, text, parameters);
    const auto timeout = options_.under_hold ? options_.hold_patience : options_.request_timeout;
    auto rows = co_await session_.select_frame(node, std::move(request), Deadline::in(Shard::here().clock(), timeout));
    for (const auto& budget : options_.budgets) budget->count_link(side_, rows ? rows.value().byte_count() : 0);
    co_return received(std::move(rows));
}

}  // namespace penumbra::sync
