#include "sim/steps/world.h"

#include <algorithm>
#include <ranges>
#include <thread>

#include <fmt/format.h>

#include "cli/text/json_view.h"
#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/world/capacities.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;

/// A direct client, too, loses the writes that are in flight when a node fails, and Penumbra takes 3 s to notice one.
constexpr Seconds kWritesMayFail{5};

std::map<std::string, Login> logins_of(const Features& features) {
    std::map<std::string, Login> logins;
    for (const auto& user : {kAdmin, kWriter, kReader}) {
        if (features.has(Feature::logins)) logins[user] = {user, kFirstPassword};
    }
    return logins;
}

Words flags_of(const Features& features, Dice& dice, const Site& source, const Site& target) {
    const auto seconds = [](Seconds duration) { return fmt::format("{}s", duration.count()); };
    Words flags;
    const auto set = [&flags](const char* name, std::string value) {
        flags.insert(flags.end(), {name, std::move(value)});
    };
    set("--source", source.contact_points());
    set("--target", target.contact_points());
    set("--tenant-column", std::string(kTenantColumn));
    set("--request-timeout", seconds(kRequestTimeout));
    set("--shadow-timeout", seconds(kShadowTimeout));
    set("--hold-timeout", seconds(kHoldTimeout));
    set("--late-writes", seconds(kLateWrites));
    set("--unmergeable-reads", "refuse");
    if (!features.has_default_watches()) {
        set("--expected-clients", "*");
        set("--verify.standby-rows-per-second", "0");
    }
    if (!features.has(Feature::probes)) set("--probe-ttls", "off");
    if (features.has(Feature::old_timestamps) && !features.has(Feature::refused_old_writes))
        set("--accept-schema-loss", "*.*=tombstones");
    set("--log-format", "text");
    set("--shards", dice.pick({"1", "1", "2"}));
    if (features.has(Feature::routes)) {
        set("--source-routes", source.routes());
        set("--target-routes", target.routes());
    }
    if (features.has(Feature::prefixes)) set("--tenant-rules", std::string(kTenantRule));
    if (features.has(Feature::renamed_keyspaces)) set("--map-keyspace", kKeyspaceMap);
    if (features.has(Feature::small_quota)) set("--journal.quota", "1MiB");
    if (features.has(Feature::automatic_failover)) set("--failover.after", seconds(kFailoverAfter));
    if (features.has(Feature::automatic_failover) && features.has(Feature::concurrent_clients))
        flags.emplace_back("--failover.accept-reordering");
    if (features.has(Feature::deferred_indexes)) set("--defer-indexes", "on");
    if (features.has(Feature::intent_durability)) set("--durability", "intent");
    if (features.has(Feature::continuous_verify)) set("--verify.continuous", "30s");
    if (features.has(Feature::small_capacities)) set("--max-pools", dice.pick({"4", "256"}));
    if (features.has(Feature::logins)) {
        set("--shadow-login", dice.pick({"service", "client"}));
        set("--accept-new-rights", kAcceptedUser);
    }
    if (features.has(Feature::tuning)) {
        set("--verify.sample-period", seconds(sample_period(features)));
        set("--shadow-reads", dice.pick({"0%", "50%"}));
        set("--source-compression", dice.pick({"none", "lz4"}));
        set("--background.shards", dice.pick({"1", "2"}));
        set("--replay.writes-per-second", dice.pick({"0", "200"}));
        set("--connections", dice.pick({"1", "2"}));
        set("--speculate-after", dice.pick({"1ms", "5ms", "30ms", "200ms"}));
    }
    return flags;
}

/// Such as "verify" or "job stop".
std::string verb_of(const Words& words) {
    constexpr std::array kGroups{"at-risk", "cluster", "job",    "journal", "migration", "rejected",
                                 "roles",   "rollout", "schema", "state",   "undo"};
    const bool is_group = std::ranges::find(kGroups, words.front()) != kGroups.end();
    return is_group ? words[0] + " " + words.at(1) : words[0];
}

}  // namespace

