#include "base/log.h"

#include <algorithm>
#include <utility>

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include "base/log_format.h"
#include "base/utf8.h"

namespace penumbra {

namespace {

spdlog::level::level_enum spd_level(LogLevel level) {
    switch (level) {
        case LogLevel::trace:
            return spdlog::level::trace;
        case LogLevel::debug:
            return spdlog::level::debug;
        case LogLevel::info:
            return spdlog::level::info;
        case LogLevel::warn:
            return spdlog::level::warn;
        case LogLevel::error:
            return spdlog::level::err;
    }
    return spdlog::level::info;
}

spdlog::logger& sink() {
    static const auto logger = [] {
        auto made = std::make_shared<spdlog::logger>("penumbra", std::make_shared<spdlog::sinks::stderr_sink_mt>());
        made->set_pattern("%Y-%m-%dT%H:%M:%S.%fZ %L %v", spdlog::pattern_time_type::utc);
        made->flush_on(spdlog::level::trace);
        return made;
    }();
    return *logger;
}

LogFormat chosen_format = LogFormat::text;  // set before there are threads

/// In quotes as JSON has them, and harmless on a terminal.
void append_quoted(fmt::memory_buffer& out, std::string_view text) {
    out.push_back('"');
    for (std::size_t at = 0; at < text.size();) {
        const auto point = code_point_at(text, at);
        if (text[at] == '"' || text[at] == '\\') {
            out.push_back('\\');
            out.push_back(text[at]);
        } else if (text[at] == '\n') {
            out.append(std::string_view("\\n"));
        } else if (!point.valid) {
            out.append(std::string_view("\\ufffd"));
        } else if (steers_terminal(point.value) && point.value <= 0xffff) {
            fmt::format_to(std::back_inserter(out), "\\u{:04x}", static_cast<std::uint32_t>(point.value));
        } else {
            out.append(text.substr(at, point.length));
        }
        at += point.length;
    }
    out.push_back('"');
}

void append_value(fmt::memory_buffer& out, std::string_view value) {
    const bool plain = !value.empty() &&
                       std::ranges::all_of(value, [](char c) { return c > ' ' && c < 0x7f && c != '"' && c != '='; });
    if (plain) {
        out.append(value);
        return;
    }
    append_quoted(out, value);
}

void append_pair(fmt::memory_buffer& out, const Kv& pair) {
    if (chosen_format == LogFormat::json) {
        fmt::format_to(std::back_inserter(out), R"(,"{}":)", pair.key);
        append_quoted(out, pair.value);
    } else {
        fmt::format_to(std::back_inserter(out), " {}=", pair.key);
        append_value(out, pair.value);
    }
}

}  // namespace

void Log::set_level(LogLevel level) {
    sink().set_level(spd_level(level));
}

void set_log_format(LogFormat format) {
    chosen_format = format;
    sink().set_pattern(format == LogFormat::json ? R"({"time":"%Y-%m-%dT%H:%M:%S.%fZ","level":"%l",%v})"
                                                 : "%Y-%m-%dT%H:%M:%S.%fZ %L %v",
                       spdlog::pattern_time_type::utc);
}

void Log::write(LogLevel level, std::string_view sentence, std::initializer_list<Kv> kvs, const Kv* last) const {
    if (!sink().should_log(spd_level(level))) return;
    fmt::memory_buffer line;
    if (chosen_format == LogFormat::json) {
        line.append(std::string_view(R"("component":)"));
        append_quoted(line, component_);
        line.append(std::string_view(R"(,"message":)"));
        append_quoted(line, sentence);
    } else {
        fmt::format_to(std::back_inserter(line), "{}: {}", component_, sentence);
    }
    for (const auto& pair : kvs) append_pair(line, pair);
    if (last != nullptr) append_pair(line, *last);
    sink().log(spd_level(level), "{}", std::string_view(line.data(), line.size()));
}

LimitedLog Log::limited(LogLimit& limit, SteadyTime now) const {
    if (now < limit.next_) {
        ++limit.held_;
        return {nullptr, 0};
    }
    limit.next_ = now + limit.interval_;
    return {this, std::exchange(limit.held_, 0)};
}

void LimitedLog::write(LogLevel level, std::string_view sentence, std::initializer_list<Kv> kvs) const {
    if (log_ == nullptr) return;
    const auto more = kv("more", more_);
    log_->write(level, sentence, kvs, &more);
}

}  // namespace penumbra
