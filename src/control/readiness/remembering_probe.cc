#include "control/readiness/remembering_probe.h"

#include <utility>

namespace penumbra::control {

template <class Key, class Value>
Task<Result<Value>> RememberingProbe::recall(std::map<Key, Result<Value>> Answers::* kind, Key key,
                                             Task<Result<Value>> asking) {
    const auto answers = answers_;
    auto& known = (*answers).*kind;
    if (const auto found = known.find(key); found != known.end()) co_return found->second;
    auto answer = co_await std::move(asking);
    const bool is_denied = !answer && answer.error().code == Errc::conflict;
    if (answer || is_denied) known.emplace(std::move(key), answer);
    if (!answer) {
        ++(is_denied ? denials_ : failures_);
        last_failure_ = answer.error();
    }
    co_return answer;
}

Task<Result<LoginProbe>> RememberingProbe::log_in(cluster::LoginPtr login, Deadline by) {
    return recall(&Answers::logins, *login, cluster_.log_in(login, by));
}

Task<Result<LoginProbe>> RememberingProbe::look_up(std::string user, Deadline by) {
    return recall(&Answers::users, user, cluster_.look_up(user, by));
}

Task<Result<ServerSettings>> RememberingProbe::settings(Deadline by) {
    return recall(&Answers::settings, true, cluster_.settings(by));
}

Task<Result<RoleCatalog>> RememberingProbe::access(std::vector<cluster::LoginPtr> users, Deadline by) {
    const auto count = users.size();
    return recall(&Answers::roles, count, cluster_.access(std::move(users), by));
}

Task<Result<TimeZones>> RememberingProbe::time_zones(Deadline by) {
    return recall(&Answers::time_zones, true, cluster_.time_zones(by));
}

Task<Result<Preparation>> RememberingProbe::prepare(std::string text, Deadline by) {
    return recall(&Answers::statements, text, cluster_.prepare(text, by));
}

Task<std::vector<NodeBuilds>> RememberingProbe::builds(Derived kind, Deadline by) {
    const auto answers = answers_;
    if (const auto found = answers->builds.find(kind); found != answers->builds.end()) co_return found->second;
    auto nodes = co_await cluster_.builds(kind, by);
    answers->builds.emplace(kind, nodes);
    co_return nodes;
}

}  // namespace penumbra::control