World::World(const Features& chosen, Dice& dice, History& notes)
    : features(chosen),
      history(notes),
      application{.features = chosen, .tables = Tables(chosen, dice), .history = notes, .logins = logins_of(chosen)},
      source_(Side::source, chosen, dice.next()),
      target_(Side::target, chosen, dice.next()),
      deployment(chosen, flags_of(chosen, dice, source_, target_)),
      session(application, deployment.contact_points(), kAdmin, 0) {
    const auto far_side = dice.pick(routing::kSides);
    const auto distance = dice.between(Millis(1), Millis(150));
    // Appends are always pending if their resyncs take longer than their pauses.
    if (features.has(Feature::steady_appends)) {
        set_distance(far_side, Millis(100));
    } else if (features.has(Feature::distance)) {
        set_distance(far_side, distance);
    }
    application.replication_factor = features.has(Feature::replicas) ? 3 : 1;
    application.succeeds_directly = std::bind_front(&World::succeeds_directly, this);
    application.is_mirrored = [this](const Partition& partition) {
        const auto* const owner = owner_of(partition);
        return owner && owner->is_shadowed() && owner->sync == "in_step";
    };
    application.was_calm = [this](Nanos began) { return disturbances.was_calm_since(began); };
    application.longest_wait = [this](Nanos began) {
        if (disturbances.was_proxy_stalled_since(began)) return Nanos::max();
        // A login waits for a cluster, and after its failure the client tries the next proxy.
        const auto logins = features.has(Feature::logins) ? std::ssize(deployment.proxies()) : 0;
        // A follower waits for a leader, and a new connection prepares its statement first.
        return (1 + logins) * kRequestTimeout + kHoldTimeout + kShadowTimeout + Seconds(deployment.is_fleet() ? 3 : 1) +
               4 * round_trip;
    };

    for (const auto side : routing::kSides) {
        site(side).cluster().set_hint_delay(kHintDelay);
        site(side).cluster().set_build_time(dice.between(Seconds(0), kLongestBuild));
        if (features.has(Feature::server_timestamps)) site(side).cluster().date_by_milliseconds();
    }
    if (features.has(Feature::skewed_clusters)) skew_clusters(dice);
    source_.cluster().set_build_time({});
    for (const auto& keyspace : kKeyspaces) source_.execute(application.tables.keyspace_definition(keyspace));
    for (auto* table : application.tables.in_use()) {
        source_.execute(table->definition);
        history.note("the source has " + table->definition);
        if (table->has_view) source_.execute(table->view_definition());
    }
    for (auto* partition : application.tables.partitions()) {
        for (int row = 0; row < kRows; ++row) {
            if (dice.percent(60))
                write_directly(Side::source, *partition, first_insertion(partition->table(), row, features, dice));
        }
    }
    create_side_tables();
    if (features.has(Feature::renamed_keyspaces)) create_decoy();
    if (features.has(Feature::logins)) create_users();
    if (features.has(Feature::small_capacities))
        history.note("small capacities:" + draw_capacities(features, Dice(dice.next())));
    // It gets a copy of the dice, so the round's other draws stay the same.
    if (features.has(Feature::short_lists)) history.note("short lists:" + shorten_lists(features, dice));
    if (features.has(Feature::skewed_clocks)) {
        for (auto& offset : application.clock_offsets | std::views::drop(1))
            offset = dice.between(Seconds(-2), Seconds(2));
    }
}

/// It gets a copy of the dice, so the round's other draws stay the same.
void World::skew_clusters(Dice dice) {
    for (const auto side : routing::kSides) {
        const auto offset = dice.between(Millis(-200), Millis(200));
        history.note(fmt::format("the clock of the {} is off by {:+} ms", to_string(side), offset / Millis(1)));
        for (const auto& host : site(side).hosts()) host.set_clock_offset(offset);
        site(side).cluster().set_clock_lead(offset);
    }
    has_drifted_node = true;
}

