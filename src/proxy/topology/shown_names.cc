#include "proxy/topology/shown_names.h"

#include <algorithm>
#include <set>
#include <vector>

#include "cql/ddl/replication_names.h"
#include "cql/protocol/frame_edit.h"
#include "cql/protocol/responses.h"

namespace penumbra::proxy {

namespace {

constexpr std::string_view kStrategy = "NetworkTopologyStrategy";

}  // namespace

ShownNames::ShownNames(const cluster::Topology& topology, const std::string& datacenter,
                       const std::string& cluster_name, const decltype(cql::ddl::Options::datacenters)& others,
                       std::span<const Peer> peers)
    : cluster_(topology.cluster_name), shown_cluster_(cluster_name) {
    const auto add = [this](const std::string& own, const std::string& shown) {
        if (own == shown || shown_.contains(own) || own_.contains(shown)) return;
        shown_.emplace(own, shown);
        own_.emplace(shown, own);
    };
    add(topology.local_datacenter, datacenter);
    std::set<std::string> used{topology.local_datacenter};
    std::set<std::string> with_proxies{datacenter};
    for (const auto& peer : peers) {
        if (!with_proxies.insert(peer.shown).second) continue;
        if (used.insert(peer.own).second) {
            add(peer.own, peer.shown);
        } else {
            aliases_.push_back(peer);
        }
    }
    for (const auto& [own, there] : others) {
        if (!used.contains(own)) add(own, there.name);
    }
    // A name that was given away may be another data centre's own: that one gets a name that is free now.
    std::set<std::string> all;
    for (const auto& node : topology.nodes) all.insert(node.datacenter);
    for (const auto& own : all) {
        if (shown_.contains(own) || !own_.contains(own)) continue;
        auto free = own_.find(own)->second;
        while (own_.contains(free)) free = own_.find(free)->second;
        add(own, free);
    }
}

std::optional<Bytes> ShownNames::renamed_map(BytesView map) const {
    Reader in(map);
    const auto count = in.i32();
    if (!count || count.value() < 0 || static_cast<std::size_t>(count.value()) > map.size()) return std::nullopt;
    using Option = std::pair<std::string_view, std::string_view>;
    std::vector<Option> options;
    for (std::int32_t i = 0; i < count.value(); ++i) {
        const auto key = cql::read_bytes(in);
        const auto value = cql::read_bytes(in);
        if (!key || !key.value().has_value() || !value || !value.value().has_value()) return std::nullopt;
        options.emplace_back(text_of(key.value().bytes()), text_of(value.value().bytes()));
    }
    const auto is_strategy = [](const Option& option) { return option.second.ends_with(kStrategy); };
    if (in.left() != 0 || std::ranges::none_of(options, is_strategy)) return std::nullopt;
    auto shown = options;
    for (auto& option : shown) {
        if (const auto found = shown_.find(option.first); found != shown_.end()) option.first = found->second;
    }
    for (const auto& alias : aliases_) {
        const auto factor = std::ranges::find(options, std::string_view(alias.own), &Option::first);
        if (factor != options.end() && std::ranges::count(shown, std::string_view(alias.shown), &Option::first) == 0)
            shown.emplace_back(alias.shown, factor->second);
    }
    if (shown == options) return std::nullopt;
    Bytes renamed(sizeof(std::int32_t));
    store_be(renamed.data(), static_cast<std::int32_t>(shown.size()));
    Writer out(renamed);
    for (const auto& [key, value] : shown) {
        cql::write_value(out, cql::CellView(bytes_of(key)));
        cql::write_value(out, cql::CellView(bytes_of(value)));
    }
    return renamed;
}

std::optional<Bytes> ShownNames::for_client(const cql::FrameView& frame) const {
    if (frame.header.opcode != cql::Opcode::result) return std::nullopt;
    const auto decoded = cql::decode_rows(frame);
    if (!decoded) return std::nullopt;
    const auto& columns = decoded.value().metadata.columns;
    cql::FrameEdit edit(frame);
    edit.set_stream(frame.header.stream);
    bool changed = false;
    decoded.value().for_each([&](std::span<const cql::CellView> row) {
        for (std::size_t i = 0; i < row.size(); ++i) {
            if (!row[i].has_value() || row[i].bytes().empty()) continue;
            const auto cell = row[i].bytes();
            const auto text = text_of(cell);
            auto renamed = renamed_map(cell);
            if (!renamed && text.find(kStrategy) != std::string_view::npos) {
                const auto now = cql::ddl::rename_datacenters(text, shown_);
                if (now != text) renamed.emplace(bytes_of(now).begin(), bytes_of(now).end());
            }
            // DESCRIBE CLUSTER
            if (i < columns.size() && columns[i].name == "cluster" && text == cluster_)
                renamed.emplace(bytes_of(shown_cluster_).begin(), bytes_of(shown_cluster_).end());
            if (!renamed) continue;
            changed = true;
            const auto at = static_cast<std::size_t>(cell.data() - frame.whole.data()) - cql::kHeaderSize - 4;
            Bytes value;
            Writer out(value);
            cql::write_value(out, cql::CellView(*renamed));
            edit.splice(at, 4 + cell.size(), value);
        }
    });
    if (!changed) return std::nullopt;
    Bytes answer;
    edit.append_to(answer);
    return answer;
}

}  // namespace penumbra::proxy
