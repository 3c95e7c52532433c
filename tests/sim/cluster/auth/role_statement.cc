#include "sim/cluster/auth/role_statement.h"

#include <algorithm>
#include <utility>

#include "sim/store/ddl/tokens.h"
#include "sim/store/errors.h"

namespace penumbra::sim::auth {

namespace {

class RoleParser {
  public:
    RoleParser(std::string_view text, std::string_view keyspace, Release release)
        : tokens_(text, 0), keyspace_(keyspace), release_(release) {}

    Result<RoleStatement> parse() && {
        TRY(statement());
        TRY(tokens_.expect_end());
        return std::move(parsed_);
    }

  private:
    using Verb = RoleStatement::Verb;
    using Kind = Resource::Kind;
    using Token = cql::TokenKind;

    Status statement() {
        if (tokens_.accept("create")) return definition(Verb::create);
        if (tokens_.accept("alter")) return definition(Verb::alter);
        if (tokens_.accept("drop")) return definition(Verb::drop);
        if (tokens_.accept("grant")) return grant(Verb::grant, Verb::grant_role, "to");
        if (tokens_.accept("revoke")) return grant(Verb::revoke, Verb::revoke_role, "from");
        if (tokens_.accept("list")) return list();
        return unsupported("identities");
    }

    Status definition(Verb verb) {
        parsed_.verb = verb;
        const bool is_user = tokens_.accept("user");
        if (!is_user && !tokens_.accept("role")) return unsupported("identities");
        TRY(parsed_.is_guarded, verb == Verb::create ? tokens_.if_not_exists() : tokens_.if_exists());
        TRY(parsed_.role, is_user ? user_name() : role_name());
        if (verb == Verb::drop) return ok();
        if (is_user) return user_options();
        if (!tokens_.accept("with")) return ok();
        do {
            TRY(role_option());
        } while (tokens_.accept("and"));
        return ok();
    }

    Status user_options() {
        if (parsed_.verb == Verb::create) parsed_.can_login = true;
        if (tokens_.accept("with")) {
            auto& secret = tokens_.accept("hashed") ? parsed_.hash : parsed_.password;
            TRY(tokens_.expect("password"));
            TRY(secret, tokens_.constant(Token::string));
        }
        if (tokens_.at("superuser") || tokens_.at("nosuperuser")) {
            parsed_.is_superuser = tokens_.at("superuser");
            tokens_.accept(Token::word);
        }
        return ok();
    }

    Status role_option() {
        if (tokens_.at("options") || tokens_.at("access")) return unsupported("OPTIONS and ACCESS of a role");
        if (tokens_.accept("login")) return flag(parsed_.can_login);
        if (tokens_.accept("superuser")) return flag(parsed_.is_superuser);
        auto& secret = tokens_.accept("hashed") ? parsed_.hash : parsed_.password;
        TRY(tokens_.expect("password"));
        TRY(tokens_.expect(Token::eq));
        TRY(secret, tokens_.constant(Token::string));
        return ok();
    }

    Status flag(std::optional<bool>& value) {
        TRY(tokens_.expect(Token::eq));
        value = tokens_.accept("true");
        return *value ? ok() : tokens_.expect("false");
    }

    Status grant(Verb of_permissions, Verb of_role, std::string_view preposition) {
        if (tokens_.at("all") || next_permission()) {
            parsed_.verb = of_permissions;
            TRY(permissions());
            TRY(tokens_.expect("on"));
            TRY(parsed_.resource, resource());
            TRY(keep_applicable());
        } else {
            parsed_.verb = of_role;
            TRY(parsed_.parent, role_name());
        }
        TRY(tokens_.expect(preposition));
        TRY(parsed_.role, role_name());
        return ok();
    }

    Status list() {
        if (tokens_.accept("users")) {
            parsed_.verb = Verb::list_users;
            return ok();
        }
        parsed_.verb = tokens_.accept("roles") ? Verb::list_roles : Verb::list_permissions;
        if (parsed_.verb == Verb::list_permissions) {
            TRY(permissions());
            if (tokens_.accept("on")) {
                TRY(parsed_.resource, resource());
            }
        }
        if (tokens_.accept("of")) {
            TRY(parsed_.role, role_name());
        }
        parsed_.is_recursive = !tokens_.accept("norecursive");
        return ok();
    }

