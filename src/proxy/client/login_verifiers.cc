#include "proxy/client/login_verifiers.h"

#include <algorithm>
#include <array>
#include <fstream>
#include <iterator>
#include <utility>

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include "base/clock.h"
#include "proxy/client/password_hash.h"
#include "storage/whole_file.h"

namespace penumbra::proxy {

namespace {

Result<std::string> login_hash(const cluster::Login& login, std::string_view salt) {
    constexpr int kIterations = 600'000;
    std::array<Byte, 32> hash{};
    const auto token = text_of(login.tokens.front());
    if (PKCS5_PBKDF2_HMAC(token.data(), static_cast<int>(token.size()), bytes_of(salt).data(),
                          static_cast<int>(salt.size()), kIterations, EVP_sha256(), static_cast<int>(hash.size()),
                          hash.data()) != 1)
        return fail(Errc::internal, "OpenSSL does not offer PBKDF2");
    return to_hex(hash);
}

bool is_same_secret(BytesView one, BytesView other) {
    return one.size() == other.size() && CRYPTO_memcmp(one.data(), other.data(), one.size()) == 0;
}

bool is_same_login(const cluster::LoginPtr& one, const cluster::Login& other) {
    return one && is_same_secret(one->tokens.front(), other.tokens.front());
}

std::string fingerprint_of(const std::string& hash) {
    std::array<Byte, SHA256_DIGEST_LENGTH> digest{};
    SHA256(bytes_of(hash).data(), hash.size(), digest.data());
    return to_hex(digest);
}

// `verifiers` has a line of user in hex, salt and hash for each login. `confirmed` begins with "outage", "stopped", or
// the minute in which the cluster was last watched. A line of user and fingerprint follows for each confirmed login.
constexpr const char* kHashesFile = "verifiers";
constexpr const char* kConfirmationsFile = "confirmed";
constexpr const char* kRulesFile = "rules";
constexpr std::string_view kNoFingerprint = "-";

std::int64_t wall_minutes(const Clock& clock) {
    return Micros(clock.wall_micros()) / std::chrono::minutes(1);
}

bool was_watched(const std::string& state, const Clock& clock) {
    if (state == "outage") return true;
    for (std::int64_t ago = 0; ago < LoginVerifiers::kCrashGap / std::chrono::minutes(1); ++ago) {
        if (state == std::to_string(wall_minutes(clock) - ago)) return true;
    }
    return false;
}

std::string hex_of(const std::string& user) {
    return to_hex(bytes_of(user));
}

}  // namespace

LoginVerifiers::LoginVerifiers(const std::filesystem::path& directory, const Clock& clock)
    : directory_(directory / "logins"), clock_(clock) {
    std::ifstream in(directory_ / kHashesFile);
    std::string user;
    Verifier verifier;
    while (in >> user >> verifier.salt >> verifier.hash) verifiers_[user] = verifier;
    load_confirmations();
    std::ifstream rules(directory_ / kRulesFile);
    rules_at_start_.assign(std::istreambuf_iterator<char>(rules), {});
    written_[kRulesFile] = rules_at_start_;
}

void LoginVerifiers::load_confirmations() {
    std::ifstream in(directory_ / kConfirmationsFile);
    std::string state;
    in >> state;
    for (auto& [user, verifier] : verifiers_) verifier.is_confirmed = false;
    for (std::string user, fingerprint; in >> user >> fingerprint;) {
        const auto found = verifiers_.find(user);
        if (found == verifiers_.end()) continue;
        found->second.is_confirmed = was_watched(state, clock_);
        if (fingerprint != kNoFingerprint) found->second.fingerprint = fingerprint;
    }
}

bool LoginVerifiers::check(const cluster::LoginPtr& login) {
    const auto found = verifiers_.find(hex_of(login->user));
    if (found == verifiers_.end()) return false;
    auto& verifier = found->second;
    if (is_same_login(verifier.checked, *login)) return true;
    const auto hash = login_hash(*login, verifier.salt);
    if (!hash || !is_same_secret(bytes_of(hash.value()), bytes_of(verifier.hash))) return false;
    verifier.checked = login;
    return true;
}

Status LoginVerifiers::add(const cluster::LoginPtr& login) {
    std::array<Byte, 16> salt{};
    if (RAND_bytes(salt.data(), static_cast<int>(salt.size())) != 1)
        return fail(Errc::internal, "OpenSSL cannot generate random bytes");
    TRY(auto hash, login_hash(*login, to_hex(salt)));
    verifiers_[hex_of(login->user)] = {to_hex(salt), std::move(hash), login};
    return ok();
}

Status LoginVerifiers::write(const char* name, std::string text) {
    if (const auto last = written_.find(name); last != written_.end() && last->second == text) return ok();
    std::error_code error;
    std::filesystem::create_directory(directory_, error);
    if (!error) std::filesystem::permissions(directory_, std::filesystem::perms::owner_all, error);
    if (error) return fail(Errc::io, fmt::format("{}: {}", directory_.native(), error.message()));
    TRY(storage::write_whole(directory_ / name, text));
    written_[name] = std::move(text);
    return ok();
}

void LoginVerifiers::save() {
    auto confirmed = watch_ == Watch::running ? std::to_string(wall_minutes(clock_)) : "stopped";
    if (watch_ == Watch::outage) confirmed = "outage";
    confirmed += '\n';
    std::string hashes;
    for (const auto& [user, verifier] : verifiers_) {
        hashes += fmt::format("{} {} {}\n", user, verifier.salt, verifier.hash);
        if (!verifier.is_confirmed) continue;
        confirmed += fmt::format("{} {}\n", user, verifier.fingerprint.empty() ? kNoFingerprint : verifier.fingerprint);
    }
    auto stored = write(kHashesFile, std::move(hashes));
    if (stored) stored = write(kConfirmationsFile, std::move(confirmed));
    if (!stored) log_.warn("cannot store the logins for use in an outage", {kv("error", stored.error())});
}

void LoginVerifiers::remember(cluster::LoginPtr login) {
    if (login->user.empty() || login->tokens.size() != 1) return;  // not a password
    worker_.submit([this, login = std::move(login)] {
        users_.try_emplace(login->user, Listing::unknown);
        const auto known = verifiers_.find(hex_of(login->user));
        if (known != verifiers_.end() && known->second.is_confirmed && is_same_login(known->second.checked, *login))
            return;
        constexpr std::size_t kMostPasswords = 4;
        auto& waiting = arrivals_[login->user];
        if (std::ranges::any_of(waiting, [&](const Arrival& one) { return is_same_login(one.login, *login); })) return;
        if (waiting.size() == kMostPasswords) waiting.erase(waiting.begin());
        waiting.push_back({login, arrived_.version() + 1});
        arrived_.notify();
    });
}

void LoginVerifiers::admit(const cluster::LoginPtr& login, const std::optional<Roles>& roles) {
    const auto& user = login->user;
    const bool is_listed = roles && roles->hashes.contains(user);
    if (roles && !is_listed && roles->is_complete) {
        withdrawn_[user] = login;
        return;
    }
    const auto is_current = is_listed ? has_password(*login, roles->hashes.at(user)) : std::nullopt;
    const bool is_withdrawn = withdrawn_.contains(user) && is_same_login(withdrawn_.at(user), *login);
    if (!is_current.value_or(!is_withdrawn)) return;
    if (is_current) withdrawn_.erase(user);
    if (const auto added = check(login) ? ok() : add(login); !added)
        return log_.warn("cannot cache a login for use after a failover", {kv("error", added.error())});
    auto& verifier = verifiers_[hex_of(user)];
    verifier.is_confirmed = true;
    verifier.fingerprint = is_current ? fingerprint_of(roles->hashes.at(user)) : "";
}

void LoginVerifiers::refused(cluster::Login login) {
    worker_.submit([this, login = std::move(login)] {
        // Anybody can send a wrong password, so this computes no hash.
        const auto found = verifiers_.find(hex_of(login.user));
        if (found != verifiers_.end() && is_same_login(found->second.checked, login)) {
            verifiers_.erase(found);
        } else if (withdrawn_.contains(login.user) && is_same_login(withdrawn_.at(login.user), login)) {
            // The server's cache has ended, so it accepts this password only if it is set again.
            withdrawn_.erase(login.user);
        } else {
            return;
        }
        if (const auto user = users_.find(login.user); user != users_.end() && user->second == Listing::unlisted)
            drop(login.user);
        save();
    });
}

void LoginVerifiers::forget(std::string user, Dropped dropped) {
    worker_.submit([this, user = std::move(user), dropped] {
        if (dropped == Dropped::yes) drop(user);
        arrivals_.erase(user);
        const auto removed = verifiers_.extract(hex_of(user));
        if (!removed) return;
        if (removed.mapped().fingerprint.empty() && removed.mapped().checked)
            withdrawn_[user] = removed.mapped().checked;
        save();
    });
}

Task<bool> LoginVerifiers::matches(cluster::LoginPtr login) {
    return worker_.run([this, login = std::move(login)] {
        if (!check(login) || !verifiers_[hex_of(login->user)].is_confirmed) return false;
        users_.try_emplace(login->user, Listing::unknown);
        return true;
    });
}

Task<bool> LoginVerifiers::is_empty() {
    return worker_.run(
        [this] { return verifiers_.empty() && users_.empty() && arrivals_.empty() && withdrawn_.empty(); });
}

void LoginVerifiers::drop(const std::string& user) {
    if (users_.erase(user) > 0) dropped_.add(user);
}

void LoginVerifiers::follow_users(const Roles& roles) {
    std::vector<std::string> gone;
    for (auto& [user, listing] : users_) {
        const auto now = roles.hashes.contains(user) ? Listing::listed : Listing::unlisted;
        if (std::exchange(listing, now) == Listing::listed && now == Listing::unlisted) gone.push_back(user);
    }
    for (const auto& user : gone) drop(user);
}

bool LoginVerifiers::follow_role(Verifier& verifier, const std::string* hash, const Roles& roles) {
    // Only a login can tell about a user of a directory service.
    if (hash == nullptr) return !roles.is_complete && verifier.checked && verifier.fingerprint.empty();
    if (!verifier.fingerprint.empty()) return verifier.is_confirmed = verifier.fingerprint == fingerprint_of(*hash);
    if (!verifier.checked) return false;
    const auto is_current = has_password(*verifier.checked, *hash);
    if (is_current == true) verifier.fingerprint = fingerprint_of(*hash);
    return is_current.value_or(true);
}

Task<std::vector<cluster::LoginPtr>> LoginVerifiers::review(std::optional<Roles> roles, std::uint64_t arrivals,
                                                            std::size_t most) {
    return worker_.run([this, roles = std::move(roles), arrivals, most] {
        for (auto& [user, waiting] : arrivals_) {
            for (; !waiting.empty() && waiting.front().number <= arrivals; waiting.erase(waiting.begin()))
                admit(waiting.front().login, roles);
        }
        std::erase_if(arrivals_, [](const auto& one) { return one.second.empty(); });
        std::map<std::string, const std::string*> by_hex;
        if (roles) {
            follow_users(*roles);
            for (const auto& [user, hash] : roles->hashes) by_hex[hex_of(user)] = &hash;
        }
        std::vector<Verifier*> open;
        for (auto next = verifiers_.begin(); next != verifiers_.end();) {
            auto& verifier = next->second;
            const bool stays = roles ? follow_role(verifier, by_hex[next->first], *roles) : verifier.checked != nullptr;
            if (stays && (!roles || verifier.fingerprint.empty())) open.push_back(&verifier);
            next = stays ? std::next(next) : verifiers_.erase(next);
        }
        save();
        std::ranges::stable_sort(open, {}, &Verifier::turn);
        open.resize(std::min(open.size(), most));
        std::vector<cluster::LoginPtr> logins;
        for (auto* verifier : open) {
            verifier->turn = ++turns_;
            logins.push_back(verifier->checked);
        }
        for (const auto& [user, login] : withdrawn_) {
            if (logins.size() < most) logins.push_back(login);
        }
        return logins;
    });
}

void LoginVerifiers::confirm(cluster::LoginPtr login) {
    worker_.submit([this, login = std::move(login)] {
        const auto found = verifiers_.find(hex_of(login->user));
        if (found == verifiers_.end() || found->second.checked != login) return;
        found->second.is_confirmed = true;
    });
}

Task<Unit> LoginVerifiers::set_watch(Watch watch) {
    return worker_.run([this, watch] {
        watch_ = watch;
        if (!verifiers_.empty()) save();
        return Unit{};
    });
}

void LoginVerifiers::store_rules(std::string encoded) {
    worker_.submit([this, encoded = std::move(encoded)] {
        if (const auto stored = write(kRulesFile, encoded); !stored)
            log_.warn("cannot store the CIDR rules for use in an outage", {kv("error", stored.error())});
    });
}

}  // namespace penumbra::proxy
