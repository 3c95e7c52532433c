#include "cli/commands/bundle.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <fstream>
#include <iostream>
#include <sstream>
#include <thread>

#include <boost/algorithm/string/predicate.hpp>
#include <boost/algorithm/string/replace.hpp>
#include <fmt/format.h>
#include <sys/resource.h>
#include <sys/utsname.h>

#include "base/redact.h"
#include "cli/args/tenants_file.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

constexpr std::size_t kShortestSecret = 4;  ///< a tenant "1" would take every 1 out of a log

bool is_of_word(char c) {
    const auto byte = static_cast<unsigned char>(c);
    return std::isalnum(byte) || byte >= 0x80 || std::string_view("_-.@+").find(c) != std::string_view::npos;
}

/// Text that a server, an operator or a program wrote: whatever it quotes may be a value.
bool is_free_text(std::string_view member) {
    constexpr std::array<std::string_view, 11> kMembers{"error",     "message", "reason",        "detail",
                                                        "outdated",  "waits",   "why",           "remedy",
                                                        "statement", "summary", "unknown_reason"};
    return std::ranges::find(kMembers, member) != kMembers.end();
}

std::string read(const std::string& path) {
    const std::ifstream file(path);
    std::ostringstream text;
    text << file.rdbuf();
    return text.str();
}

std::string first_line(const std::string& path) {
    const auto text = read(path);
    return text.substr(0, text.find('\n'));
}

std::string line_of(const std::string& path, std::string_view key) {
    const auto text = "\n" + read(path);
    const auto at = text.find("\n" + std::string(key));
    return at == std::string::npos ? "" : text.substr(at + 1, text.find('\n', at + 1) - at - 1);
}

}  // namespace

Redactor::Redactor(std::vector<std::string> secrets) : secrets_(std::move(secrets)) {
    std::erase_if(secrets_, [](const std::string& secret) { return secret.size() < kShortestSecret; });
}

void Redactor::learn_tenants(const json::value& migrations) {
    for (const auto& migration : list(migrations, "migrations")) {
        for (const auto& tenant : list(migration, "tenants")) {
            if (tenant.is_string()) learn(text(migration, "name"), std::string(tenant.get_string()));
        }
    }
}

void Redactor::learn_former_tenants(const json::value& audit) {
    constexpr std::string_view kScope = "tenants ";
    for (const auto& entry : list(audit, "audit")) {
        const auto reason = text(entry, "reason");
        if (text(entry, "command") != "delete" && text(entry, "command") != "create") continue;
        if (!reason.starts_with(kScope)) continue;
        auto names = reason.substr(kScope.size(), reason.find("; ") - kScope.size());
        if (names.ends_with(" more")) names.resize(std::min(names.size(), names.rfind(" and ")));
        learn(text(entry, "migration"), names);  // a single tenant may contain a comma
        for (std::size_t at = 0; at < names.size();) {
            const auto end = std::min(names.find(", ", at), names.size());
            learn(text(entry, "migration"), names.substr(at, end - at));
            at = end + 2;
        }
    }
}

void Redactor::learn(const std::string& migration, const std::string& tenant) {
    const auto [known, fresh] = tenants_.emplace(tenant, fmt::format("tenant-{}", tenants_.size() + 1));
    if (fresh && !std::ranges::all_of(tenant, is_of_word)) odd_tenants_.push_back(tenant);
    const bool contains_it = tenant.size() >= kShortestSecret && boost::icontains(migration, tenant);
    if (contains_it || migration == migration_name_for(tenant)) tenants_.emplace(migration, "of-" + known->second);
}

std::string Redactor::without_tenants(std::string_view text, std::size_t shortest) const {
    std::string whole(text);
    for (const auto& odd : odd_tenants_) {
        if (odd.size() >= shortest) boost::replace_all(whole, odd, tenants_.at(odd));
    }
    std::string out;
    for (std::size_t at = 0; at < whole.size();) {
        auto end = at;
        while (end < whole.size() && is_of_word(whole[end])) ++end;
        if (end == at) {
            out += whole[at++];
            continue;
        }
        const auto next = end;
        while (end > at + 1 && whole[end - 1] == '.') --end;  // of the sentence
        const auto word = std::string_view(whole).substr(at, end - at);
        const bool is_marked =
            out.ends_with("migration=") || out.ends_with("migration=\"") || out.ends_with("\"migration\":\"");
        const auto known = word.size() < shortest && !is_marked ? tenants_.end() : tenants_.find(word);
        out += known == tenants_.end() ? word : std::string_view(known->second);
        out.append(whole, end, next - end);
        at = next;
    }
    return out;
}

