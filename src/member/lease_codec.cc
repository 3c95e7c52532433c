#include "member/lease_codec.h"

#include <chrono>
#include <concepts>
#include <optional>
#include <tuple>
#include <type_traits>
#include <vector>

#include "sync/pending/payload.h"

namespace penumbra::member {

namespace {

/// A part of a journal begins with its term, which never gets so high.
constexpr std::string_view kLeaseCall = "lease:";

template <class T, class Wanted>
concept Is = std::same_as<std::remove_const_t<T>, Wanted>;

// The members that travel. A structured binding stops compiling when its struct gains one.

auto wire(Is<routing::Scope> auto& scope) {
    auto& [tenants, allow, deny, splits_partitions, except, is_rest, cleaned, cleaned_at] = scope;
    return std::tie(tenants, allow, deny, splits_partitions, except, is_rest, cleaned, cleaned_at);
}
auto wire(Is<sync::TokenRange> auto& range) {
    return std::tie(range.start, range.end);
}
auto wire(Is<sync::PartitionKey> auto& key) {
    return std::tie(key.token, key.key);
}
auto wire(Is<sync::RowKey> auto& key) {
    return std::tie(key.token, key.partition, key.is_static, key.clustering);
}
auto wire(Is<sync::TtlRule> auto& rule) {
    return std::tie(rule.tables, rule.kind, rule.seconds);
}
auto wire(Is<sync::ReadCounts> auto& read) {
    return std::tie(read.rows, read.bytes, read.link_bytes);
}
auto wire(Is<sync::Pacer::Recorded> auto& recorded) {
    return std::tie(recorded.took, recorded.requests);
}
/// A member reports no difference.
auto wire(Is<sync::Report> auto& report) {
    return std::tie(report.rows, report.cells, report.statements, report.collections_without_times, report.expired,
                    report.future_cells, report.retries, report.foreign_bytes, report.filters_refused,
                    report.read_time);
}
auto wire(Is<sync::Lessor::Result> auto& result) {
    auto& [state, report, left, page_rows] = result;
    return std::tie(state, report, left, page_rows);
}
auto wire(Is<sync::LeasedJob> auto& job) {
    auto& [id, reads, scope_id, scope, tenant_columns, primary, unknown_timestamp, probes_ttls] = job;
    return std::tie(id, reads, scope_id, scope, tenant_columns, primary, unknown_timestamp, probes_ttls);
}
auto wire(Is<sync::LeasedSplit> auto& split) {
    auto& [job, keyspace, table, digest, range, partitions, last_rows, method, rule, has_ttl, writes, page] = split;
    return std::tie(job, keyspace, table, digest, range, partitions, last_rows, method, rule, has_ttl, writes, page);
}
auto wire(Is<sync::LeaseOrder::Lease> auto& lease) {
    auto& [id, split, is_revoked, is_paused, rows_per_second, bytes_per_second] = lease;
    return std::tie(id, split, is_revoked, is_paused, rows_per_second, bytes_per_second);
}
auto wire(Is<sync::LeaseOrder> auto& order) {
    auto& [lessor, round, echo, valid_for, new_jobs, jobs, leases] = order;
    return std::tie(lessor, round, echo, valid_for, new_jobs, jobs, leases);
}
auto wire(Is<sync::LeaseReport::Observed> auto& observed) {
    return std::tie(observed.kind, observed.at);
}
auto wire(Is<sync::LeaseReport::Lease> auto& lease) {
    auto& [id, settled_round, rows, read, last, observed, result] = lease;
    return std::tie(id, settled_round, rows, read, last, observed, result);
}
auto wire(Is<sync::LeaseReport> auto& report) {
    auto& [is_ready, requests, leases] = report;
    return std::tie(is_ready, requests, leases);
}

template <class T>
concept Number = std::is_integral_v<T> || std::is_enum_v<T>;
template <class T>
concept WireStruct = requires(T& value) { wire(value); };

class WireWriter {
  public:
    explicit WireWriter(Bytes& bytes) : out_(bytes) {}

