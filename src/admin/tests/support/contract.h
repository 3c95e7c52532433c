#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/handlers/route_table.h"
#include "admin/routes/pages.h"
#include "http/message.h"

namespace penumbra::admin::testing {

/// openapi.json, and whether an answer is as it says. A member that the document does not name is a mistake as well.
class Contract {
  public:
    Contract() {
        const auto all = pages();
        const auto page = std::ranges::find(all, "/v1/openapi.json", &Page::path);
        if (page != all.end()) document_ = boost::json::parse({page->body.data(), page->body.size()});
    }
    const boost::json::value& document() const { return document_; }

    /// What is wrong with the answer to a request; empty: nothing. Answers that are no JSON are not looked at; of a
    /// stream, `body` is one event.
    std::string mistake_in(std::string_view method, std::string_view target, unsigned status,
                           const boost::json::value& body) const {
        const auto path = http::split_target(target);
        const auto* route = path ? find_route(method, path.value()) : nullptr;
        if (!route) return status < 400 ? "" : mistake(at("/components/schemas/Problem"), body, "");
        std::string verb(method);
        for (auto& c : verb) c = static_cast<char>(c | 0x20);
        const auto& responses = document_.at("paths").at(route->path).at(verb).at("responses").as_object();
        const auto* response = responses.if_contains(fmt::format("{}", status));
        if (!response && status < 400) return fmt::format("status {} is not in the document", status);
        if (!response) response = &responses.at("default");
        const auto& content = follow(*response).at("content").as_object();
        for (const auto* type : {"application/json", "application/problem+json", "text/event-stream"}) {
            const auto* found = content.if_contains(type);
            if (!found) continue;
            const auto& schema = found->at("schema");
            const bool stream = std::string_view(type) == "text/event-stream";
            return mistake(stream ? schema.at("properties").at("data").at("contentSchema") : schema, body, "");
        }
        return {};
    }

  private:
    using Value = boost::json::value;

    const Value& at(std::string_view pointer) const { return document_.at_pointer({pointer.data(), pointer.size()}); }
    const Value& follow(const Value& schema) const {
        const auto* reference = schema.as_object().if_contains("$ref");
        return reference ? at(std::string_view(reference->as_string()).substr(1)) : schema;
    }

    static bool is_of(std::string_view type, const Value& value) {
        if (type == "null") return value.is_null();
        if (type == "boolean") return value.is_bool();
        if (type == "string") return value.is_string();
        if (type == "number") return value.is_number();
        if (type == "integer") return value.is_int64() || value.is_uint64();
        if (type == "array") return value.is_array();
        return type == "object" && value.is_object();
    }

    std::string mistake(const Value& given, const Value& value, const std::string& where) const {
        const auto& schema = follow(given).as_object();
        const auto is_wrong = [&](std::string_view why) {
            return fmt::format("{} {}: {}", where, why, std::string(boost::json::serialize(value)).substr(0, 200));
        };
        if (const auto* choices = schema.if_contains("anyOf")) {
            std::string first;
            for (const auto& choice : choices->as_array()) {
                const auto why = mistake(choice, value, where);
                if (why.empty()) return {};
                if (first.empty()) first = why;
            }
            return first;
        }
        if (const auto* type = schema.if_contains("type")) {
            const auto fits = [&](const Value& one) { return is_of(std::string_view(one.as_string()), value); };
            if (type->is_array() ? !std::ranges::any_of(type->as_array(), fits) : !fits(*type))
                return is_wrong("is of another type");
        }
        if (const auto* values = schema.if_contains("enum")) {
            if (std::ranges::find(values->as_array(), value) == values->as_array().end())
                return is_wrong("is none of the known values");
        }
        if (const auto* items = schema.if_contains("items"); items && value.is_array()) {
            for (const auto& item : value.as_array()) {
                if (auto why = mistake(*items, item, where + "[]"); !why.empty()) return why;
            }
        }
        return value.is_object() ? mistake_in_members(schema, value.as_object(), where) : std::string();
    }

    std::string mistake_in_members(const boost::json::object& schema, const boost::json::object& value,
                                   const std::string& where) const {
        const auto* known = schema.if_contains("properties");
        if (!known) return {};
        for (const auto& member : value) {
            const auto name = where + "/" + std::string(member.key());
            const auto* its = known->as_object().if_contains(member.key());
            if (!its) return name + " is not in the document";
            if (auto why = mistake(*its, member.value(), name); !why.empty()) return why;
        }
        const auto* wanted = schema.if_contains("required");
        if (!wanted) return {};
        for (const auto& name : wanted->as_array()) {
            if (!value.contains(name.as_string()))
                return fmt::format("{}/{} is missing", where, name.as_string().c_str());
        }
        return {};
    }

    Value document_;
};

}  // namespace penumbra::admin::testing
