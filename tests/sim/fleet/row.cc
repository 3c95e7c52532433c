#include "sim/fleet/row.h"

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "fleet/rules.h"
#include "sim/application/partition.h"
#include "sim/os/simulation.h"

namespace penumbra::sim::incidents {

namespace {

int value_in(const ResultSet& result) {
    return result.rows.empty() ? 0 : rounds::int_of(result, result.rows.front(), "n").value_or(-1);
}

}  // namespace

Row::Row(std::string tenant, int id, const std::vector<Endpoint>& proxies, Requests& requests, rounds::History& history)
    : tenant_(std::move(tenant)),
      id_(id),
      name_(fmt::format("row {} of {}", id, tenant_)),
      where_(fmt::format("tenant_id = '{}' AND id = {}", tenant_, id)),
      requests_(requests),
      history_(history) {
    for (const auto& proxy : proxies) clients_.emplace_back(std::vector{proxy});
}

void Row::take_turn() {
    while (elapsed() < free_at_) std::this_thread::sleep_for(Millis(200));
    free_at_ = Nanos::max();
}

Result<ResultSet> Row::send(std::size_t proxy, const std::string& text) {
    history_.note(fmt::format("to proxy{}: {}", proxy + 1, text), name_);
    const auto began = elapsed();
    auto result = clients_[proxy].execute({text});
    requests_.longest = std::max(requests_.longest, elapsed() - began);
    free_at_ = {};
    if (result) {
        ++requests_.succeeded;
    } else {
        history_.note("failed: " + result.error().what, name_);
        requests_.errors.push_back(fmt::format("proxy{}: {}: {}", proxy + 1, text, result.error().what));
    }
    return result;
}

bool Row::read(std::size_t proxy) {
    take_turn();
    const auto result = send(proxy, select());
    if (!result) return false;
    const auto value = value_in(result.value());
    if (!may_read_.contains(value))
        history_.violate(
            {"wrong_read", fmt::format("{} is {} instead of {}", name_, value, fmt::join(may_read_, " or ")), name_});
    may_read_ = {value};
    return true;
}

bool Row::insert(std::size_t proxy) {
    const auto value = ++writes_;
    return write(proxy,
                 fmt::format("INSERT INTO shop.cells (tenant_id, id, n) VALUES ('{}', {}, {})", tenant_, id_, value),
                 value);
}

bool Row::insert_hidden(std::size_t proxy) {
    take_turn();
    const auto text = fmt::format(
        "INSERT INTO shop.cells (tenant_id, id, n) VALUES ('{}', {}, -1) USING TIMESTAMP 1000", tenant_, id_);
    return send(proxy, text).has_value();
}

bool Row::erase(std::size_t proxy) {
    return write(proxy, fmt::format("DELETE FROM shop.cells WHERE {} IF n != -{}", where_, ++writes_), 0);
}

bool Row::write(std::size_t proxy, const std::string& text, int value) {
    take_turn();
    const auto& sent = requests_.writes.emplace(text, SentWrite{elapsed(), is_moving(), value == 0}).first->second;
    last_write_ = &sent;
    const auto result = send(proxy, text);
    if (result) {
        may_read_ = {value};
        if (const auto took = sent.arrived.value_or(sent.began) - sent.began; took > fleet::kRequestLife)
            history_.violate({"late_answer",
                              fmt::format("{} was acknowledged, but arrived after {} s", text, took / Seconds(1)),
                              name_});
    } else if (!rounds::had_no_effect(result.error())) {
        may_read_.insert(value);
        free_at_ = sent.began + kLatestWrite;
    }
    return result.has_value();
}

void Row::erase_on(rounds::Site& primary) {
    history_.note(name_ + " is deleted on the primary alone");
    primary.execute("DELETE FROM shop.cells WHERE " + where_);
    may_read_ = {0};
}

int Row::value_on(rounds::Site& site) const {
    return value_in(site.cluster().read(select()).value());
}

}  // namespace penumbra::sim::incidents
