#pragma once

#include <array>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/strong.h"

/// The bytes of what proxies tell each other.
///
///     number, enum, bool, time   big-endian, with the size of its type
///     text, Bytes                a u32 size and the bytes
///     optional                   a bool, and the value if there is one
///     vector, set, map           a u32 count and the entries
///     array, pair                the entries
///
/// A *layout* describes the other types. It derives from WireLayout, and has a static `fields(wire, value)` for each.
/// Both a WireWriter and a WireReader call that function, so it names the members and their order once.
namespace penumbra::fleet {

struct WireLayout {
    /// Every number, flag and count has 64 bits.
    static constexpr bool kIsWide = false;
    /// The keys of a set or map must ascend, so that a value has one form and no entry twice.
    static constexpr bool kRequiresOrder = false;
};

/// For the parameter of `fields`, which is const only for a writer.
template <class T, class Wanted>
concept Is = std::same_as<std::remove_const_t<T>, Wanted>;

template <class T>
concept WireNumber = std::is_integral_v<T> || std::is_enum_v<T>;
template <class T>
concept WireList = requires(T& list) { list.insert(list.end(), *list.begin()); };

template <class Layout>
class WireWriter {
  public:
    explicit WireWriter(Bytes& bytes) : out_(bytes) {}

    void operator()(const auto&... values) { (this->put(values), ...); }
    /// A list whose entries do not have the usual fields of their type.
    void list(const auto& entries, auto fields) {
        put(static_cast<std::uint32_t>(entries.size()));
        for (const auto& entry : entries) fields(entry);
    }
    /// Only a reader checks.
    void require(bool /*holds*/, const auto&... /*message*/) {}

  private:
    template <WireNumber T>
    void put(const T& value) {
        if constexpr (Layout::kIsWide || sizeof(T) == 8) {
            out_.u64(static_cast<std::uint64_t>(value));
        } else if constexpr (sizeof(T) == 4) {
            out_.u32(static_cast<std::uint32_t>(value));
        } else {
            static_assert(sizeof(T) == 1);
            out_.u8(static_cast<std::uint8_t>(value));
        }
    }
    void put(const Nanos& value) { put(value.count()); }
    void put(const SteadyTime& value) { put(value.time_since_epoch()); }
    void put(const Bytes& bytes) { put_run(bytes); }
    void put(const std::string& text) { put_run(bytes_of(text)); }
    template <class Rep, class Tag>
    void put(const Strong<Rep, Tag>& value) {
        put(value.value());
    }
    template <class T>
    void put(const std::optional<T>& value) {
        put(value.has_value());
        if (value) put(*value);
    }
    template <class T, std::size_t N>
    void put(const std::array<T, N>& values) {
        for (const auto& value : values) put(value);
    }
    template <class First, class Second>
    void put(const std::pair<First, Second>& pair) {
        (*this)(pair.first, pair.second);
    }
    template <class T>
    void put(const T& value) {
        if constexpr (WireList<T>) {
            list(value, [this](const auto& entry) { this->put(entry); });
        } else {
            Layout::fields(*this, value);
        }
    }
    void put_run(BytesView bytes) {
        out_.u32(static_cast<std::uint32_t>(bytes.size()));
        out_.raw(bytes);
    }

    Writer out_;
};

/// Fills values that are still empty. It keeps its first error, and reads only zeros after it.
template <class Layout>
class WireReader {
  public:
    explicit WireReader(Reader& in) : in_(in) {}

    const Status& status() const { return status_; }

    void operator()(auto&... values) { (this->get(values), ...); }
    template <class T>
    void list(std::vector<T>& entries, auto fields) {
        repeat([&] { fields(entries.emplace_back()); });
    }
    template <class... Args>
    void require(bool holds, fmt::format_string<Args...> message, Args&&... args) {
        if (status_ && !holds) status_ = fail(Errc::malformed, fmt::format(message, std::forward<Args>(args)...));
    }
    template <class T>
    T checked(Result<T> read) {
        if (status_ && !read) status_ = fail(read.error());
        return status_ ? std::move(read).value() : T();
    }

  private:
    template <WireNumber T>
    void get(T& value) {
        if constexpr (Layout::kIsWide || sizeof(T) == 8) {
            value = static_cast<T>(checked(in_.u64()));
        } else if constexpr (sizeof(T) == 4) {
            value = static_cast<T>(checked(in_.u32()));
        } else {
            value = static_cast<T>(checked(in_.u8()));
        }
    }
    void get(Nanos& value) { value = Nanos(next<Nanos::rep>()); }
    void get(SteadyTime& value) { value = SteadyTime(next<Nanos>()); }
    void get(Bytes& bytes) { bytes = copy_of(next_run()); }
    void get(std::string& text) { text = text_of(next_run()); }
    template <class Rep, class Tag>
    void get(Strong<Rep, Tag>& value) {
        value = Strong<Rep, Tag>(next<Rep>());
    }
    template <class T>
    void get(std::optional<T>& value) {
        if (next<bool>()) get(value.emplace());
    }
    template <class T, std::size_t N>
    void get(std::array<T, N>& values) {
        for (auto& value : values) get(value);
    }
    template <class First, class Second>
    void get(std::pair<First, Second>& pair) {
        (*this)(pair.first, pair.second);
    }
    template <class T>
    void get(std::vector<T>& values) {
        repeat([&] { get(values.emplace_back()); });
    }
    template <class T>
    void get(T& value) {
        if constexpr (WireList<T>) {
            repeat([&] { get_keyed(value); });
        } else {
            Layout::fields(*this, value);
        }
    }
    /// One entry of a set or map.
    template <class T>
    void get_keyed(T& entries) {
        const auto key = next<typename T::key_type>();
        require(!Layout::kRequiresOrder || entries.lower_bound(key) == entries.end(),
                "a list in the fleet record is not in ascending order");
        if constexpr (requires { typename T::mapped_type; }) {
            get(entries[key]);
        } else {
            entries.insert(entries.end(), key);
        }
    }
    /// Entries are read one by one, so a count that the bytes do not bear out allocates nothing.
    void repeat(auto get_entry) {
        using Count = std::conditional_t<Layout::kIsWide, std::uint64_t, std::uint32_t>;
        for (auto count = next<Count>(); count > 0 && status_; --count) get_entry();
    }
    template <class T>
    T next() {
        T value{};
        get(value);
        return value;
    }
    BytesView next_run() { return checked(in_.take(checked(in_.u32()))); }

    Reader& in_;
    Status status_ = ok();
};

}  // namespace penumbra::fleet