std::string Redactor::sentence(std::string_view text) const {
    return without_tenants(without_values(without_secrets(text)), text.starts_with("tenants ") ? 1 : kShortestSecret);
}

std::string Redactor::lines(std::string_view text) const {
    std::string known(text);
    for (const auto& secret : secrets_) boost::replace_all(known, secret, "***");
    std::string out;
    for (std::string_view left = known; !left.empty();) {
        const auto end = std::min(left.find('\n'), left.size());
        out += sentence(left.substr(0, end));
        if (end < left.size()) out += '\n';
        left.remove_prefix(std::min(left.size(), end + 1));
    }
    return out;
}

void Redactor::redact(json::value& value, std::string_view name) const {
    if (auto* object = value.if_object()) {
        for (auto& [key, member] : *object) redact(member, {key.data(), key.size()});
    } else if (auto* array = value.if_array()) {
        if (name == "samples") {
            array->clear();
        } else {
            for (auto& element : *array) redact(element, name);
        }
    } else if (value.is_string()) {
        std::string text(value.get_string());
        for (const auto& secret : secrets_) boost::replace_all(text, secret, "***");
        if (name == "tenants" || name == "tenant") {
            const auto known = tenants_.find(text);
            text = known == tenants_.end() ? "***" : known->second;
        } else if (name == "name" || name == "migration" || name == "next_command") {
            text = without_tenants(text, 1);
        } else if (is_free_text(name)) {
            text = sentence(text);
        }
        value = json::string(text);
    }
}

json::value Redactor::document(json::value document) const {
    redact(document, "");
    return document;
}

std::string machine_facts() {
    std::string out;
    const auto fact = [&](std::string_view name, const std::string& value) {
        if (!value.empty()) out += fmt::format("{:<24}{}\n", name, value);
    };
    utsname system{};
    if (::uname(&system) == 0) fact("kernel", fmt::format("{} {} {}", system.sysname, system.release, system.machine));
    fact("system", line_of("/etc/os-release", "PRETTY_NAME"));
    fact("processor", line_of("/proc/cpuinfo", "model name"));
    fact("threads", fmt::format("{}", std::thread::hardware_concurrency()));
    fact("container's cpu.max", first_line("/sys/fs/cgroup/cpu.max"));
    fact("container's memory.max", first_line("/sys/fs/cgroup/memory.max"));
    fact("memory", line_of("/proc/meminfo", "MemTotal"));
    fact("available", line_of("/proc/meminfo", "MemAvailable"));
    fact("swap", line_of("/proc/meminfo", "SwapTotal"));
    fact("load", first_line("/proc/loadavg"));
    fact("clock source", first_line("/sys/devices/system/clocksource/clocksource0/current_clocksource"));
    fact("congestion control", first_line("/proc/sys/net/ipv4/tcp_congestion_control"));
    fact("somaxconn", first_line("/proc/sys/net/core/somaxconn"));
    rlimit files{};
    if (::getrlimit(RLIMIT_NOFILE, &files) == 0)
        fact("open files", fmt::format("{} of {}", files.rlim_cur, files.rlim_max));
    return out;
}

std::string last_lines(const std::string& path, std::size_t bytes) {
    std::ifstream file(path, std::ios::binary | std::ios::ate);
    auto size = static_cast<std::size_t>(std::max<std::streamoff>(file.tellg(), 0));
    file.seekg(static_cast<std::streamoff>(size - std::min(size, bytes)));
    std::ostringstream text;
    text << (path == "-" ? std::cin.rdbuf() : file.rdbuf());
    size = std::max(size, text.view().size());
    std::string out(text.view().substr(text.view().size() - std::min(text.view().size(), bytes)));
    // The first line is a part of one.
    if (size > bytes) out.erase(0, std::min(out.find('\n'), out.size() - 1) + 1);
    return out;
}

}  // namespace penumbra::cli
