#include "kvstore/auth/auth_reports.h"

namespace troupe::auth {
namespace {

void SetTimestamp(int64_t unix_ms, google::protobuf::Timestamp& timestamp) {
  timestamp.set_seconds(unix_ms / 1000);
  timestamp.set_nanos(static_cast<int32_t>(unix_ms % 1000 * 1'000'000));
}

}  // namespace

v1::Role ReportRole(const AuthRows& rows, const std::string& name) {
  const internal::v1::RoleRow& row = *rows.FindRole(name);
  v1::Role role;
  role.set_name(name);
  role.set_built_in(IsBuiltInRole(name));
  *role.mutable_permissions() = PermissionsInRow(row);
  *role.mutable_etcd_permissions() = row.etcd_permissions();
  return role;
}

v1::User ReportUser(const AuthRows& rows, const std::string& name) {
  v1::User user;
  user.set_name(name);
  if (name == kAdminUser) {
    user.add_roles(kAdminRole);
    user.set_built_in(true);
    return user;
  }
  const internal::v1::UserRow& row = rows.users.at(name);
  *user.mutable_roles() = row.roles();
  if (!row.keyspace().empty()) {
    user.mutable_keyspace()->set_name(row.keyspace());
    user.mutable_keyspace()->set_read_only(row.keyspace_read_only());
  }
  if (row.has_etcd()) {
    *user.mutable_etcd()->mutable_roles() = row.etcd().roles();
    user.mutable_etcd()->set_limited(row.etcd().limited());
    user.mutable_etcd()->set_has_password(row.etcd().has_password());
  }
  if (row.etcd().has_password()) user.add_tokens()->set_id(row.etcd().password().token_id());
  for (const auto& [id, token] : rows.tokens) {
    if (token.user() == name) *user.add_tokens() = ReportToken(rows, id);
  }
  return user;
}

v1::Token ReportToken(const AuthRows& rows, const std::string& id) {
  const internal::v1::TokenRow& row = rows.tokens.at(id);
  v1::Token token;
  token.set_id(id);
  SetTimestamp(row.create_unix_ms(), *token.mutable_create_time());
  if (row.expire_unix_ms() != 0) SetTimestamp(row.expire_unix_ms(), *token.mutable_expire_time());
  return token;
}

v1::ListRolesResponse ReportRoles(const AuthRows& rows) {
  v1::ListRolesResponse response;
  for (const char* name : {kAdminRole, kMonitorRole}) *response.add_roles() = ReportRole(rows, name);
  for (const auto& [name, role] : rows.roles) *response.add_roles() = ReportRole(rows, name);
  return response;
}

v1::ListUsersResponse ReportUsers(const AuthRows& rows) {
  v1::ListUsersResponse response;
  *response.add_users() = ReportUser(rows, kAdminUser);
  for (const auto& [name, user] : rows.users) *response.add_users() = ReportUser(rows, name);
  return response;
}

}  // namespace troupe::auth
