#include "apps/cli/commands/security/auth_output.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "apps/cli/commands/placement_output.h"
#include "support/text.h"

namespace troupe {
namespace {

using ProtoStrings = google::protobuf::RepeatedPtrField<std::string>;

// As the flags that would grant them.
std::string PermissionFlags(const auth::v1::Permissions& permissions) {
  std::vector<std::string> flags;
  if (permissions.admin()) flags.emplace_back("--admin");
  if (permissions.monitor()) flags.emplace_back("--monitor");
  for (const std::string& prefix : permissions.read()) flags.push_back("--read=" + AsWord(prefix));
  for (const std::string& prefix : permissions.write()) flags.push_back("--write=" + AsWord(prefix));
  for (const std::string& prefix : permissions.call()) flags.push_back("--call=" + AsWord(prefix));
  for (const std::string& prefix : permissions.inspect()) flags.push_back("--inspect=" + AsWord(prefix));
  for (const std::string& prefix : permissions.publish()) flags.push_back("--publish=" + AsWord(prefix));
  for (const std::string& prefix : permissions.subscribe()) flags.push_back("--subscribe=" + AsWord(prefix));
  for (const std::string& prefix : permissions.pool()) flags.push_back("--pool=" + AsWord(prefix));
  for (const std::string& prefix : permissions.host()) flags.push_back("--host=" + AsWord(prefix));
  for (const std::string& prefix : permissions.manage()) flags.push_back("--manage=" + AsWord(prefix));
  return absl::StrJoin(flags, " ");
}

// As the arguments of `etcdctl role grant-permission` that would grant them.
std::string EtcdPermissionsText(const auth::v1::Role& role) {
  return absl::StrJoin(role.etcd_permissions(), ", ", [](std::string* out, const auth::v1::EtcdPermission& permission) {
    absl::StrAppend(out, permission.read() ? "read" : "", permission.write() ? "write" : "", " ",
                    AsWord(permission.key()));
    if (permission.range_end() == std::string(1, '\0')) {
      absl::StrAppend(out, " --from-key");
    } else if (!permission.range_end().empty()) {
      absl::StrAppend(out, " ", AsWord(permission.range_end()));
    }
  });
}

// The roles of etcd's API appear as KEYSPACE/NAME, as in the list of roles.
std::string RoleNames(const auth::v1::User& user) {
  std::vector<std::string> names(user.roles().begin(), user.roles().end());
  for (const std::string& role : user.etcd().roles()) names.push_back(absl::StrCat(user.keyspace().name(), "/", role));
  return Escaped(absl::StrJoin(names, ","));
}

// Null if the user has nothing of etcd's Auth service to remark on.
const char* EtcdAccountRemark(const auth::v1::EtcdAccount& account) {
  if (!account.limited()) return account.has_password() ? "(has an etcd password)" : nullptr;
  return account.has_password() ? "(etcd user with a password)" : "(etcd user)";
}

// As the value of --keyspace.
std::string KeyspaceAccessText(const auth::v1::KeyspaceAccess& keyspace) {
  return Escaped(keyspace.name()) + (keyspace.read_only() ? ":read" : "");
}

std::string KeyspaceAccessJson(const auth::v1::KeyspaceAccess& keyspace) {
  return JsonObject().Text("name", keyspace.name()).Bool("read_only", keyspace.read_only()).ToString();
}

std::string TextOrNone(const std::string& text) { return text.empty() ? "none" : text; }

std::string TimestampText(const google::protobuf::Timestamp& time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixSeconds(time.seconds()), absl::UTCTimeZone());
}

std::string TokenExpiryText(const auth::v1::Token& token) {
  return token.has_expire_time() ? TimestampText(token.expire_time()) : "never";
}

// Items that are not UTF-8 go to a second array, NAME_base64.
void AddJsonStrings(JsonObject& json, const std::string& name, const ProtoStrings& items) {
  std::vector<std::string> text, binary;
  for (const std::string& item : items) {
    if (IsUtf8(item)) {
      text.push_back(JsonString(item));
    } else {
      binary.push_back(JsonString(absl::Base64Escape(item)));
    }
  }
  json.Raw(name, JsonArray(text));
  if (!binary.empty()) json.Raw(name + "_base64", JsonArray(binary));
}

std::string PermissionsJson(const auth::v1::Permissions& permissions) {
  JsonObject json;
  AddJsonStrings(json, "read", permissions.read());
  AddJsonStrings(json, "write", permissions.write());
  AddJsonStrings(json, "call", permissions.call());
  AddJsonStrings(json, "inspect", permissions.inspect());
  AddJsonStrings(json, "publish", permissions.publish());
  AddJsonStrings(json, "subscribe", permissions.subscribe());
  AddJsonStrings(json, "pool", permissions.pool());
  AddJsonStrings(json, "host", permissions.host());
  AddJsonStrings(json, "manage", permissions.manage());
  return json.Bool("monitor", permissions.monitor()).Bool("admin", permissions.admin()).ToString();
}

// Keys are bytes, so they are in base64, as in etcd's own JSON.
std::string EtcdPermissionsJson(const auth::v1::Role& role) {
  std::vector<std::string> permissions;
  for (const auth::v1::EtcdPermission& permission : role.etcd_permissions()) {
    JsonObject json;
    json.Text("key_base64", absl::Base64Escape(permission.key()))
        .Text("range_end_base64", absl::Base64Escape(permission.range_end()));
    permissions.push_back(json.Bool("read", permission.read()).Bool("write", permission.write()).ToString());
  }
  return JsonArray(permissions);
}

std::string EtcdAccountJson(const auth::v1::EtcdAccount& account) {
  JsonObject json;
  AddJsonStrings(json, "roles", account.roles());
  return json.Bool("limited", account.limited()).Bool("has_password", account.has_password()).ToString();
}

std::string RoleJson(const auth::v1::Role& role) {
  JsonObject json;
  json.Text("name", role.name()).Raw("permissions", PermissionsJson(role.permissions()));
  if (!role.etcd_permissions().empty()) json.Raw("etcd_permissions", EtcdPermissionsJson(role));
  return json.Bool("built_in", role.built_in()).ToString();
}

std::string UserJson(const auth::v1::User& user) {
  JsonObject json;
  AddJsonStrings(json.Text("name", user.name()), "roles", user.roles());
  if (user.has_keyspace()) json.Raw("keyspace", KeyspaceAccessJson(user.keyspace()));
  if (user.has_etcd()) json.Raw("etcd", EtcdAccountJson(user.etcd()));
  return json.Number("tokens", static_cast<uint64_t>(user.tokens_size())).Bool("built_in", user.built_in()).ToString();
}

JsonObject TokenJson(const std::string& user, const auth::v1::Token& token) {
  JsonObject json;
  json.Text("id", token.id()).Text("user", user);
  token.has_create_time() ? json.Text("create_time", TimestampText(token.create_time())) : json.Null("create_time");
  return token.has_expire_time() ? json.Text("expire_time", TokenExpiryText(token)) : json.Null("expire_time");
}

// Prints JSON and plain rows at once. Only a table shows the remark.
void AddAuthRow(Printer& print, Table& table, const std::string& json, std::vector<std::string> row,
                const char* remark) {
  if (print.format() == Format::kJson) return print.Line(json);
  if (print.format() != Format::kTable) return print.Line(absl::StrJoin(row, "\t"));
  if (remark != nullptr) row.emplace_back(remark);
  table.Add(std::move(row));
}

}  // namespace

