#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "cli/args/tenants_file.h"
#include "cli/environment/surroundings.h"

namespace penumbra::cli {

/// Where the admin API is when nothing says so.
constexpr const char* kDefaultAdmin = "127.0.0.1:8080";

enum class Verb : std::uint8_t {
    status,
    top,
    check,
    migration_create,
    migration_edit,
    migration_delete,
    migration_list,
    migration_show,
    tenant_list,
    tenant_show,
    tenant_discover,
    run,
    rollout_list,
    rollout_show,
    rollout_pause,
    rollout_resume,
    rollout_cancel,
    rehearse,
    copy,
    verify,
    jobs,
    job_watch,
    job_pause,
    job_resume,
    job_stop,
    job_pace,
    switch_,
    reverse,
    complete,
    cancel,
    cleanup,
    audit,
    report,
    finish,
    fleet,
    schema_report,
    schema_diff,
    schema_copy,
    roles_diff,
    roles_copy,
    journal_status,
    set_aside_list,
    set_aside_export,
    set_aside_retry,
    set_aside_resync,
    set_aside_drop,
    undo_list,
    undo_export,
    undo_restore,
    undo_drop,
    failover,
    at_risk_list,
    at_risk_drop,
    cluster_adopt,
    cluster_retire,
    debug_bundle,
    completion,
    man,
};

enum class Format : std::uint8_t { table, json, html };
enum class AdminFrom : std::uint8_t { flag, variable, standard };

/// A command line as understood: the verb and what goes with it; what a verb has no use for is empty.
struct Command {
    Verb verb = Verb::status;
    std::string_view action;  ///< the verb's last word, such as "pause"; the admin API has the same word
    std::string name;  ///< a migration, a tenant or a rollout; empty for the whole server, or if `names` select
    std::string file;  ///< of debug_bundle
    std::string log;   ///< of debug_bundle: a file
    std::string shell;
    std::vector<std::string> tenants;
    std::string tenants_path;
    std::optional<TenantsFile> tenants_file;  ///< the Session adds its tenants to `tenants` or `names`
    std::vector<std::string> add_tenants;
    std::vector<std::string> remove_tenants;
    std::vector<std::string> tables;
    std::vector<std::string> excluded_tables;
    std::string to;       ///< the phase of switch_ and run
    std::string purpose;  ///< "move" or "standby"; empty: not said
    std::string cluster;  ///< "source" or "target": the survivor of a failover, or the cluster to adopt or retire
    /// Of verbs that take many: names, tenants and patterns. `name` is set where it is about one alone.
    std::vector<std::string> names;
    std::uint64_t wave = 0;  ///< 0: not said
    std::optional<Nanos> soak;
    std::optional<Nanos> timeout;
    std::uint64_t allowed_errors = 0;
    std::optional<Nanos> max_p99;
    std::uint64_t copy_batch = 0;
    std::vector<std::string> windows;
    bool wait = false;
    bool create = false;
    bool prepare = false;
    bool preloaded = false;
    bool allow_empty = false;
    bool rest = false;
    bool after_cleanup = false;
    bool all_keys = false;
    bool delete_counters = false;
    // Of rehearse.
    std::string cql, user, password_file, password, cql_ca, cql_cert, cql_key;
    std::optional<Nanos> dwell;  ///< under load, before and after the phases change
    std::optional<Nanos> max_wait;
    bool clean = false;
    bool dry_run = false;
    bool force = false;
    std::string reason;
    bool repair = false;
    bool discard_newer = false;
    bool overwrite_passwords = false;
    std::vector<std::string> adopted_roles;
    bool restart = false;
    bool in_doubt = false;
    std::uint64_t sample_percent = 100;
    std::string report_file;
    bool detach = false;
    std::optional<std::uint64_t> rate;  ///< rows per second, of a copy or verify; 0: no bound
    std::optional<std::uint64_t> parallelism;
    std::vector<std::uint64_t> entries;
    bool all = false;            ///< migrations, or entries if takes_entries()
    bool runs_for_each = false;  ///< the verb runs once for each migration that `names` select; no name is all
    bool verbose = false;
    bool is_brief = false;  ///< it is one part of a larger command, so only what needs attention is printed
    std::string confirm;
    std::string admin;
    AdminFrom admin_from = AdminFrom::standard;
    AdminTls admin_tls;
    Format format = Format::table;
};

constexpr bool is_pattern(std::string_view name) {
    return name.find_first_of("*?[") != std::string_view::npos;
}

constexpr bool changes_phase(Verb verb) {
    return verb == Verb::switch_ || verb == Verb::reverse || verb == Verb::complete || verb == Verb::cancel;
}

/// Whether --all is about entries and not about migrations.
constexpr bool takes_entries(Verb verb) {
    return verb == Verb::undo_restore || verb == Verb::undo_drop || verb == Verb::set_aside_drop;
}

constexpr bool is_roles_verb(Verb verb) {
    return verb == Verb::roles_diff || verb == Verb::roles_copy;
}

constexpr bool is_cluster_verb(Verb verb) {
    return verb == Verb::cluster_adopt || verb == Verb::cluster_retire;
}

/// Nothing to do but to print this and end: --help and --version (status done), or what is wrong with the command line.
struct Say {
    Exit exit = Exit::usage;
    std::string text;
};

struct VerbRow;

std::variant<Command, Say> parse_command_line(std::span<const std::string> args, std::span<const VerbRow> verbs,
                                              const Surroundings& around);

/// Every verb with all that it takes, those that main runs itself last.
std::vector<DeclaredVerb> declared_verbs(std::span<const VerbRow> verbs, const Surroundings& around);

}  // namespace penumbra::cli
