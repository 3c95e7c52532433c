#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace penumbra::config {

/// What the registry knows of a setting of any type; see Setting.
class AnySetting {
  public:
    AnySetting(const AnySetting&) = delete;
    AnySetting& operator=(const AnySetting&) = delete;

    const std::string& name() const { return name_; }
    const std::string& help() const { return help_; }
    bool required() const { return required_; }
    bool secret() const { return secret_; }
    /// Whether a change in the file holds after SIGHUP; else it waits for the next start.
    bool live() const { return live_; }
    /// Its title in --help.
    const std::string& group() const { return group_; }
    /// Where its value comes from: empty for the default, "--name" for a flag, "FILE:LINE" for a file, the name of an
    /// environment variable.
    const std::string& origin() const { return origin_; }

    virtual std::string_view kind() const = 0;
    virtual std::string text() const = 0;
    virtual std::string default_text() const = 0;
    /// The limits as text. Each is empty if the setting has none.
    struct Range {
        std::string min, max;
        std::vector<std::string> choices;
    };
    virtual Range range() const = 0;
    std::string range_text() const;

  protected:
    AnySetting(std::string_view name, std::string_view help, bool required, bool secret, bool live)
        : name_(name), help_(help), required_(required), secret_(secret), live_(live) {}
    virtual ~AnySetting() = default;
    Failure out_of_range(std::string_view text) const;

  private:
    friend class Registry;
    virtual Status assign(std::string_view text) = 0;

    std::string name_;
    std::string help_;
    std::string origin_;
    std::string group_;
    bool required_;
    bool secret_;
    bool live_;
};

/// All settings of a program: fills them from flags, the environment and one YAML file, and describes them. Used by one
/// thread at start, and by the control shard for what is live.
class Registry {
  public:
    Registry() = default;
    Registry(const Registry&) = delete;

    /// Title in --help of the settings that are added from now on.
    void group(std::string_view title) { group_ = title; }
    void add(AnySetting& setting);

    /// `--name value` or `--name=value`; `--config FILE` names a YAML file with the same names. Flags win over the
    /// environment, which has secrets alone, and that over the file. A secret may also stand in a file of its own,
    /// which `NAME-file` names. Every failure is Errc::invalid_argument that says where and what instead. Checks that
    /// what is required was given.
    Status load(const std::vector<std::string>& flags);
    /// The parts of load(). A file may say `journal: {quota: 1GiB}` for `journal.quota`, and write lists as lists.
    Status read_yaml(std::string_view text, std::string_view file_name);
    Status check_required() const;
    /// What load() was given.
    const std::vector<std::string>& flags() const { return flags_; }

    struct Changes {
        std::vector<std::string> adopted;
        std::vector<std::string> need_restart;
    };
    /// Takes over the values of live settings from `next`, which has the same settings.
    Changes adopt(const Registry& next);

    const std::vector<AnySetting*>& all() const { return all_; }
    AnySetting* find(std::string_view name) const;
    /// The name that was probably meant; empty when none is near.
    std::string nearest(std::string_view name) const;
    /// Flags with type, meaning, default and range, `width` columns wide.
    std::string help(std::size_t width = 100) const;
    /// The environment variable of a secret.
    static std::string environment_variable(const AnySetting& setting);

  private:
    struct Named {
        AnySetting* setting = nullptr;
        bool in_file = false;  ///< the name is that of a file with the secret
    };
    Named named_by(std::string_view name) const;
    Status read_environment();
    Status set(std::string_view name, std::string_view text, std::string origin);

    std::string group_;
    std::vector<AnySetting*> all_;
    std::vector<std::string> flags_;
};

/// How many single-character edits lie between two words.
std::size_t edit_distance(std::string_view a, std::string_view b);

}  // namespace penumbra::config
