// Stored users, roles and tokens as the messages of auth.proto, which contain no hashes.
#ifndef TROUPE_KVSTORE_AUTH_AUTH_REPORTS_H_
#define TROUPE_KVSTORE_AUTH_AUTH_REPORTS_H_

#include <string>

#include "kvstore/auth/auth_rows.h"
#include "troupe/auth/v1/auth.pb.h"

namespace troupe::auth {

// The role, user or token must exist.
v1::Role ReportRole(const AuthRows& rows, const std::string& name);
v1::User ReportUser(const AuthRows& rows, const std::string& name);
v1::Token ReportToken(const AuthRows& rows, const std::string& id);

// The built-in ones come first, and the others by name.
v1::ListRolesResponse ReportRoles(const AuthRows& rows);
v1::ListUsersResponse ReportUsers(const AuthRows& rows);

}  // namespace troupe::auth

#endif  // TROUPE_KVSTORE_AUTH_AUTH_REPORTS_H_
