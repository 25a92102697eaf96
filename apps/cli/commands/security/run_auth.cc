// auth: manages users, roles and tokens.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/security/auth_output.h"
#include "clients/cpp/auth_api.h"
#include "kvstore/auth/policy.h"
#include "kvstore/auth/token.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr const char* kGrantFlags[] = {"--read",      "--write", "--call", "--inspect", "--publish",
                                       "--subscribe", "--pool",  "--host", "--manage"};

// The subcommand's argument; empty if it has none.
std::string AuthName(const Invocation& invocation) {
  return invocation.arguments.empty() ? "" : invocation.arguments[0].text;
}

// Makes a change by calling `change`, which prints its result. `subject` is user, role or token.
template <typename Change>
ExitCode ChangeAuth(CommandCall call, const char* subject, Change change) {
  // This also replaces a connection that has broken since the last command, which would leave the outcome unknown.
  const auto identity = call.auth->WhoAmI(call.invocation.settings.timeout);
  if (!identity.ok()) return call.print.Failed(identity.status(), Effect::kReads);
  const absl::Status status = change();
  if (status.ok()) {
    if (identity->tls_mode() != "required") {
      call.print.Note("note: roles are not enforced yet on the node's own ports, because it does not require TLS");
    }
    return ExitCode::kDone;
  }
  // Effect::kWrites would advise reading a key.
  const ExitCode code = call.print.Failed(status, Effect::kReads);
  if (OutcomeUnknown(status)) {
    call.print.Note(absl::StrCat("  the change may still take effect; check with `troupe auth ", subject, " list`"));
  }
  return code;
}

void PrintRemoved(CommandCall call, const char* json_name, const std::string& name, const std::string& text) {
  if (call.print.format() != Format::kJson) return call.print.Ok(text);
  call.print.Line(JsonObject().Text(json_name, name).Bool("removed", true).ToString());
}

ExitCode AuthWhoAmI(CommandCall call) {
  const auto identity = call.auth->WhoAmI(call.invocation.settings.timeout);
  if (!identity.ok()) return call.print.Failed(identity.status(), Effect::kReads);
  PrintIdentity(call.print, *identity);
  return ExitCode::kDone;
}

ExitCode AuthListRoles(CommandCall call) {
  const auto roles = call.auth->ListRoles(call.invocation.settings.timeout);
  if (!roles.ok()) return call.print.Failed(roles.status(), Effect::kReads);
  PrintRoles(call.print, *roles);
  return ExitCode::kDone;
}

// A habit from other systems makes a grant cover less than was meant.
void NoteFalseWildcards(CommandCall call) {
  for (const char* flag : kGrantFlags) {
    for (const std::string& grant : call.invocation.ValuesOf(flag)) {
      if (!grant.ends_with('#') && PrefixOfGrant(grant).find('*') == std::string_view::npos) continue;
      call.print.Note(absl::StrCat("note: only a final * is a wildcard, so ", Quoted(grant, kMaxShownValueBytes),
                                   " is no pattern"));
    }
  }
}

bool HasKeyPrefixes(const auth::v1::Permissions& permissions) {
  return !permissions.read().empty() || !permissions.write().empty();
}

// In etcd, such a role would confine the user.
void NoteUnlimitedKeyspace(CommandCall call, const auth::v1::User& user, const auth::v1::Role& role) {
  const bool has_role = std::find(user.roles().begin(), user.roles().end(), role.name()) != user.roles().end();
  if (!has_role || !user.has_keyspace() || user.etcd().limited() || !HasKeyPrefixes(role.permissions())) return;
  call.print.Note(absl::StrCat("note: the prefixes of role ", Escaped(role.name()),
                               " apply to native keys, and do not limit ", Escaped(user.name()), " in keyspace ",
                               Escaped(user.keyspace().name()),
                               "; for roles on ranges, create the user with `etcdctl user add`"));
}

// These two follow a change that has succeeded, so they ignore errors.
void NoteUnlimitedKeyspaces(CommandCall call, const auth::v1::Role& role) {
  const auto users = call.auth->ListUsers(call.invocation.settings.timeout);
  if (!users.ok()) return;
  for (const auth::v1::User& user : users->users()) NoteUnlimitedKeyspace(call, user, role);
}

void NoteUnlimitedKeyspaces(CommandCall call, const auth::v1::User& user) {
  if (!user.has_keyspace() || user.roles().empty()) return;
  const auto roles = call.auth->ListRoles(call.invocation.settings.timeout);
  if (!roles.ok()) return;
  for (const auth::v1::Role& role : roles->roles()) NoteUnlimitedKeyspace(call, user, role);
}

