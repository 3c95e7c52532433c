#include "proxy/stats/refused_texts.h"

#include <algorithm>

#include "base/capacities.h"
#include "base/utf8.h"

namespace penumbra::proxy {

void RefusedTexts::add(std::span<const routing::ScopeId> scopes, routing::Side by, std::string_view shape,
                       std::string_view error, std::int64_t now) {
    const std::string cut(whole_characters(shape, kMaxText));
    const std::lock_guard lock(mutex_);
    for (const auto scope : scopes) {
        auto& texts = texts_[scope];
        auto found = texts.find({by, cut});
        if (found == texts.end()) {
            if (texts.size() >= (count_ < capacities().incidents ? kKept : 1)) {
                count_exceeded(Capacity::incidents);
                continue;
            }
            ++count_;
            found = texts.emplace(std::pair(by, cut), RefusedText{by, cut, {}, 0, 0}).first;
        }
        found->second.error = whole_characters(error, kMaxText);
        found->second.last_at = now;
        ++found->second.times;
    }
}

std::vector<RefusedText> RefusedTexts::of(routing::ScopeId scope) const {
    std::vector<RefusedText> found;
    {
        const std::lock_guard lock(mutex_);
        if (const auto texts = texts_.find(scope); texts != texts_.end()) {
            for (const auto& [key, text] : texts->second) found.push_back(text);
        }
    }
    std::ranges::stable_sort(found, std::greater<>(), &RefusedText::times);
    return found;
}

}  // namespace penumbra::proxy