    void put(Number auto value) { out_.u64(static_cast<std::uint64_t>(value)); }
    void put(Nanos value) { put(value.count()); }
    void put(const Bytes& bytes) { sync::write_run(out_, BytesView(bytes)); }
    void put(const std::string& text) { sync::write_run(out_, std::string_view(text)); }
    void put(const routing::TablePattern& pattern) { put(pattern.text()); }
    template <class Rep, class Tag>
    void put(const Strong<Rep, Tag>& value) {
        put(value.value());
    }
    template <class T>
    void put(const std::optional<T>& value) {
        put(value.has_value());
        if (value) put(*value);
    }
    template <class T>
    void put(const std::vector<T>& values) {
        put(values.size());
        for (const auto& value : values) put(value);
    }
    template <class T>
    void put(const std::array<T, 2>& values) {
        for (const auto& value : values) put(value);
    }
    void put(const WireStruct auto& value) {
        std::apply([this](const auto&... members) { (this->put(members), ...); }, wire(value));
    }

  private:
    Writer out_;
};

/// After an error it reads only zeros.
class WireReader {
  public:
    explicit WireReader(BytesView bytes) : in_(bytes) {}
    bool has_read_all() const { return !has_failed_ && in_.done(); }

    template <Number T>
    void get(T& value) {
        value = static_cast<T>(checked(in_.u64()));
    }
    void get(Nanos& value) { value = Nanos(checked(in_.i64())); }
    void get(Bytes& bytes) { bytes = copy_of(checked(sync::read_run(in_))); }
    void get(std::string& text) { text = checked(sync::read_text(in_)); }
    void get(routing::TablePattern& pattern) {
        pattern = checked(routing::TablePattern::parse(checked(sync::read_text(in_))));
    }
    template <class Rep, class Tag>
    void get(Strong<Rep, Tag>& value) {
        value = Strong<Rep, Tag>(static_cast<Rep>(checked(in_.u64())));
    }
    template <class T>
    void get(std::optional<T>& value) {
        if (checked(in_.u64()) != 0) get(value.emplace());
    }
    template <class T>
    void get(std::vector<T>& values) {
        for (auto count = checked(in_.u64()); count > 0 && !has_failed_; --count) get(values.emplace_back());
    }
    template <class T>
    void get(std::array<T, 2>& values) {
        for (auto& value : values) get(value);
    }
    void get(WireStruct auto& value) {
        std::apply([this](auto&... members) { (this->get(members), ...); }, wire(value));
    }

  private:
    template <class T>
    T checked(Result<T> read) {
        has_failed_ |= !read;
        return has_failed_ ? T() : std::move(read).value();
    }

    Reader in_;
    bool has_failed_ = false;
};

template <class Message>
Result<Message> decode_wire(BytesView bytes) {
    WireReader in(bytes);
    Message message;
    in.get(message);
    if (!in.has_read_all()) return fail(Errc::malformed, "another proxy sent an invalid message about leases");
    return message;
}

}  // namespace

Bytes encode_lease_order(const sync::LeaseOrder& order) {
    auto call = copy_of(bytes_of(kLeaseCall));
    WireWriter(call).put(order);
    return call;
}

bool is_lease_order(BytesView call) {
    return text_of(call).starts_with(kLeaseCall);
}

Result<sync::LeaseOrder> decode_lease_order(BytesView call) {
    return decode_wire<sync::LeaseOrder>(call.subspan(kLeaseCall.size()));
}

std::string encode_lease_report(const sync::LeaseReport& report) {
    Bytes bytes;
    WireWriter(bytes).put(report);
    return to_hex(bytes);
}

Result<sync::LeaseReport> decode_lease_report(std::string_view text) {
    TRY(const auto bytes, from_hex(text));
    return decode_wire<sync::LeaseReport>(bytes);
}

}  // namespace penumbra::member
