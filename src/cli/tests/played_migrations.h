#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "cli/tests/documents.h"
#include "cli/tests/fake_server.h"

namespace penumbra::cli::testing {

/// A server with one migration: a phase has the gates that the real one has, and jobs open theirs.
struct OneMigration {
    std::string phase = "source_only";
    std::string copy = "none";
    std::string verify = "none";
    std::string broken_gate{};  ///< closed whatever is done
    std::string found = "clean";
    std::string name = "acme";
    std::string switched_at{};
    std::uint64_t rejected = 0;
    bool copies_forever = false;
    bool sync_unknown = false;  ///< until a verify is clean

    std::string document() const {
        return fmt::format(R"({{"name": "{}", "tenants": ["{}-id"], "phase": "{}", "next": "{}", "job": {},
                                "copy": {{"state": "{}"}}, "verify": {{"state": "{}"}}, "set_aside": {},
                                "last_switch": {{"at": "{}"}}, "health": {{"next_command": "penumbra {} {}"}}}})",
                           name, name, phase, next(), copy == "running" ? kCopyRunning : "null", copy, verify, rejected,
                           switched_at, phase == "target_primary" ? "complete" : "copy", name);
    }

    std::string next() const {
        return phase == "source_only"    ? "shadow_async"
               : phase == "shadow_async" ? "shadow_sync"
               : phase == "shadow_sync"  ? "target_primary"
                                         : "target_only";
    }

    std::string gates() const {
        boost::json::array gates;
        const auto add = [&](const std::string& gate, bool passed) {
            gates.push_back(boost::json::object{{"gate", gate},
                                                {"passed", passed && gate != broken_gate},
                                                {"detail", passed && gate != broken_gate ? "fine" : "not yet"}});
        };
        add("schemas_agree", true);
        if (phase != "source_only") add("copied", copy == "done");
        if (sync_unknown) add("in_step", verify == "clean");
        if (phase == "shadow_sync") add("verified", verify == "clean");
        add("journal_drained", true);
        return boost::json::serialize(gates);
    }

    Answered operator()(const Asked& asked) {
        const auto path = "/v1/migrations/" + name;
        if (asked.line == "GET " + path) return {200, document()};
        if (asked.line == "POST " + path + "/copy") {
            copy = copies_forever ? "running" : "done";
            return {202, copies_forever ? kCopyRunning : kCopyDone};
        }
        if (asked.line == "GET /v1/jobs/4") return {200, kCopyRunning};
        if (asked.line == "POST /v1/jobs/4/stop") {
            copy = "none";
            return {200, R"({"id": 4, "kind": "copy", "state": "cancelled"})"};
        }
        if (asked.line == "POST " + path + "/cancel") {
            const auto before = std::exchange(phase, "source_only");
            return {200, fmt::format(R"({{"name": "{}", "from": "{}", "to": "source_only", "epoch": 9, "wait_ms": 1.0,
                                        "held_requests": 0, "dry_run": false, "gates": []}})",
                                     name, before)};
        }
        if (asked.line == "POST " + path + "/reverse") return {200, fmt::format(R"({{"gates": {}}})", gates())};
        if (asked.line == "POST " + path + "/verify") {
            const bool repairs = asked.body.find("true") != std::string::npos;
            verify = repairs ? "clean" : found;
            return {202, verify != "clean" ? kVerifyDifferent : repairs ? kVerifyRepaired : kVerifyClean};
        }
        if (asked.line != "POST " + path + "/switch") return {404, R"({"error": {"code": "not_found"}})"};
        const auto before = phase;
        const auto its = gates();
        const bool looks = asked.body.find("dry_run") != std::string::npos;
        if (!looks && its.find("false") != std::string::npos) {
            return {409, fmt::format(R"({{"error": {{"code": "conflict", "message": "{} stays in {}"}},
                                        "name": "{}", "gates": {}}})",
                                     name, phase, name, its)};
        }
        const auto to = next();
        if (!looks) phase = to;
        return {200, fmt::format(R"({{"name": "{}", "from": "{}", "to": "{}", "epoch": 7, "wait_ms": 1.9,
                                    "held_requests": 3, "dry_run": {}, "gates": {}}})",
                                 name, before, to, looks, its)};
    }
};

/// Several of them.
struct ManyMigrations {
    std::vector<OneMigration> all;

    OneMigration* find(const std::string& name) {
        for (auto& one : all) {
            if (one.name == name) return &one;
        }
        return nullptr;
    }

    Answered operator()(const Asked& asked) {
        if (asked.line == "GET /v1/status") return {200, kStatus};
        if (asked.line == "GET /v1/migrations") {
            std::string documents;
            for (const auto& one : all) documents += (documents.empty() ? "" : ", ") + one.document();
            return {200, fmt::format(R"({{"migrations": [{}]}})", documents)};
        }
        if (asked.line == "POST /v1/migrations") {
            const auto body = boost::json::parse(asked.body);
            OneMigration made;
            made.name = boost::json::value_to<std::string>(body.at("name"));
            if (!body.as_object().contains("dry_run")) all.push_back(made);
            return {201, made.document()};
        }
        for (auto& one : all) {
            auto answer = one(asked);
            if (answer.status != 404) return answer;
        }
        return {404, R"({"error": {"code": "not_found", "message": "there is none"}})"};
    }
};

}  // namespace penumbra::cli::testing
