// auth: manages users, roles and tokens.
#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "apps/cli/commands/auth_output.h"
#include "apps/cli/commands/command_call.h"
#include "clients/cpp/auth_api.h"
#include "kvstore/auth/token.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

// One subcommand being run. `name` is its argument, if it has one.
struct AuthCall {
  AuthApi& api;
  const Invocation& invocation;
  Printer& print;
  std::string action, name;
  absl::Duration timeout;
};

// Makes a change by calling `change`, which prints its result. `subject` is user, role or token.
template <typename Change>
ExitCode ChangeAuth(const AuthCall& call, const char* subject, Change change) {
  // This also replaces a connection that has broken since the last command, which would leave the outcome unknown.
  const auto identity = call.api.WhoAmI(call.timeout);
  if (!identity.ok()) return call.print.Failed(identity.status(), Effect::kReads);
  const absl::Status status = change();
  if (status.ok()) {
    if (identity->tls_mode() != "required") {
      call.print.Note("note: roles are not enforced yet, because the node does not require TLS");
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

void PrintRemoved(const AuthCall& call, const char* json_name, const std::string& name, const std::string& text) {
  if (call.print.format() != Format::kJson) return call.print.Ok(text);
  call.print.Line(JsonObject().Text(json_name, name).Bool("removed", true).ToString());
}

ExitCode AuthWhoAmI(const AuthCall& call) {
  const auto identity = call.api.WhoAmI(call.timeout);
  if (!identity.ok()) return call.print.Failed(identity.status(), Effect::kReads);
  PrintIdentity(call.print, *identity);
  return ExitCode::kDone;
}

ExitCode AuthListRoles(const AuthCall& call) {
  const auto roles = call.api.ListRoles(call.timeout);
  if (!roles.ok()) return call.print.Failed(roles.status(), Effect::kReads);
  PrintRoles(call.print, *roles);
  return ExitCode::kDone;
}

// An unset shell variable or a habit from other systems makes a prefix match more or less than was meant.
void NoteSurprisingPrefixes(const AuthCall& call) {
  for (const char* flag : {"--read", "--write", "--call", "--publish", "--subscribe", "--pool", "--host"}) {
    for (const std::string& prefix : call.invocation.ValuesOf(flag)) {
      if (prefix.empty()) call.print.Note(absl::StrCat("note: the empty prefix of ", flag, " matches everything"));
      if (!prefix.ends_with('*') && !prefix.ends_with('#')) continue;
      call.print.Note(absl::StrCat("note: the ", prefix.substr(prefix.size() - 1), " in ",
                                   Quoted(prefix, kMaxShownValueBytes), " is not a wildcard"));
    }
  }
}

ExitCode AuthUpdateRole(const AuthCall& call) {
  auth::v1::UpdateRoleRequest request;
  request.set_name(call.name);
  request.set_create(call.action == "add");
  auth::v1::Permissions& permissions = call.action == "revoke" ? *request.mutable_revoke() : *request.mutable_grant();
  for (const std::string& prefix : call.invocation.ValuesOf("--read")) permissions.add_read(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--write")) permissions.add_write(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--call")) permissions.add_call(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--publish")) permissions.add_publish(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--subscribe")) permissions.add_subscribe(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--pool")) permissions.add_pool(prefix);
  for (const std::string& prefix : call.invocation.ValuesOf("--host")) permissions.add_host(prefix);
  permissions.set_monitor(call.invocation.Has("--monitor"));
  permissions.set_admin(call.invocation.Has("--admin"));
  return ChangeAuth(call, "role", [&] {
    const auto role = call.api.UpdateRole(request, call.timeout);
    if (role.ok()) PrintChangedRole(call.print, *role);
    if (role.ok() && request.has_grant()) NoteSurprisingPrefixes(call);
    return role.status();
  });
}

ExitCode AuthRemoveRole(const AuthCall& call) {
  return ChangeAuth(call, "role", [&] {
    absl::Status status = call.api.DeleteRole(call.name, call.timeout);
    if (status.ok()) PrintRemoved(call, "name", call.name, "removed role " + Escaped(call.name));
    return status;
  });
}

ExitCode AuthListUsers(const AuthCall& call) {
  const auto users = call.api.ListUsers(call.timeout);
  if (!users.ok()) return call.print.Failed(users.status(), Effect::kReads);
  PrintUsers(call.print, *users);
  return ExitCode::kDone;
}

ExitCode AuthUpdateUser(const AuthCall& call) {
  auth::v1::UpdateUserRequest request;
  request.set_name(call.name);
  request.set_create(call.action == "add");
  auto& roles = call.action == "revoke" ? *request.mutable_revoke_roles() : *request.mutable_grant_roles();
  for (const std::string& list : call.invocation.ValuesOf("--role")) {
    for (const absl::string_view role : absl::StrSplit(list, ',')) roles.Add(std::string(role));
  }
  return ChangeAuth(call, "user", [&] {
    const auto user = call.api.UpdateUser(request, call.timeout);
    if (user.ok()) PrintChangedUser(call.print, *user);
    return user.status();
  });
}

ExitCode AuthRemoveUser(const AuthCall& call) {
  return ChangeAuth(call, "user", [&] {
    absl::Status status = call.api.DeleteUser(call.name, call.timeout);
    if (status.ok()) PrintRemoved(call, "name", call.name, "removed user " + Escaped(call.name) + " and its tokens");
    return status;
  });
}

ExitCode AuthListTokens(const AuthCall& call) {
  const auto all = call.api.ListUsers(call.timeout);
  if (!all.ok()) return call.print.Failed(all.status(), Effect::kReads);
  std::vector<auth::v1::User> users(all->users().begin(), all->users().end());
  if (!call.name.empty()) std::erase_if(users, [&](const auth::v1::User& user) { return user.name() != call.name; });
  if (users.empty()) return call.print.Error("there is no such user; see `troupe auth user list`", ExitCode::kRefused);
  PrintTokens(call.print, users);
  return ExitCode::kDone;
}

ExitCode AuthCreateToken(const AuthCall& call) {
  auth::v1::CreateTokenRequest request;
  request.set_user(call.name);
  if (call.invocation.Has("--ttl")) {
    const absl::StatusOr<absl::Duration> ttl = ParseTtl(call.invocation.ValuesOf("--ttl").back());
    if (!ttl.ok()) return call.print.Error(absl::StrCat("--ttl: ", ttl.status().message()), ExitCode::kUsage);
    absl::Duration fraction;
    request.mutable_ttl()->set_seconds(absl::IDivDuration(*ttl, absl::Seconds(1), &fraction));
    request.mutable_ttl()->set_nanos(static_cast<int32_t>(absl::ToInt64Nanoseconds(fraction)));
  }
  return ChangeAuth(call, "token", [&] {
    const auto created = call.api.CreateToken(request, call.timeout);
    if (created.ok()) PrintNewToken(call.print, call.name, *created);
    return created.status();
  });
}

ExitCode AuthRevokeToken(const AuthCall& call) {
  // Whoever has found a leaked token will paste all of it. Only its ID is sent.
  const std::string id(TokenIdOf(call.name).value_or(call.name));
  if (!IsTokenId(id)) {
    return call.print.Error("a token's ID has 16 hexadecimal digits; see `troupe auth token list`", ExitCode::kUsage);
  }
  return ChangeAuth(call, "token", [&] {
    absl::Status status = call.api.RevokeToken(id, call.timeout);
    if (status.ok()) PrintRemoved(call, "id", id, "revoked token " + Escaped(id));
    return status;
  });
}

struct AuthSubcommand {
  std::string subject, action;
  ExitCode (*run)(const AuthCall&);
  std::string argument = {};  // empty if it takes none, and in brackets if it is optional
  std::vector<std::string> flags = {};
  bool needs_flag = false;
};

std::vector<AuthSubcommand> AuthSubcommands() {
  const std::vector<std::string> permissions = {"--read", "--write", "--call",    "--publish", "--subscribe",
                                                "--pool", "--host",  "--monitor", "--admin"};
  return {{"whoami", "", AuthWhoAmI},
          {"role", "list", AuthListRoles},
          {"role", "add", AuthUpdateRole, "NAME", permissions},
          {"role", "grant", AuthUpdateRole, "NAME", permissions, /*needs_flag=*/true},
          {"role", "revoke", AuthUpdateRole, "NAME", permissions, /*needs_flag=*/true},
          {"role", "remove", AuthRemoveRole, "NAME"},
          {"user", "list", AuthListUsers},
          {"user", "add", AuthUpdateUser, "NAME", {"--role"}},
          {"user", "grant", AuthUpdateUser, "NAME", {"--role"}, /*needs_flag=*/true},
          {"user", "revoke", AuthUpdateUser, "NAME", {"--role"}, /*needs_flag=*/true},
          {"user", "remove", AuthRemoveUser, "NAME"},
          {"token", "list", AuthListTokens, "[USER]"},
          {"token", "create", AuthCreateToken, "USER", {"--ttl"}},
          {"token", "revoke", AuthRevokeToken, "ID"}};
}

// Says what is wrong with the argument or the flags; nothing if they suit the subcommand.
std::optional<std::string> AuthUsageError(const AuthSubcommand& subcommand, const Invocation& invocation) {
  const size_t words = subcommand.action.empty() ? 1 : 2;
  const bool has_argument = invocation.arguments.size() > words;
  if (has_argument && subcommand.argument.empty()) return "takes no argument";
  if (!has_argument && !subcommand.argument.empty() && !subcommand.argument.starts_with('[')) {
    return "needs " + subcommand.argument;
  }
  if (has_argument && subcommand.argument != "ID" && TokenIdOf(invocation.arguments[words].text).has_value()) {
    return "takes a name, not a token";
  }
  for (const auto& [flag, value] : invocation.flags) {
    if (std::ranges::find(subcommand.flags, flag) == subcommand.flags.end()) return "does not take " + flag;
  }
  if (subcommand.needs_flag && invocation.flags.empty()) return "needs " + absl::StrJoin(subcommand.flags, " or ");
  return std::nullopt;
}

}  // namespace

ExitCode RunAuth(CommandCall call) {
  CHECK(call.auth != nullptr) << "this session has no AuthApi";
  const std::vector<Word>& arguments = call.invocation.arguments;
  const auto word = [&](size_t index) { return index < arguments.size() ? arguments[index].text : ""; };
  const auto usage_error = [&](const std::string& text) {
    return call.print.Error(text + "; see `troupe help auth`", ExitCode::kUsage);
  };
  std::vector<std::string> actions;
  for (const AuthSubcommand& subcommand : AuthSubcommands()) {
    if (subcommand.subject != word(0)) continue;
    actions.push_back(subcommand.action);
    if (!subcommand.action.empty() && subcommand.action != word(1)) continue;
    if (const std::optional<std::string> error = AuthUsageError(subcommand, call.invocation)) {
      return usage_error(absl::StrCat("auth ", subcommand.subject, subcommand.action.empty() ? "" : " ",
                                      subcommand.action, " ", *error));
    }
    return subcommand.run(
        {*call.auth, call.invocation, call.print, word(1), word(2), call.invocation.settings.timeout});
  }
  // The wrong word is not shown, since it may be a token.
  if (actions.empty()) return usage_error("auth needs one of whoami, role, user, token");
  return usage_error(absl::StrCat("auth ", word(0), " needs one of ", absl::StrJoin(actions, ", ")));
}

}  // namespace troupe
