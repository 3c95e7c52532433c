#include "admin/documents/proxy_metrics.h"

namespace penumbra::admin {

void collect_traffic(const proxy::Traffic& traffic, metrics::MetricWriter& out) {
    out.gauge("penumbra_client_connections", "Client connections open now.", static_cast<double>(traffic.connections));
    out.counter("penumbra_client_connections_total", "Client connections accepted.", traffic.connections_total);
    out.counter("penumbra_requests_total", "Client requests.", traffic.requests);
    out.counter("penumbra_request_errors_total", "ERROR responses sent to clients.", traffic.errors);
    out.counter("penumbra_requests_overloaded_total",
                "Requests refused and responses dropped because the memory budget was exhausted.", traffic.overloaded);
    out.gauge("penumbra_memory_used_bytes", "Bytes of the memory budget that requests and responses use.",
              static_cast<double>(traffic.memory_used));
    out.counter("penumbra_requests_held_total",
                "Requests that were held during a phase change or a repair of their partition.", traffic.held);
    out.gauge("penumbra_longest_hold_seconds", "Longest time that a request was held.",
              static_cast<double>(traffic.longest_hold_nanos) / 1e9);
    out.counter("penumbra_requests_held_for_rows_total", "Requests that were held during a repair of their partition.",
                traffic.held_for_places);
    out.gauge("penumbra_longest_hold_for_rows_seconds",
              "Longest time that a request was held during a repair of its partition.",
              static_cast<double>(traffic.longest_place_hold_nanos) / 1e9);
    out.counter("penumbra_shadow_writes_total", "Writes sent to a shadow.", traffic.shadow_writes);
    out.counter("penumbra_shadow_failures_total", "Shadow writes that were not acknowledged and became pending.",
                traffic.shadow_failures);
    constexpr std::string_view kStrange = "Requests that the primary accepted but Penumbra could not parse completely.";
    out.counter("penumbra_not_understood_total", kStrange, traffic.reads_not_understood, {{"taken_for", "read"}});
    out.counter("penumbra_not_understood_total", kStrange, traffic.writes_not_understood, {{"taken_for", "write"}});
    out.counter("penumbra_shadow_not_sent_total",
                "Writes journalled without an attempt to send them, because the shadow was not responding.",
                traffic.shadow_not_sent);
    out.counter("penumbra_shadow_given_up_total",
                "Writes journalled before the shadow timeout, because memory was low.", traffic.shadow_given_up);
    out.counter("penumbra_speculative_attempts_total",
                "Requests that were also sent to another node, because the first one was slow or failed.",
                traffic.second_attempts);
    out.counter("penumbra_speculative_wins_total", "Requests that succeeded by such a later attempt.",
                traffic.second_attempts_won);
    out.counter("penumbra_node_stalls_total", "Times that a thread found a node stalled and stopped choosing it.",
                traffic.node_stalls);
    out.gauge("penumbra_shadow_circuits_open",
              "Shards whose circuit breaker is open because the shadow does not respond.",
              static_cast<double>(traffic.circuits_open));
}

void collect_nodes(routing::Side side, const control::ClusterStatus& status, metrics::MetricWriter& out) {
    const auto name = routing::to_string(side);
    out.gauge("penumbra_cluster_nodes", "Nodes in the proxy's data centre.", static_cast<double>(status.nodes),
              {{"cluster", name}});
    out.gauge("penumbra_cluster_nodes_up", "Nodes in the proxy's data centre that are connected.",
              static_cast<double>(status.nodes_up), {{"cluster", name}});
    out.counter("penumbra_cluster_logins_total", "Logins sent to the cluster. Each costs a node a password hash.",
                status.logins, {{"cluster", name}});
}

}  // namespace penumbra::admin