void PrintIdentity(Printer& print, const auth::v1::WhoAmIResponse& identity) {
  if (print.format() == Format::kJson) {
    JsonObject json;
    json.Text("user", identity.user()).Text("authenticated_by", identity.authenticated_by());
    json.Raw("permissions", PermissionsJson(identity.permissions())).Text("tls_mode", identity.tls_mode());
    if (identity.has_keyspace()) json.Raw("keyspace", KeyspaceAccessJson(identity.keyspace()));
    return print.Line(json.ToString());
  }
  PrintLabeled(print, "User", identity.user().empty() ? "(anonymous)" : Escaped(identity.user()));
  PrintLabeled(print, "Login", Escaped(identity.authenticated_by()));
  PrintLabeled(print, "Access", TextOrNone(PermissionFlags(identity.permissions())));
  if (identity.has_keyspace()) PrintLabeled(print, "Keyspace", KeyspaceAccessText(identity.keyspace()));
}

void PrintRoles(Printer& print, const auth::v1::ListRolesResponse& roles) {
  Table table({{"ROLE"}, {"PERMISSIONS"}});
  for (const auth::v1::Role& role : roles.roles()) {
    AddAuthRow(print, table, RoleJson(role),
               {Escaped(role.name()), PermissionFlags(role.permissions()) + EtcdPermissionsText(role)},
               role.built_in() ? "(built in)" : nullptr);
  }
  table.Print(print);
}