// The first flag that a node of release 0.7 would misread, or nothing. Such a node takes every grant as a literal
// prefix, and ignores --inspect. It refuses to revoke what the role lacks, so the other revocations are safe.
std::optional<std::string> FlagNeedingExactGrants(const Invocation& invocation, bool revokes) {
  for (const char* flag : kGrantFlags) {
    for (const std::string& grant : invocation.ValuesOf(flag)) {
      if (std::string_view(flag) == "--inspect" || (!revokes && (IsGrantOfName(grant) || grant.ends_with('*'))))
        return absl::StrCat(flag, "=", Escaped(grant));
    }
  }
  return std::nullopt;
}

// Any node of the cluster may get the request, after a failover or through a load balancer.
absl::Status CheckNodesUnderstand(CommandCall call, const std::string& flag) {
  const auto upgrade = call.placement.GetUpgrade(call.invocation.settings.timeout);
  // Such a user may not change roles either, and that refusal names the permission that it lacks.
  if (absl::IsPermissionDenied(upgrade.status())) return absl::OkStatus();
  if (!upgrade.ok()) return upgrade.status();
  const auto is_old = [](const cluster::v1::Upgrade::Node& node) {
    return node.supported_version() != 0 && node.supported_version() < kExactGrantsVersion;
  };
  if (upgrade->newest_version() >= kExactGrantsVersion && std::ranges::none_of(upgrade->nodes(), is_old))
    return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("a node of release 0.7 would misread ", flag,
                   "; upgrade every node first, or grant a prefix that ends in a separator, or use the CLI of 0.7"));
}

ExitCode AuthUpdateRole(CommandCall call) {
  auth::v1::UpdateRoleRequest request;
  request.set_name(AuthName(call.invocation));
  const std::string_view action = call.invocation.subcommand->name;
  request.set_create(action.ends_with("add"));
  auth::v1::Permissions& permissions =
      action.ends_with("revoke") ? *request.mutable_revoke() : *request.mutable_grant();
  for (const std::string& prefix : call.invocation.ValuesOf("--read")) permissions.add_read(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--write")) permissions.add_write(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--call")) permissions.add_call(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--inspect")) permissions.add_inspect(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--publish")) permissions.add_publish(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--subscribe")) permissions.add_subscribe(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--pool")) permissions.add_pool(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--host")) permissions.add_host(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--manage")) permissions.add_manage(prefix);
  permissions.set_monitor(call.invocation.Has("--monitor"));
  permissions.set_admin(call.invocation.Has("--admin"));
  if (const std::optional<std::string> flag = FlagNeedingExactGrants(call.invocation, request.has_revoke())) {
    const absl::Status understood = CheckNodesUnderstand(call, *flag);
    if (!understood.ok()) return call.print.Failed(understood, Effect::kReads);
  }
  return ChangeAuth(call, "role", [&] {
    const auto role = call.auth->UpdateRole(request, call.invocation.settings.timeout);
    if (role.ok()) PrintChangedRole(call.print, *role);
    if (role.ok() && request.has_grant()) NoteFalseWildcards(call);
    if (role.ok() && !request.create() && HasKeyPrefixes(request.grant())) NoteUnlimitedKeyspaces(call, *role);
    return role.status();
  });
}

ExitCode AuthRemoveRole(CommandCall call) {
  const std::string name = AuthName(call.invocation);
  return ChangeAuth(call, "role", [&] {
    absl::Status status = call.auth->DeleteRole(name, call.invocation.settings.timeout);
    if (status.ok()) PrintRemoved(call, "name", name, "removed role " + Escaped(name));
    return status;
  });
}

ExitCode AuthListUsers(CommandCall call) {
  const auto users = call.auth->ListUsers(call.invocation.settings.timeout);
  if (!users.ok()) return call.print.Failed(users.status(), Effect::kReads);
  PrintUsers(call.print, *users);
  return ExitCode::kDone;
}

ExitCode AuthUpdateUser(CommandCall call) {
  auth::v1::UpdateUserRequest request;
  request.set_name(AuthName(call.invocation));
  const std::string_view action = call.invocation.subcommand->name;
  request.set_create(action.ends_with("add"));
  auto& roles = action.ends_with("revoke") ? *request.mutable_revoke_roles() : *request.mutable_grant_roles();
  for (const std::string& list : call.invocation.ValuesOf("--role")) {
    for (const absl::string_view role : absl::StrSplit(list, ',')) roles.Add(std::string(role));
  }
  for (const std::string& value : call.invocation.ValuesOf("--keyspace")) {
    auto& keyspace =
        action.ends_with("revoke") ? *request.mutable_revoke_keyspace() : *request.mutable_grant_keyspace();
    keyspace.set_name(std::string(absl::StripSuffix(value, ":read")));
    keyspace.set_read_only(keyspace.name() != value);
  }
  return ChangeAuth(call, "user", [&] {
    const auto user = call.auth->UpdateUser(request, call.invocation.settings.timeout);
    if (user.ok()) PrintChangedUser(call.print, *user);
    if (user.ok() && !action.ends_with("revoke")) NoteUnlimitedKeyspaces(call, *user);
    return user.status();
  });
}