/// The operator brings the application's users to the target with `penumbra roles copy`.
void World::create_users() {
    const auto creation = [](const std::string& user, bool is_superuser) {
        return fmt::format("CREATE ROLE IF NOT EXISTS {} WITH LOGIN = true AND SUPERUSER = {} AND PASSWORD = '{}'",
                           user, is_superuser, kFirstPassword);
    };
    const Words statements{creation(kOwnUser, true),
                           creation(kAdmin, true),
                           creation(kWriter, false),
                           creation(kReader, false),
                           "GRANT SELECT ON ALL KEYSPACES TO " + kWriter,
                           "GRANT MODIFY ON ALL KEYSPACES TO " + kWriter,
                           "GRANT SELECT ON ALL KEYSPACES TO " + kReader};
    for (const auto& statement : features.has(Feature::open_source) ? Words() : statements) source_.execute(statement);
    if (!features.has(Feature::open_target)) target_.execute(statements.front());
    // No copy makes a superuser on a target that others use.
    if (features.has(Feature::renamed_keyspaces) && !features.has(Feature::open_target)) {
        target_.execute(creation(kAdmin, true));
        share_hash(application.logins.at(kAdmin));
    }
    role_statements.fill(statements);
}

void World::share_hash(const Login& login) {
    const auto accepts = [&](Site& site) { return site.cluster().accepts_login(login.user, login.password); };
    if (features.has(Feature::open_target) || accepts(source_) != accepts(target_)) return;
    const auto row =
        source_.cluster().read("SELECT salted_hash FROM system_auth.roles WHERE role = '" + login.user + "'");
    if (!row || row.value().rows.empty()) return;
    const auto hash = row.value().print();  // ('…')
    target_.try_execute(
        fmt::format("ALTER ROLE {} WITH HASHED PASSWORD = {}", login.user, hash.substr(1, hash.size() - 2)));
}

void World::create_side_tables() {
    const auto type = application.tables.tenant_type();
    if (features.is_never_quiet()) {
        source_.execute(
            fmt::format("CREATE TABLE shop.{} (tenant_id {}, id int, events list<int>, PRIMARY KEY (tenant_id, id))",
                        kBusyTable, type));
    }
    if (!features.has(Feature::cold_table)) return;
    source_.execute(fmt::format(
        "CREATE TABLE shop.{} (tenant_id {}, bucket int, id int, n int, PRIMARY KEY ((tenant_id, bucket), id))",
        kColdTable, type));
    // A scan changes its method at 32 partitions, and at 64 rows of one.
    for (const auto& tenant : application.tables.tenants()) {
        for (int row = 0; row < 82; ++row) {
            source_.execute(fmt::format("INSERT INTO shop.{} (tenant_id, bucket, id, n) VALUES ({}, {}, {}, {})",
                                        kColdTable, application.tables.literal_of(tenant), std::max(row - 70, 0), row,
                                        row));
        }
    }
}

/// The decoy has the tables of `shop`, and a row in each of their partitions.
void World::create_decoy() {
    const auto in_decoy = [](std::string text) {
        constexpr std::string_view kQualifier = "shop.";
        return text.replace(text.find(kQualifier), kQualifier.size(), kDecoyKeyspace + ".");
    };
    target_.execute(application.tables.keyspace_definition(kDecoyKeyspace));
    Dice dice(1);
    for (const auto* table : application.tables.in_use()) {
        if (table->keyspace != "shop") continue;
        target_.execute(in_decoy(table->definition));
        for (const auto& partition : table->partitions)
            target_.execute(in_decoy(partition.bind(first_insertion(*table, 0, Features(), dice).text)));
    }
    first_decoy = decoy();
}

