#include "sync/evidence/ttl_rules.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/clock.h"
#include "config/codec.h"

namespace penumbra::sync {

Result<std::vector<TtlRule>> parse_ttl_rules(const std::vector<std::string>& texts) {
    constexpr Seconds kMaxTtl{630'720'000};  // the servers' limit of 20 years
    std::vector<TtlRule> rules;
    for (const std::string_view text : texts) {
        const auto equals = text.find('=');
        TRY(auto tables, routing::TablePattern::parse(text.substr(0, equals)));
        const auto choice = equals == std::string_view::npos ? "" : text.substr(equals + 1);
        if (choice == "none" || choice == "row") {
            rules.push_back({std::move(tables), choice == "row" ? TtlRule::Kind::row : TtlRule::Kind::none});
            continue;
        }
        const auto ttl = config::parse_duration(choice);
        if (!ttl || ttl.value() < Seconds(1) || ttl.value() > kMaxTtl) {
            return fail(
                Errc::invalid_argument,
                fmt::format(
                    "'{}' is not a rule. Write KEYSPACE.TABLE=none, =row, or a TTL from 1s to 20 years, such as =24h",
                    text));
        }
        rules.push_back({std::move(tables), TtlRule::Kind::fixed, std::chrono::ceil<Seconds>(ttl.value()).count()});
    }
    return rules;
}

void TtlRules::set(std::vector<TtlRule> rules) {
    const std::lock_guard lock(mutex_);
    rules_ = std::move(rules);
}

std::optional<TtlRule> TtlRules::find(std::string_view keyspace, std::string_view table) const {
    const std::lock_guard lock(mutex_);
    const auto found =
        std::ranges::find_if(rules_, [&](const TtlRule& rule) { return rule.tables.matches(keyspace, table); });
    return found == rules_.end() ? std::nullopt : std::optional(*found);
}

}  // namespace penumbra::sync