void PrintUsers(Printer& print, const auth::v1::ListUsersResponse& users) {
  const bool has_keyspaces = std::ranges::any_of(users.users(), &auth::v1::User::has_keyspace);
  std::vector<Table::Column> columns = {{"USER"}, {"ROLES"}, {"TOKENS", true}};
  if (has_keyspaces) columns.push_back({"KEYSPACE"});
  Table table(std::move(columns));
  for (const auth::v1::User& user : users.users()) {
    std::vector<std::string> row = {Escaped(user.name()), RoleNames(user), absl::StrCat(user.tokens_size())};
    if (has_keyspaces) row.push_back(KeyspaceAccessText(user.keyspace()));
    AddAuthRow(print, table, UserJson(user), std::move(row),
               user.built_in() ? "(built in)" : EtcdAccountRemark(user.etcd()));
  }
  table.Print(print);
}

void PrintTokens(Printer& print, const std::vector<auth::v1::User>& users) {
  Table table({{"ID"}, {"USER"}, {"CREATED"}, {"EXPIRES"}});
  const int64_t now = absl::ToUnixSeconds(absl::Now());
  bool any = false;
  for (const auth::v1::User& user : users) {
    for (const auth::v1::Token& token : user.tokens()) {
      any = true;
      // The token that a login with etcd's password gives has no such time.
      const std::string created = token.has_create_time() ? TimestampText(token.create_time()) : "by password";
      AddAuthRow(print, table, TokenJson(user.name(), token).ToString(),
                 {Escaped(token.id()), Escaped(user.name()), created, TokenExpiryText(token)},
                 token.has_expire_time() && token.expire_time().seconds() < now ? "(expired)" : nullptr);
    }
  }
  table.Print(print);
  if (!any && print.format() == Format::kTable) print.Note("(no tokens)");
}

void PrintChangedRole(Printer& print, const auth::v1::Role& role) {
  if (print.format() == Format::kJson) return print.Line(RoleJson(role));
  print.Ok(
      absl::StrCat("role ", Escaped(role.name()), ", permissions: ", TextOrNone(PermissionFlags(role.permissions()))));
}

void PrintChangedUser(Printer& print, const auth::v1::User& user) {
  if (print.format() == Format::kJson) return print.Line(UserJson(user));
  print.Ok(absl::StrCat("user ", Escaped(user.name()), ", roles: ", TextOrNone(RoleNames(user)),
                        user.has_keyspace() ? ", keyspace: " + KeyspaceAccessText(user.keyspace()) : ""));
}

void PrintNewToken(Printer& print, const std::string& user, const auth::v1::CreateTokenResponse& created) {
  const auth::v1::Token& token = created.token();
  if (print.format() == Format::kJson) {
    return print.Line(TokenJson(user, token).Text("secret", created.secret()).ToString());
  }
  print.Line(Escaped(created.secret()));
  print.Note(absl::StrCat("created token ", Escaped(token.id()), " for ", Escaped(user), ", which ",
                          token.has_expire_time() ? "expires at " + TokenExpiryText(token) : "does not expire",
                          "; it cannot be shown again"));
}

}  // namespace troupe
