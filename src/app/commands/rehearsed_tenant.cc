#include "app/commands/rehearsed_tenant.h"

#include <algorithm>
#include <future>
#include <map>
#include <optional>
#include <vector>

#include <fmt/format.h>

#include "base/log.h"
#include "cluster/cluster.h"
#include "cql/protocol/error_message.h"
#include "cql/types/scalars.h"
#include "runtime/async.h"
#include "runtime/tls_context.h"

namespace penumbra::app {

namespace {

constexpr int kWriters = 16;
constexpr int kRequestsOfATurn = 3;
constexpr std::int32_t kPage = 5000;
constexpr Nanos kConnectTimeout = Seconds(10);
constexpr Nanos kAnswerTimeout = Seconds(30);
constexpr Nanos kSchemaTimeout = Seconds(70);  // more than the proxy's own

/// Numbers what it writes, so that each write can be looked for.
struct Writer {
    int id = 0;
    std::vector<bool> acknowledged;  ///< by number
    std::int64_t newest = -1;        ///< of the row that is written over and over: as acknowledged
};

struct Request {
    SteadyTime begun, ended;
    bool answered = false;
};

class CqlTenant final : public cli::RehearsedTenant {
  public:
    explicit CqlTenant(cli::RehearsalPlace place) : place_(std::move(place)) {
        for (int id = 0; id < kWriters; ++id) writers_.push_back({id, {}, -1});
        shard_.start();
    }
    ~CqlTenant() override {
        rest();
        await<Unit>([this] { return disconnect(); });
        shard_.stop();
    }

    Status connect() override {
        auto at = HostPort::parse(place_.cql, 9042);
        if (!at) return fail(at.error());
        cluster::ClusterOptions options;
        options.pool.cluster = "proxy's";
        options.pool.credentials = {place_.user, place_.password};
        options.contact_points = {at.value()};
        if (!place_.ca.empty() || !place_.certificate.empty() || !place_.key.empty()) {
            TlsOptions tls;
            tls.name = "cql-";
            tls.ca = place_.ca;
            tls.certificate = place_.certificate;
            tls.key = place_.key;
            TRY(options.pool.tls, TlsContext::make(TlsRole::client, std::move(tls)));
        }
        TRY(const auto tenant, cql::Uuid::parse(place_.tenant));
        tenant_ = cql::encode_uuid(tenant);
        return await<Status>([this, options] { return open(options); });
    }
    Status create() override {
        return await<Status>([this] { return make_tables(); });
    }
    void work() override {
        await<Unit>([this] { return begin(); });
    }
    void rest() override {
        await<Unit>([this] { return end(); });
    }
    Status remove() override {
        return await<Status>(
            [this] { return change_schema(fmt::format("DROP KEYSPACE IF EXISTS {}", place_.keyspace)); });
    }
    Waits waits(SteadyTime from, SteadyTime to) const override {
        return await<Waits>([this, from, to] { return count(from, to); });
    }
    Result<Losses> compare() override {
        return await<Result<Losses>>([this] { return look_for_all(); });
    }

  private:
    /// Runs the coroutine that `make` makes on our shard, and waits for it on the caller's thread.
    template <class R>
    R await(std::function<Task<R>()> make) const {
        // Shared: it is still being told when the caller has its answer.
        const auto told = std::make_shared<std::promise<R>>();
        shard_.post([this, &make, told] { tasks_.spawn(tell(make(), told)); });
        return told->get_future().get();
    }
    template <class R>
    static Task<void> tell(Task<R> task, std::shared_ptr<std::promise<R>> told) {
        auto result = co_await std::move(task);
        told->set_value(std::move(result));
    }

    Task<Status> open(cluster::ClusterOptions options) {
        cluster_ = std::make_unique<cluster::Cluster>(std::move(options), shard_, std::vector<Shard*>{&shard_});
        auto started = co_await cluster_->start(Deadline::in(shard_.clock(), kConnectTimeout));
        if (started) session_ = cluster_->session();
        co_return started;
    }
    Task<Unit> disconnect() {
        session_.reset();
        if (cluster_) co_await cluster_->stop();
        cluster_.reset();
        co_return Unit{};
    }

    Task<Status> change_schema(std::string text) {
        if (!session_) co_return fail(Errc::unavailable, "not connected");
        cluster::QueryOptions options;
        options.by = Deadline::in(shard_.clock(), kSchemaTimeout);
        const auto answer = co_await session_->execute(std::move(text), {}, options);
        if (answer) co_return ok();
        auto error = answer.error();
        if (cql::has_code(error, cql::ErrorCode::already_exists)) error.code = Errc::already_exists;
        co_return fail(std::move(error));
    }
    Task<Status> make_tables() {
        const auto tenant = cql::quote_identifier(place_.tenant_column);
        const auto topology = cluster_->topology();
        const std::vector<std::string> texts{
            fmt::format("CREATE KEYSPACE {} WITH replication = {{'class': 'NetworkTopologyStrategy', '{}': {}}}",
                        place_.keyspace, topology->local_datacenter, place_.replication_factor),
            fmt::format("CREATE TABLE {0}.writes ({1} uuid, writer int, number bigint, value text, PRIMARY KEY (({1}, "
                        "writer), number))",
                        place_.keyspace, tenant),
            fmt::format("CREATE TABLE {0}.latest ({1} uuid, writer int, number bigint, PRIMARY KEY (({1}, writer)))",
                        place_.keyspace, tenant)};
        for (const auto& text : texts) {
            AWAIT_OK(change_schema(text));
        }
        insert_ = fmt::format("INSERT INTO {}.writes ({}, writer, number, value) VALUES (?, ?, ?, ?)", place_.keyspace,
                              tenant);
        update_ = fmt::format("UPDATE {}.latest SET number = ? WHERE {} = ? AND writer = ?", place_.keyspace, tenant);
        latest_ = fmt::format("SELECT number FROM {}.latest WHERE {} = ? AND writer = ?", place_.keyspace, tenant);
        all_ = fmt::format("SELECT number, value FROM {}.writes WHERE {} = ? AND writer = ?", place_.keyspace, tenant);
        co_return ok();
    }

