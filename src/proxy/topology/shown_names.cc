#include "proxy/topology/shown_names.h"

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
                       const std::string& cluster_name, const decltype(cql::ddl::Options::datacenters)& others)
    : cluster_(topology.cluster_name), shown_cluster_(cluster_name) {
    const auto add = [this](const std::string& own, const std::string& shown) {
        if (own == shown || shown_.contains(own) || own_.contains(shown)) return;
        shown_.emplace(own, shown);
        own_.emplace(shown, own);
    };
    add(topology.local_datacenter, datacenter);
    for (const auto& [own, there] : others) {
        if (own != topology.local_datacenter) add(own, there.name);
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
    Bytes renamed;
    renamed.reserve(map.size());
    Writer out(renamed);
    out.i32(count.value());
    bool of_datacenters = false;
    bool changed = false;
    for (std::int32_t i = 0; i < 2 * count.value(); ++i) {
        const auto part = cql::read_bytes(in);
        if (!part || !part.value().has_value()) return std::nullopt;
        const auto text = text_of(part.value().bytes());
        const bool is_key = i % 2 == 0;
        if (!is_key) of_datacenters |= text.ends_with(kStrategy);
        const auto found = is_key ? shown_.find(text) : shown_.end();
        changed |= found != shown_.end();
        cql::write_value(out, cql::CellView(found == shown_.end() ? part.value().bytes() : bytes_of(found->second)));
    }
    if (!of_datacenters || !changed || in.left() != 0) return std::nullopt;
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