    std::size_t permission_count() const {
        return release_ == Release::v4_1 ? static_cast<std::size_t>(Permission::unmask) : kPermissionWords.size();
    }

    std::optional<Permission> next_permission() const {
        for (std::size_t i = 0; i < permission_count(); ++i) {
            if (tokens_.at(kPermissionWords.at(i))) return static_cast<Permission>(i);
        }
        return std::nullopt;
    }

    Status permissions() {
        if (tokens_.accept("all")) {
            tokens_.accept("permissions");
            for (std::size_t i = 0; i < permission_count(); ++i) parsed_.permissions.insert(static_cast<Permission>(i));
            return ok();
        }
        do {
            const auto permission = next_permission();
            if (!permission) return refuse(cql::ErrorCode::syntax_error, "a permission is expected");
            parsed_.permissions.insert(*permission);
            tokens_.accept(Token::word);
            tokens_.accept("permission");
        } while (tokens_.accept(Token::comma));
        return ok();
    }

    Status keep_applicable() {
        const auto applicable = parsed_.resource->applicable(release_);
        std::erase_if(parsed_.permissions, [&](Permission one) { return !applicable.contains(one); });
        if (!parsed_.permissions.empty()) return ok();
        return refuse(cql::ErrorCode::syntax_error, "{} does not support any of the requested permissions",
                      parsed_.resource->listed());
    }

    Result<Resource> resource() {
        if (tokens_.accept("all")) return collection();
        if (tokens_.at("keyspace")) return keyspace(Kind::keyspace);
        if (tokens_.at("function") || tokens_.at("mbean") || tokens_.at("mbeans"))
            return unsupported("permissions on single functions and MBeans");
        if (tokens_.accept("role")) {
            TRY(const auto name, role_name());
            return Resource::role(name);
        }
        if (!tokens_.accept("table")) tokens_.accept("columnfamily");
        TRY(const auto first, tokens_.name());
        if (tokens_.accept(Token::dot)) {
            TRY(const auto second, tokens_.name());
            return Resource::table(first, second);
        }
        if (keyspace_.empty()) return invalid("No keyspace has been specified");
        return Resource::table(keyspace_, first);
    }

    /// What follows ALL.
    Result<Resource> collection() {
        if (tokens_.accept("keyspaces")) return Resource{Kind::all_keyspaces};
        if (tokens_.accept("roles")) return Resource{Kind::all_roles};
        if (tokens_.accept("mbeans")) return Resource{Kind::all_mbeans};
        if (tokens_.accept("functions"))
            return tokens_.accept("in") ? keyspace(Kind::keyspace_functions) : Resource{Kind::all_functions};
        TRY(tokens_.expect("tables"));
        TRY(tokens_.expect("in"));
        return keyspace(Kind::all_tables);
    }

    Result<Resource> keyspace(Kind kind) {
        TRY(tokens_.expect("keyspace"));
        TRY(auto name, tokens_.name());
        return Resource{kind, std::move(name)};
    }

    Result<std::string> role_name() {
        TRY(auto name, tokens_.at(Token::string) ? tokens_.constant(Token::string) : tokens_.name());
        if (name.empty()) return invalid("Role name can't be an empty string");
        return name;
    }

    Result<std::string> user_name() {
        if (!tokens_.at(Token::quoted)) return role_name();
        return refuse(cql::ErrorCode::syntax_error, "Quoted strings are not supported for user names");
    }

    Tokens tokens_;
    std::string_view keyspace_;
    Release release_;
    RoleStatement parsed_;
};

}  // namespace

Result<RoleStatement> parse_role_statement(std::string_view text, std::string_view keyspace, Release release) {
    return RoleParser(text, keyspace, release).parse();
}

}  // namespace penumbra::sim::auth
