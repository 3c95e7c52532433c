#pragma once

#include <functional>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "kube/convert/report.h"

namespace penumbra::kube {

/// Writes a Report while a conversion walks a source object. Every field that the conversion has seen gets an entry;
/// `account_for_rest` finds those that it has not.
class Mapper {
  public:
    Mapper(const Node& source, Report& report) : source_(source), report_(report) {}

    const Node* at(std::string_view path) const { return source_.at(path); }
    std::string text(std::string_view path) const { return text_at(source_, path); }
    bool is_true(std::string_view path) const { return is_true_at(source_, path); }
    std::span<const Node> items(std::string_view path) const { return items_at(source_, path); }

    /// Whether a field, or something above it, has an entry already.
    bool accounted_for(std::string_view path) const { return report_.covers(path); }

    void mapped(std::string_view from, std::string to, std::string why) {
        add(Verdict::mapped, from, std::move(to), {}, std::move(why));
    }
    void changed(std::string_view from, std::string to, std::string now, std::string why) {
        add(Verdict::changed, from, std::move(to), std::move(now), std::move(why));
    }
    void dropped(std::string_view from, std::string why) { add(Verdict::dropped, from, {}, {}, std::move(why)); }
    void decision(std::string_view from, std::string to, std::string now, std::string why) {
        add(Verdict::decision, from, std::move(to), std::move(now), std::move(why));
    }
    void added(std::string to, std::string now, std::string why) {
        report_.add({Verdict::added, {}, {}, {}, std::move(to), std::move(now), std::move(why)});
    }

    /// As dropped, when the field is there at all.
    void drop_if_there(std::string_view from, std::string why) {
        if (at(from)) dropped(from, std::move(why));
    }

    /// As mapped, when the field is there at all. Returns the field, which the caller copies into the result.
    const Node* map_if_there(std::string_view from, std::string to, std::string why = "unchanged") {
        const Node* node = at(from);
        if (node) mapped(from, std::move(to), std::move(why));
        return node;
    }

    /// Returns an object of the other operator's kind, with the comments that stand above the source.
    Node begin_object(std::string_view api_version, const std::string& kind);
    /// Reports the source's namespace, if it has one. `chosen` is the value of --namespace.
    void map_namespace(const std::string& kind, const std::string& chosen);
    /// Copies the labels and annotations into `object`, except those that `sets_aside` has dealt with. Drops the status
    /// and the metadata that the API server or an operator has set.
    void map_metadata(Node& object,
                      const std::function<bool(const std::string& path, std::string_view key)>& sets_aside);

    /// A decision for each field that nothing has accounted for: our own oversight, which the user has to know of.
    void account_for_rest(std::string_view root_path);

    /// The source's comments follow the field they stand at.
    static void carry_comments(const Node& from, Node& to) {
        to.comments.insert(to.comments.end(), from.comments.begin(), from.comments.end());
        if (to.trailing.empty()) to.trailing = from.trailing;
    }

  private:
    void add(Verdict verdict, std::string_view from, std::string to, std::string now, std::string why);

    const Node& source_;
    Report& report_;
};

}  // namespace penumbra::kube