World::Decoy World::decoy() {
    Decoy now;
    const auto* const keyspace = target_.cluster().catalog().keyspace(kDecoyKeyspace);
    if (!keyspace) return now;
    now.tables = keyspace->tables;
    for (const auto& [name, table] : now.tables)
        now.rows += target_.cluster().read(fmt::format("SELECT * FROM {}.{}", kDecoyKeyspace, name)).value().print();
    return now;
}

bool World::succeeds_directly(const Partition& partition, const Request& request, const Login* login, Nanos began) {
    const auto side = authority_of(partition);
    if (!disturbances.was_spared_since(side, began)) return false;
    if (!request.is_read() && began < disturbances.last_event() + kWritesMayFail) return false;
    auto twin = request;
    if (!request.is_read()) {
        twin = {.text = void_deletion(partition.table()).text, .values = partition.key()};
        twin.consistency = request.consistency;
    }
    twin.text = site(side).cluster().with_own_names(twin.text);
    history.count("errors compared with a direct client");
    const auto nodes = site(side).responsive_nodes();
    if (nodes.empty() || !Client(nodes, login, kHiddenDriver).execute(twin)) return false;
    // The direct request comes later, and may have met a replica that was still down for the first one.
    const bool needs_all =
        request.consistency == cql::Consistency::all || request.consistency == cql::Consistency::three;
    return !needs_all || site(side).started_at() < began;
}

const MigrationView* owner_in(const View& view, const Partition& partition) {
    const auto& table = partition.table();
    return view.owner_of(table.keyspace, table.name, table.has_tenants() ? partition.tenant() : "");
}

const MigrationView* World::owner_of(const Partition& partition) const {
    return owner_in(view, partition);
}

Side World::authority_of(const Partition& partition) const {
    const auto* const owner = owner_of(partition);
    return owner ? owner->primary() : Side::source;
}

std::vector<Partition*> World::partitions_of(const std::string& migration) {
    auto partitions = application.tables.partitions();
    std::erase_if(partitions, [&](const Partition* partition) {
        const auto* const owner = owner_of(*partition);
        return !owner || owner->name != migration;
    });
    return partitions;
}

void World::supervise() {
    const auto since = std::exchange(supervised_at, elapsed());
    for (const auto& exit : deployment.supervise()) {
        history.note(exit);
        // Penumbra refuses to start with a rebuilt source unless a migration can do without it.
        if (disturbances.was_calm_since(since) && rebuilt.empty()) history.violate({"needless_exit", exit});
        disturbances.mark();
    }
}

bool World::refresh() {
    auto fetched = View::fetch(deployment);
    is_view_fresh = fetched.has_value();
    if (!fetched) return false;
    for (const auto& now : fetched->migrations) {
        const auto* const before = view.find(now.name);
        if (before && before->phase == now.phase && before->sync == now.sync) continue;
        history.note(
            fmt::format("    {} is in {}{}", now.name, to_string(now.phase), now.is_shadowed() ? ", " + now.sync : ""));
        history.count(fmt::format("reached {}", to_string(now.phase)));
    }
    view = std::move(*fetched);
    return is_view_fresh =
               std::ranges::none_of(view.migrations, &MigrationView::at_risk_listed) || excuse_writes_at_risk();
}

