#include <condition_variable>
#include <ctime>
#include <mutex>
#include <ostream>
#include <stop_token>
#include <thread>

#include "cli/commands/handlers.h"
#include "cli/text/json_view.h"
#include "cli/top/top.h"
#include "cli/top/top_screen.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

constexpr Nanos kPause = Seconds(1);
constexpr Nanos kAnswerTimeout = Seconds(5);
constexpr double kNewsSeconds = 10;  ///< for so long it is told that the server answers again

struct Answers {
    Reply status, migrations, jobs;
};

/// All three, or why not.
Result<Answers> ask_all(const AdminClient& client) {
    Answers answers;
    for (const auto& [path, into] : {std::pair{"/v1/status", &answers.status},
                                     {"/v1/migrations", &answers.migrations},
                                     {"/v1/jobs", &answers.jobs}}) {
        TRY(*into, client.send({Method::get, path}));
        if (into->refused()) return fail(Errc::unavailable, text(into->document, "error/message"));
    }
    return answers;
}

/// Asks the server on a thread of its own, so that keys are heard while it does not answer.
class Watcher {
  public:
    Watcher(const AdminClient& client, TopData first)
        : client_(client), data_(std::move(first)), thread_([this](const std::stop_token& stop) { watch(stop); }) {}

    TopData data() {
        const std::lock_guard lock(mutex_);
        auto data = data_;
        data.now = std::time(nullptr);
        const auto now = Clock::system().now();
        data.silent_for = seconds(now - answered_at_);
        if (ended_at_ && seconds(now - *ended_at_) > kNewsSeconds) data.silence_ended.reset();
        return data;
    }

  private:
    static double seconds(Nanos time) { return std::chrono::duration<double>(time).count(); }

    void watch(const std::stop_token& stop) {
        auto client = client_.stopped_by(stop);
        auto requests = number(data_.status, "requests/total");
        while (!stop.stop_requested()) {
            std::unique_lock lock(mutex_);
            wake_.wait_for(lock, stop, kPause, [] { return false; });
            if (stop.stop_requested()) return;
            lock.unlock();
            auto answers = ask_all(client);
            const auto now = Clock::system().now();
            lock.lock();
            if (!answers) {
                data_.trouble = printable(answers.error().what);
                continue;
            }
            if (!data_.trouble.empty()) {
                data_.silence_ended = seconds(now - answered_at_);
                ended_at_ = now;
            }
            data_.trouble.clear();
            data_.status = std::move(answers.value().status.document);
            data_.migrations = std::move(answers.value().migrations.document);
            data_.jobs = std::move(answers.value().jobs.document);
            const auto total = number(data_.status, "requests/total");
            // After a restart it counts from nothing.
            data_.requests_per_second = std::max(0.0, total - requests) / seconds(now - answered_at_);
            requests = total;
            answered_at_ = now;
        }
    }

    const AdminClient& client_;
    std::mutex mutex_;  // guards the next three
    TopData data_;
    SteadyTime answered_at_ = Clock::system().now();
    std::optional<SteadyTime> ended_at_;
    std::condition_variable_any wake_;
    std::jthread thread_;  // last: it uses all of the above
};

}  // namespace

Exit run_top(Session& session) {
    REPLY_OR_EXIT(auto asked, session.ask({Method::get, "/v1/status"}));
    TopData data;
    data.status = std::move(asked).document;
    for (auto* into : {&data.migrations, &data.jobs}) {
        REPLY_OR_EXIT(auto listed, session.ask({Method::get, into == &data.jobs ? "/v1/jobs" : "/v1/migrations"}));
        *into = std::move(listed).document;
    }
    data.address = to_string(session.client().address());
    data.now = std::time(nullptr);
    if (session.command().format == Format::json) {
        session.out() << json::serialize(json::object{{"status", data.status},
                                                      {"migrations", list(data.migrations, "migrations")},
                                                      {"jobs", list(data.jobs, "jobs")}})
                      << std::endl;
        return Exit::done;
    }
    TopView view;
    if (!session.around().terminal.takes_screens) {
        // Into a file or a pipe: one picture, with all migrations.
        const auto height = 20 + list(data.migrations, "migrations").size();
        auto lines = render_top(data, view, session.around().terminal.width, height, session.glyphs());
        lines.resize(lines.size() - 2);  // the chosen row and the keys
        while (!lines.empty() && lines.back().text.empty()) lines.pop_back();
        for (const auto& line : lines)
            session.out() << line.text.substr(0, line.text.find_last_not_of(' ') + 1) << '\n';
        session.out() << std::flush;
        return Exit::done;
    }
    const AdminClient client(session.client().address(), kAnswerTimeout, session.around().token);
    TopScreen screen(session.around().terminal.colours);  // before the thread, which is to leave signals alone
    Watcher watcher(client, std::move(data));
    Keyboard keyboard;
    for (;;) {
        const auto now = watcher.data();
        const auto size = TopScreen::size();
        screen.draw(render_top(now, view, size.width, size.height, session.glyphs()), size);
        const auto event = screen.wait(keyboard.waits() ? Nanos(Millis(50)) : Nanos(Millis(250)));
        if (event.end) return Exit::done;
        for (const auto& press : event.typed.empty() ? keyboard.flush() : keyboard.feed(event.typed)) {
            if (!view.press(press, now)) return Exit::done;
        }
    }
}

}  // namespace penumbra::cli
