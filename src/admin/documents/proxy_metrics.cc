#include "admin/documents/proxy_metrics.h"

namespace penumbra::admin {

void collect_traffic(const proxy::Traffic& traffic, metrics::MetricWriter& out) {
    out.gauge("penumbra_client_connections", "Client connections open now.", static_cast<double>(traffic.connections));
    out.counter("penumbra_client_connections_total", "Client connections accepted.", traffic.connections_total);
    out.counter("penumbra_requests_total", "Requests of clients.", traffic.requests);
    out.counter("penumbra_request_errors_total", "ERROR answers given to clients.", traffic.errors);
    out.counter("penumbra_requests_overloaded_total",
                "Requests that were refused, and answers that were not kept, for want of memory.", traffic.overloaded);
    out.gauge("penumbra_memory_used_bytes", "What requests and answers hold of the memory budget.",
              static_cast<double>(traffic.memory_used));
    out.counter("penumbra_requests_held_total",
                "Requests that waited for a change of phase, or for rows of their partition.", traffic.held);
    out.gauge("penumbra_longest_hold_seconds", "The longest that a request was held.",
              static_cast<double>(traffic.longest_hold_nanos) / 1e9);
    out.counter("penumbra_requests_held_for_rows_total",
                "Of the requests held: those that waited because rows of their partition were being made equal.",
                traffic.held_for_places);
    out.gauge("penumbra_longest_hold_for_rows_seconds", "The longest that a request was held for that.",
              static_cast<double>(traffic.longest_place_hold_nanos) / 1e9);
    out.counter("penumbra_shadow_writes_total", "Writes sent to a shadow.", traffic.shadow_writes);
    out.counter("penumbra_shadow_failures_total", "Of these: not acknowledged, so pending.", traffic.shadow_failures);
    constexpr std::string_view kStrange =
        "Requests that the primary took although our parser does not understand them to their end.";
    out.counter("penumbra_not_understood_total", kStrange, traffic.reads_not_understood, {{"taken_for", "read"}});
    out.counter("penumbra_not_understood_total", kStrange, traffic.writes_not_understood, {{"taken_for", "write"}});
    out.counter("penumbra_shadow_not_sent_total", "Writes pending at once, for the shadow was not answering.",
                traffic.shadow_not_sent);
    out.counter("penumbra_shadow_given_up_total",
                "Writes pending before the shadow's time was over, for memory was short.", traffic.shadow_given_up);
    out.gauge("penumbra_shadow_circuits_open", "Shards that hold writes back from a shadow that does not answer.",
              static_cast<double>(traffic.circuits_open));
}

void collect_nodes(routing::Side side, const control::ClusterStatus& status, metrics::MetricWriter& out) {
    const auto name = routing::to_string(side);
    out.gauge("penumbra_cluster_nodes", "Nodes in the proxy's data centre.", static_cast<double>(status.nodes),
              {{"cluster", name}});
    out.gauge("penumbra_cluster_nodes_up", "Of these: connected.", static_cast<double>(status.nodes_up),
              {{"cluster", name}});
}

}  // namespace penumbra::admin