ExitCode AuthRemoveUser(CommandCall call) {
  const std::string name = AuthName(call.invocation);
  return ChangeAuth(call, "user", [&] {
    absl::Status status = call.auth->DeleteUser(name, call.invocation.settings.timeout);
    if (status.ok()) PrintRemoved(call, "name", name, "removed user " + Escaped(name) + " and its tokens");
    return status;
  });
}

ExitCode AuthListTokens(CommandCall call) {
  const std::string name = AuthName(call.invocation);
  const auto all = call.auth->ListUsers(call.invocation.settings.timeout);
  if (!all.ok()) return call.print.Failed(all.status(), Effect::kReads);
  std::vector<auth::v1::User> users(all->users().begin(), all->users().end());
  if (!name.empty()) std::erase_if(users, [&](const auth::v1::User& user) { return user.name() != name; });
  if (users.empty()) return call.print.Error("there is no such user; see `troupe auth user list`", ExitCode::kRefused);
  PrintTokens(call.print, users);
  return ExitCode::kDone;
}

ExitCode AuthCreateToken(CommandCall call) {
  const std::string name = AuthName(call.invocation);
  auth::v1::CreateTokenRequest request;
  request.set_user(name);
  if (call.invocation.Has("--ttl")) {
    const absl::StatusOr<absl::Duration> ttl = ParseTtl(call.invocation.ValuesOf("--ttl").back());
    if (!ttl.ok()) return call.print.Error(absl::StrCat("--ttl: ", ttl.status().message()), ExitCode::kUsage);
    absl::Duration fraction;
    request.mutable_ttl()->set_seconds(absl::IDivDuration(*ttl, absl::Seconds(1), &fraction));
    request.mutable_ttl()->set_nanos(static_cast<int32_t>(absl::ToInt64Nanoseconds(fraction)));
  }
  return ChangeAuth(call, "token", [&] {
    const auto created = call.auth->CreateToken(request, call.invocation.settings.timeout);
    if (created.ok()) PrintNewToken(call.print, name, *created);
    return created.status();
  });
}

ExitCode AuthRevokeToken(CommandCall call) {
  const std::string name = AuthName(call.invocation);
  // Whoever has found a leaked token will paste all of it. Only its ID is sent.
  const std::string id(TokenIdOf(name).value_or(name));
  if (!IsTokenId(id)) {
    return call.print.Error("a token's ID has 16 hexadecimal digits; see `troupe auth token list`", ExitCode::kUsage);
  }
  return ChangeAuth(call, "token", [&] {
    absl::Status status = call.auth->RevokeToken(id, call.invocation.settings.timeout);
    if (status.ok()) PrintRemoved(call, "id", id, "revoked token " + Escaped(id));
    return status;
  });
}

std::string RemoveRoleConsequence(CommandCall call) {
  return absl::StrCat("This permanently deletes the role ", Escaped(AuthName(call.invocation)),
                      " with its permissions.");
}

std::string RemoveUserConsequence(CommandCall call) {
  return absl::StrCat("This permanently deletes the user ", Escaped(AuthName(call.invocation)),
                      ", and revokes all its tokens.");
}

std::string RevokeTokenConsequence(CommandCall call) {
  const std::string name = AuthName(call.invocation);
  // The argument may be the whole token, whose secret must not be printed.
  const std::string id(TokenIdOf(name).value_or(name));
  if (!IsTokenId(id)) return "";
  return absl::StrCat("This permanently revokes the token ", id, ". Clients that use it lose their access.");
}

absl::Status CheckAuthInvocation(Invocation& invocation) {
  const Subcommand& subcommand = *invocation.subcommand;
  if (subcommand.run == AuthRevokeToken) return absl::OkStatus();
  if (TokenIdOf(AuthName(invocation)).has_value()) return absl::InvalidArgumentError("takes a name, not a token");
  if (invocation.ValuesOf("--keyspace").size() > 1) return absl::InvalidArgumentError("takes only one --keyspace");
  for (const char* flag : kGrantFlags) {
    // An empty grant usually comes from a variable that is not set.
    if (std::ranges::none_of(invocation.ValuesOf(flag), [](const std::string& grant) { return grant.empty(); }))
      continue;
    return absl::InvalidArgumentError(absl::StrCat("got an empty ", flag, "; for everything, write ", flag, "='*'"));
  }
  const bool needs_flag = subcommand.name.ends_with("grant") || subcommand.name.ends_with("revoke");
  if (!needs_flag || !invocation.flags.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError("needs " + absl::StrJoin(subcommand.flags, " or ", absl::StreamFormatter()));
}

}  // namespace

