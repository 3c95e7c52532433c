#include <algorithm>
#include <regex>

#include <fmt/format.h>

#include "kube/model/model.h"
#include "kube/model/schedule.h"
#include "kube/model/versions.h"
#include "kube/validate/rules.h"
#include "kube/validate/validate.h"

namespace penumbra::kube {

namespace {

/// What scylla-operator and the API server make of these names: a StatefulSet per rack, a pod and a Service per node.
void check_joined_names(const Node& root, Diagnostics& out) {
    const Node* cluster = root.at("metadata.name");
    const Node* datacenter = root.at("spec.datacenter.name");
    const Node* racks = root.at("spec.datacenter.racks");
    const auto check = [&](const Node& name, const std::string& path) {
        if (name.is_scalar() && !is_dns_label(name.text)) {
            out.error(name.mark, path,
                      fmt::format("`{}` is not a DNS label, but it is part of the pod names", name.text),
                      fmt::format("lower-case letters, digits and dashes: `{}`. The API server accepts this object, "
                                  "but no pod starts",
                                  to_dns_label(name.text)));
            return false;
        }
        return name.is_scalar();
    };
    if (cluster && cluster->is_scalar() && !cluster->text.empty() && cluster->text[0] >= '0' && cluster->text[0] <= '9')
        out.warning(cluster->mark, "metadata.name", "starts with a digit, but Service names are derived from it",
                    "most Kubernetes versions require a Service name to start with a letter");
    if (!datacenter || !check(*datacenter, "spec.datacenter.name") || !racks || !racks->is_list()) return;
    for (std::size_t i = 0; i < racks->items.size(); ++i) {
        const auto path = join_path("spec.datacenter.racks", i) + ".name";
        const Node* rack = racks->items[i].find("name");
        if (!rack || !check(*rack, path) || !cluster || !cluster->is_scalar()) continue;
        const auto joined = fmt::format("{}-{}-{}", cluster->text, datacenter->text, rack->text);
        if (joined.size() > kLongestRackName) {
            out.error(rack->mark, path,
                      fmt::format("the rack's StatefulSet would be called `{}`: {} characters, but the maximum is {}",
                                  joined, joined.size(), kLongestRackName),
                      "its pods carry its name and a hash as a label of at most 63 characters. Shorten the cluster's, "
                      "datacenter's or rack's name");
        }
    }
}

/// A task of ScyllaDB Manager. A conversion to Cassandra leaves tasks out, so there what is wrong in one is a warning.
void check_task(const Node& task, const std::string& path, Severity severity, Diagnostics& out) {
    if (const Node* name = task.find("name"); name && name->is_scalar() && !is_dns_subdomain(name->text)) {
        out.add(severity, name->mark, path + ".name", fmt::format("`{}` is not a valid task name", name->text),
                fmt::format(
                    "scylla-operator 1.21 and later reject it: use lower-case letters, digits and dashes, such as `{}`",
                    to_dns_label(name->text)));
    }
    const Node* cron = task.find("cron");
    const Node* zone = task.find("timezone");
    if (cron && cron->is_scalar()) {
        if (cron->text.find("TZ") != std::string::npos) {
            out.add(severity, cron->mark, path + ".cron", "the cron expression must not contain a time zone",
                    "set `timezone`");
        } else if (const auto problem = cron_problem(cron->text); !problem.empty()) {
            out.add(severity, cron->mark, path + ".cron",
                    fmt::format("`{}` is not a valid cron expression: {}", cron->text, problem),
                    "five fields, such as \"0 3 * * 6\", or @weekly");
        }
        if (const Node* interval = task.find("interval");
            interval && interval->is_scalar() && interval->text.find_first_of("123456789") != std::string::npos) {
            out.add(severity, interval->mark, path + ".interval", "both `cron` and `interval` are set",
                    "keep cron; interval is deprecated");
        }
    } else if (zone) {
        out.add(severity, zone->mark, path + ".timezone", "a time zone without cron", "set `cron`");
    }
    if (zone && zone->is_scalar() && !is_time_zone(zone->text)) {
        const auto nearest = nearest_time_zone(zone->text);
        out.add(severity, zone->mark, path + ".timezone", fmt::format("there is no time zone `{}`", zone->text),
                nearest.empty() ? "a name of the IANA database, such as Europe/Berlin or UTC"
                                : fmt::format("did you mean {}?", nearest));
    }
    if (const Node* intensity = task.find("intensity"); intensity && intensity->is_scalar() &&
                                                        scalar_type_of(intensity->text) != ScalarType::integer &&
                                                        scalar_type_of(intensity->text) != ScalarType::number) {
        out.add(severity, intensity->mark, path + ".intensity", fmt::format("`{}` is not a number", intensity->text),
                {});
    }
    // [<dc>:]<provider>:<bucket>, as ScyllaDB Manager reads it.
    static const std::regex location_form(R"(([a-zA-Z0-9_.-]+:)?(s3|gcs|azure):[a-z0-9.-]+)");
    for (const auto& location : items_at(task, "location")) {
        if (location.is_scalar() && !std::regex_match(location.text, location_form)) {
            out.add(severity, location.mark, path + ".location",
                    fmt::format("`{}` is not a valid backup location", location.text),
                    "[<dc>:]<provider>:<bucket>, such as s3:my-bucket; providers are s3, gcs and azure");
        }
    }
}

void check_expose(const Node& expose, Diagnostics& out) {
    auto service = text_at(expose, "nodeService.type");
    if (service.empty()) service = "ClusterIP";
    for (const auto* who : {"nodes", "clients"}) {
        const Node* type = expose.at(fmt::format("broadcastOptions.{}.type", who));
        if (!type || !type->is_scalar()) continue;
        const bool wrong = (type->text == "ServiceClusterIP" && service == "Headless") ||
                           (type->text == "ServiceLoadBalancerIngress" && service != "LoadBalancer");
        if (wrong) {
            out.error(type->mark, fmt::format("spec.exposeOptions.broadcastOptions.{}.type", who),
                      fmt::format("a node behind a {} Service has no address of kind {}", service, type->text),
                      service == "Headless" ? "broadcast PodIP"
                                            : "set nodeService.type to LoadBalancer, or broadcast ServiceClusterIP");
        }
    }
}

void check_rack(const Node& rack, const std::string& path, Diagnostics& out) {
    const Node* resources = rack.find("resources");
    if (resources && resources->is_map()) {
        check_resources(*resources, path + ".resources", out);
        const auto cpu = quantity_at(*resources, "limits.cpu");
        const auto memory = quantity_at(*resources, "limits.memory");
        if (!cpu || !memory || cpu->milli == 0 || memory->milli == 0) {
            out.error(
                resources->mark, path + ".resources.limits", "cpu and memory limits are required",
                "the operator's webhook refuses a rack without them; they determine ScyllaDB's shard count and memory");
        } else {
            if (!cpu->is_whole()) {
                out.warning(resources->mark, path + ".resources.limits.cpu",
                            "not a whole number of CPUs, so none are pinned",
                            "without pinning ScyllaDB's reactors share their cores");
            }
            const auto request_cpu = quantity_at(*resources, "requests.cpu");
            const auto request_memory = quantity_at(*resources, "requests.memory");
            if ((request_cpu && *request_cpu != *cpu) || (request_memory && *request_memory != *memory)) {
                out.warning(resources->mark, path + ".resources",
                            "requests differ from limits: no Guaranteed QoS, so CPU pinning is disabled",
                            "make them equal");
            }
            if (*memory < Quantity::whole(cpu->ceil() * (std::int64_t(1) << 29))) {
                out.warning(resources->mark, path + ".resources.limits.memory", "less than 0.5 GiB per CPU",
                            "ScyllaDB's minimum for production is 0.5 GiB per shard, 2 GiB are recommended");
            }
        }
    }
    const Node* agent = rack.find("agentResources");
    if (agent && agent->is_map()) check_resources(*agent, path + ".agentResources", out);
    const bool agent_guaranteed = agent && agent->at("limits.cpu") && agent->at("limits.memory");
    if (resources && resources->at("limits.cpu") && !agent_guaranteed) {
        out.warning(agent ? agent->mark : rack.mark, path + ".agentResources",
                    "the agent's container has no limits: no Guaranteed QoS, so CPU pinning is disabled",
                    "set agentResources with requests equal to limits, such as 100m and 256Mi");
    }
    if (const Node* members = rack.find("members"); members && members->as_integer() == 0) {
        out.warning(members->mark, path + ".members", "a rack without nodes");
    }
}

}  // namespace

void check_scylla_cluster(const Node& root, Purpose purpose, Diagnostics& out) {
    check_names(root, out);
    check_joined_names(root, out);
    const Node* spec = root.find("spec");
    if (!spec || !spec->is_map()) return;
    if (const Node* version = spec->find("version"); version && version->is_scalar()) {
        if (!Version::parse(version->text) && version->plain && version->scalar_type() != ScalarType::string) {
            // check_shape has said that this must be text; two parts would not do either.
            out.note(version->mark, "spec.version", "a version has three parts",
                     fmt::format("such as \"{}\"", kScyllaVersion));
        } else if (const auto remark = scylla_version_remark(version->text); !remark.empty()) {
            out.warning(version->mark, "spec.version", remark);
        }
    }
    if (const Node* agent = spec->find("agentVersion"); !agent || agent->text == "latest") {
        out.warning(agent ? agent->mark : spec->mark, "spec.agentVersion",
                    "not pinned, so the agent version can change whenever a pod starts",
                    fmt::format("such as {}", kAgentVersion));
    }
    if (const Node* racks = spec->at("datacenter.racks"); racks && racks->is_list()) {
        if (racks->items.empty()) out.error(racks->mark, "spec.datacenter.racks", "at least one rack is required");
        check_unique_names(*racks, "spec.datacenter.racks", "racks", out);
        for (std::size_t i = 0; i < racks->items.size(); ++i)
            check_rack(racks->items[i], join_path("spec.datacenter.racks", i), out);
    }
    const auto severity = purpose == Purpose::check ? Severity::error : Severity::warning;
    for (const auto* name : {"repairs", "backups"}) {
        const Node* tasks = spec->find(name);
        if (!tasks || !tasks->is_list()) continue;
        const auto path = fmt::format("spec.{}", name);
        check_unique_names(*tasks, path, name, out);
        for (std::size_t i = 0; i < tasks->items.size(); ++i)
            check_task(tasks->items[i], join_path(path, i), severity, out);
    }
    if (const Node* parallel = spec->find("enableParallelNodeOperations");
        parallel && parallel->as_boolean().value_or(false) && has_default_superuser(text_at(*spec, "version"))) {
        out.add(severity, parallel->mark, "spec.enableParallelNodeOperations", "requires ScyllaDB 2026.2 or later",
                "leave it out");
    }
    for (const auto& sysctl : items_at(*spec, "sysctls")) {
        if (sysctl.is_scalar() && sysctl.text.find('=') == std::string::npos)
            out.error(sysctl.mark, "spec.sysctls", fmt::format("`{}` is not key=value", sysctl.text));
    }
    if (const Node* expose = spec->find("exposeOptions"); expose && expose->is_map()) {
        check_expose(*expose, out);
        if (expose->at("cql.ingress") && !spec->find("dnsDomains"))
            out.error(expose->mark, "spec.dnsDomains", "required when CQL is exposed by Ingress");
    }
    if (const Node* port = spec->at("alternator.port"); port && port->as_integer().value_or(0) != 0) {
        if (is_true_at(*spec, "alternator.insecureEnableHTTP"))
            out.error(port->mark, "spec.alternator.port", "the webhook rejects a port together with insecureEnableHTTP",
                      "leave the deprecated port out");
    }
    if (const Node* certificate = spec->at("alternator.servingCertificate");
        certificate && text_at(*certificate, "type") == "UserManaged" && !certificate->find("userManagedOptions")) {
        out.error(certificate->mark, "spec.alternator.servingCertificate.userManagedOptions",
                  "required with type UserManaged");
    }
}

}  // namespace penumbra::kube