    Task<Unit> begin() {
        for (auto& writer : writers_) writing_.spawn(write(this, &writer));
        co_return Unit{};
    }
    Task<Unit> end() {
        resting_.request();
        writing_.close();
        co_await writing_.drained();
        co_return Unit{};
    }

    Task<Result<cql::Rows>> ask(std::string text, std::vector<cql::Cell> values) {
        cluster::QueryOptions options;
        const auto begun = shard_.clock().now();
        options.by = Deadline{begun + kAnswerTimeout};
        auto answer = co_await session_->execute(std::move(text), std::move(values), options);
        requests_.push_back({begun, shard_.clock().now(), answer.has_value()});
        co_return answer;
    }

    static std::string value_of(int writer, std::size_t number) { return fmt::format("{} of {}", number, writer); }

    /// A new row, one that is written over, and a look at it.
    static Task<void> write(CqlTenant* self, Writer* writer) {
        const auto turn = std::chrono::duration_cast<Nanos>(std::chrono::duration<double>(
            kWriters * kRequestsOfATurn / std::max(1.0, static_cast<double>(self->place_.rate))));
        const auto id = cql::encode_int(writer->id);
        // Not all at one moment.
        co_await sleep(turn * writer->id / kWriters, &self->resting_);
        while (!self->resting_.requested()) {
            const auto begun = self->shard_.clock().now();
            const auto number = writer->acknowledged.size();
            const auto encoded = cql::encode_bigint(static_cast<std::int64_t>(number));
            std::vector<cql::Cell> row{self->tenant_, id, encoded, cql::encode_text(value_of(writer->id, number))};
            const auto inserted = co_await self->ask(self->insert_, std::move(row));
            writer->acknowledged.push_back(inserted.has_value());

            std::vector<cql::Cell> change{encoded, self->tenant_, id};
            const auto updated = co_await self->ask(self->update_, std::move(change));
            if (updated) writer->newest = static_cast<std::int64_t>(number);

            std::vector<cql::Cell> key{self->tenant_, id};
            const auto read = co_await self->ask(self->latest_, std::move(key));
            // A later one may be there whose answer was lost; an older one must not.
            if (read && writer->newest >= 0) {
                const auto seen =
                    read.value().empty() ? Result<std::int64_t>(std::int64_t{-1}) : read.value()[0].bigint("number");
                if (!seen || seen.value() < writer->newest) ++self->outdated_;
            }
            const auto taken = self->shard_.clock().now() - begun;
            if (taken < turn) co_await sleep(turn - taken, &self->resting_);
        }
    }

    Task<Waits> count(SteadyTime from, SteadyTime to) const {
        Waits waits;
        for (const auto& one : requests_) {
            if (one.ended < from || one.begun > to) continue;
            ++waits.requests;
            if (!one.answered) ++waits.errors;
            waits.longest = std::max(waits.longest, one.ended - one.begun);
        }
        co_return waits;
    }

    Task<Result<Losses>> look_for_all() {
        Losses losses;
        losses.different = outdated_;
        for (const auto& writer : writers_) {
            const auto expected = writer.acknowledged;  // as of now: the writer may go on
            std::vector<bool> found(expected.size());
            cluster::QueryOptions options;
            options.page_size = kPage;
            do {
                options.by = Deadline::in(shard_.clock(), kAnswerTimeout);
                std::vector<cql::Cell> key{tenant_, cql::encode_int(writer.id)};
                AWAIT_VALUE(const auto rows, session_->execute(all_, std::move(key), options));
                for (const auto& row : rows) {
                    CO_TRY(const auto at, row.bigint("number"));
                    if (at < 0 || static_cast<std::size_t>(at) >= expected.size()) continue;
                    const auto place = static_cast<std::size_t>(at);
                    const auto value = row.text("value");
                    found[place] = true;
                    if (!value || value.value() != value_of(writer.id, place)) ++losses.different;
                }
                options.paging_state = rows.paging_state().value_or(Bytes());
            } while (!options.paging_state.empty());
            for (std::size_t i = 0; i < expected.size(); ++i) {
                if (!expected[i]) continue;
                ++losses.acknowledged;
                if (!found[i]) ++losses.missing;
            }
        }
        co_return losses;
    }

    const cli::RehearsalPlace place_;
    mutable Shard shard_{"rehearsal"};
    // The rest belongs to the shard.
    mutable Gate tasks_;
    Gate writing_;
    StopSignal resting_;
    std::unique_ptr<cluster::Cluster> cluster_;
    std::unique_ptr<cluster::Session> session_;
    Bytes tenant_;
    std::string insert_, update_, latest_, all_;
    std::vector<Writer> writers_;
    std::vector<Request> requests_;
    std::uint64_t outdated_ = 0;  ///< reads that did not see what was acknowledged before
};

}  // namespace

std::unique_ptr<cli::RehearsedTenant> make_rehearsed_tenant(cli::RehearsalPlace place) {
    Log::set_level(LogLevel::error);  // of a verb people read the answer
    return std::make_unique<CqlTenant>(std::move(place));
}

}  // namespace penumbra::app