Command DefineAuth() {
  const std::vector<std::string_view> permissions = {"--read",    "--write",     "--call", "--inspect",
                                                     "--publish", "--subscribe", "--pool", "--host",
                                                     "--manage",  "--monitor",   "--admin"};
  const std::vector<Subcommand> subcommands = {
      {"whoami", AuthWhoAmI, "show the caller and its permissions"},
      {"role list", AuthListRoles, "list the roles"},
      {"role add", AuthUpdateRole, "create a role", {{"NAME"}}, permissions},
      {"role grant", AuthUpdateRole, "add permissions to a role", {{"NAME"}}, permissions},
      {"role revoke", AuthUpdateRole, "take permissions from a role", {{"NAME"}}, permissions},
      {.name = "role remove",
       .run = AuthRemoveRole,
       .summary = "delete a role",
       .arguments = {{"NAME"}},
       .consequence = RemoveRoleConsequence},
      {"user list", AuthListUsers, "list the users"},
      {"user add", AuthUpdateUser, "create a user", {{"NAME"}}, {"--role", "--keyspace"}},
      {"user grant", AuthUpdateUser, "give roles or a keyspace to a user", {{"NAME"}}, {"--role", "--keyspace"}},
      {"user revoke", AuthUpdateUser, "take roles or the keyspace from a user", {{"NAME"}}, {"--role", "--keyspace"}},
      {.name = "user remove",
       .run = AuthRemoveUser,
       .summary = "delete a user, and revoke its tokens",
       .arguments = {{"NAME"}},
       .consequence = RemoveUserConsequence},
      {"token list", AuthListTokens, "list all tokens, or those of a user", {{.name = "USER", .optional = true}}},
      {"token create", AuthCreateToken, "print a new token; it is shown only once", {{"USER"}}, {"--ttl"}},
      {.name = "token revoke",
       .run = AuthRevokeToken,
       .summary = "delete a token",
       .arguments = {{"ID"}},
       .consequence = RevokeTokenConsequence},
  };
  return {.name = "auth",
          .check = CheckAuthInvocation,
          .usage = "SUBCOMMAND [--FLAG...]",
          .flags = {{"--read", "PREFIX", "role: read and list the keys with this prefix", Argument::Kind::kValue},
                    {"--write", "PREFIX", "role: set and delete the keys with this prefix", Argument::Kind::kValue},
                    {"--call", "PREFIX", "role: call the actors whose names have this prefix"},
                    {"--inspect", "PREFIX", "role: read the states, events and errors of the actors with this prefix"},
                    {"--publish", "PREFIX", "role: publish to the topics with this prefix"},
                    {"--subscribe", "PREFIX", "role: subscribe to and consume the topics with this prefix"},
                    {"--pool", "PREFIX", "role: use the worker pools and state pools with this prefix"},
                    {"--host", "PREFIX", "role: host the actor types with this prefix"},
                    {"--manage", "PREFIX", "role: delete the actors with this prefix, and replay their dead letters"},
                    {"--monitor", "", "role: read the status, members, shards, events and metrics"},
                    {"--admin", "", "role: do everything"},
                    {"--role", "ROLE", "user: a role to grant or revoke"},
                    {"--keyspace", "NAME", "user: its keyspace in etcd's API; NAME:read allows only reads"},
                    {"--ttl", "TIME", "token: expire after this time, such as 24h or 30d (default: never)"}},
          .subcommands = subcommands,
          .summary_column = 24,
          .summary = "manage users, roles and tokens, which apply only with TLS",
          .details =
              "A role holds permissions, and a user has roles. A client proves that it is a user with a\n"
              "certificate (see help certs) or a token. Users and roles can be prepared at any time, but they\n"
              "are enforced only when the nodes require TLS.\n\n"
              "Users and roles that were made with etcdctl are listed too, and can be removed here. Such a role\n"
              "is named KEYSPACE/NAME.\n\n"
              "Most flags may be repeated. A PREFIX that ends in a letter or a digit covers that name, and what\n"
              "follows it after a separator: / or : in keys and actors, and . in topics and pools. So account:42\n"
              "does not cover account:420. A final * asks for a plain prefix, and '*' covers everything.",
          .examples =
              "auth whoami\n"
              "auth role list\n"
              "auth role add app --read=app/ --write=app/ --call=calculator\n"
              "auth role grant app --publish=orders.\n"
              "auth role revoke app --write=app/\n"
              "auth role remove app\n"
              "auth user list\n"
              "auth user add alice --role=app\n"
              "auth user grant alice --keyspace=blue:read\n"
              "auth user revoke alice --role=app\n"
              "auth user remove alice\n"
              "auth token list alice\n"
              "auth token create alice --ttl=30d\n"
              "auth token revoke 3f2a9c0d5e7b1846"};
}

}  // namespace troupe