/// Penumbra lists a write by its key. Only a gap has a token range, a whole table or no table.
bool World::excuse_writes_at_risk() {
    const auto listed = deployment.get("/v1/at-risk");
    if (!listed) return false;
    for (const auto& entry : cli::list(*listed, "at_risk")) {
        if (!seen_at_risk_.insert(serialize(entry)).second) continue;
        const auto table = cli::text(entry, "table");
        const auto key = cli::text(entry, "key");
        const bool is_gap = key.find('=') == std::string::npos;
        for (auto* partition : partitions_of(cli::text(entry, "migration"))) {
            const bool has_table = table == partition->table().full_name() || table.find('.') == std::string::npos;
            if (!has_table || (!is_gap && !partition->has_key(key))) continue;
            excuse_gap(*partition, is_gap ? "listed_gap" : "listed_at_risk");
            if (is_gap && features.has(Feature::small_quota)) in_listed_gap.insert(partition);
            // The survivor keeps a listed write that the lost cluster has refused. That row is no lost deletion.
            const auto copy = only_copies.find(partition);
            const auto refused = application.with_refused_writes.find(partition);
            if (is_gap || copy == only_copies.end() || refused == application.with_refused_writes.end()) continue;
            for (const auto row : refused->second) {
                if (key.ends_with(fmt::format("id={}", row))) copy->second.deleted_rows.erase(row);
            }
        }
    }
    return true;
}

CommandResult World::command(const Words& words, Nanos patience, const Deployment::Proxy* proxy) {
    const bool is_dry_run = std::ranges::find(words, "--dry-run") != words.end();
    const bool retries = words[0] == "rejected" && words.at(1) == "retry";
    const bool may_repair =
        words[0] == "run" || words[0] == "copy" || words[0] == "verify" || words[0] == "cleanup" || retries;
    for (auto& [partition, copy] : only_copies) {
        // An operator who fails over from the whole cluster chooses the other one's rows.
        const bool leaves_copy = words[0] == "failover" && copy.whole_on == authority_of(*partition) &&
                                 std::ranges::count(words, to_string(other(*copy.whole_on))) > 0;
        if ((may_repair || leaves_copy) && !is_dry_run) copy.whole_on.reset();
    }
    if (words[0] == "cleanup") {
        for (const auto* partition : partitions_of(words.at(1))) ever_differed.insert(partition);
    }
    CommandResult result;
    const auto run = [&] { result = deployment.run(words, patience, proxy); };
    if (words[0] == "roles" && words.at(1) == "copy" && !is_dry_run) {
        habits.copy_roles(*this, run);
    } else {
        run();
    }
    if (words[0] == "cleanup") cleaned_until = Clock::system().wall_micros();
    if (!is_dry_run) allow_scans();
    const auto* const verdict = result.succeeded() ? "accepted" : result.status ? "refused" : "interrupted";
    const auto said = result.errors.empty() ? result.output : result.errors;
    history.note(
        fmt::format("{}$ penumbra {}{}", proxy ? proxy->host.name() : "", fmt::join(words, " "),
                    result.succeeded() ? "" : fmt::format("    # {}: {}", verdict, abbreviated(one_line(said), 160))));
    if (!is_dry_run) history.count(fmt::format("command {}: {}", verb_of(words), verdict));
    if (result.status == 2) throw std::logic_error(fmt::format("wrong usage: {}: {}", fmt::join(words, " "), said));
    return result;
}

void World::set_distance(Side side, Nanos distance) {
    round_trip = distance;
    history.note(fmt::format("the {} is {} ms away", to_string(side), round_trip / Millis(1)));
    for (const auto& proxy : deployment.proxies()) {
        for (const auto host : site(side).hosts())
            network::set_delay(proxy.host, host, round_trip / 2, round_trip / 20);
    }
}

void World::change_links(Side side, void (*change)(Host, Host)) {
    for (const auto& proxy : deployment.proxies()) {
        for (const auto node : site(side).hosts()) change(proxy.host, node);
    }
}

void World::write_directly(Side side, Partition& partition, const Mutation& mutation) {
    std::this_thread::sleep_for(Micros(10));  // No two writes have the same timestamp.
    const auto text = partition.bind(mutation.text);
    site(side).execute(text);
    history.note(fmt::format("directly on the {}: {}", to_string(side), text), partition.name());
    if (const auto* const owner = owner_of(partition); owner && owner->is_shadowed()) {
        may_differ.insert(&partition);
        ever_differed.insert(&partition);
    }
    if (side != authority_of(partition)) return;
    partition.begin(mutation);
    partition.end(Outcome::applied);
}

void World::excuse(Partition& partition, std::string_view name) {
    only_copies.erase(&partition);
    may_differ.insert(&partition);
    ever_differed.insert(&partition);
    ever_excused.insert(&partition);
    partition.was_reset = false;
    if (std::exchange(partition.is_excused, true)) return;
    history.note(fmt::format("excused: {}", name), partition.name());
    history.count_excuse(name);
}

void World::excuse_gap(Partition& partition, std::string_view name) {
    if (partition.is_excused) return;
    const auto on_source = rows_on(Side::source, partition);
    const auto on_target = rows_on(Side::target, partition);
    const auto certain = partition.certain_rows();
    const auto possible = partition.possible_rows();
    OnlyCopy copy;
    for (int row = 0; row < kRows; ++row) {
        const auto copies = on_source.count(row) + on_target.count(row);
        if (certain.contains(row) && copies > 0) copy.rows.insert(row);
        if (!possible.contains(row) && copies == 1 && !retired) copy.deleted_rows.insert(row);
    }
    excuse(partition, name);
    only_copies[&partition] = std::move(copy);
}

bool World::is_right_on(Side side, const Partition& partition) {
    // A cluster that lacks a change of the schema may refuse the read.
    const auto stored = site(side).cluster().read(partition.select());
    return stored && !partition.mismatch(partition.select(), stored.value(), elapsed());
}

bool World::may_hide_times(const Partition& partition) const {
    using enum Feature;
    constexpr std::array kWithTimes{ttls, ttl_locks, ttl_elements, old_timestamps, future_timestamps, skewed_clocks};
    const auto is_on = [this](Feature feature) { return features.has(feature); };
    return partition.table().columns != Columns::counters &&
           (has_default_ttls || std::ranges::any_of(kWithTimes, is_on));
}

void World::explain_differences() {
    for (const auto* partition : application.tables.partitions()) {
        may_differ.insert(partition);
        ever_differed.insert(partition);
    }
}

void World::allow_scans() {
    scans_allowed_at = elapsed();
}

void World::apply_remedies() {
    for (const auto& remedy : std::exchange(remedies, {})) remedy();
    for (const auto& user : std::exchange(users_with_remedies, {})) habits.learn(*this, user);
}

void World::give_up(Side side) {
    only_copies.clear();
    for (auto* partition : application.tables.partitions()) {
        const auto* const owner = owner_of(*partition);
        if (authority_of(*partition) == side && !(owner && owner->is_shadowed()))
            excuse_gap(*partition, "only_authority_lost");
    }
}

bool World::keeps_dropped_column(const Partition& partition) {
    const auto on = [&](Side side) {
        return site(side).cluster().catalog().table(partition.table().keyspace, partition.table().name);
    };
    const auto source = on(Side::source), target = on(Side::target);
    return authority_of(partition) == Side::target && source && target &&
           target->columns.size() > source->columns.size();
}

std::set<int> World::rows_on(Side side, const Partition& partition) {
    std::set<int> ids;
    if (side == retired) return ids;
    const auto& table = partition.table();
    const auto stored = site(side).cluster().catalog().table(table.keyspace, table.name);
    if (!stored) return ids;
    // A cluster that lacks a RENAME has the rows under the key's former name.
    auto key = table.key_columns;
    key.front() = stored->columns.front().name;
    const auto select = fmt::format("SELECT * FROM {} WHERE {} = ?", table.full_name(), fmt::join(key, " = ? AND "));
    // A cluster that lacks another change of the schema may refuse the read.
    const auto result = site(side).cluster().read(partition.bind(select));
    if (!result) return ids;
    for (const auto& row : result.value().rows) {
        if (const auto id = int_of(result.value(), row, "id")) ids.insert(*id);
    }
    return ids;
}

}  // namespace penumbra::sim::rounds
