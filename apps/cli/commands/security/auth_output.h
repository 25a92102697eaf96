// Users, roles and tokens in each output format. All that comes from the server is escaped.
#ifndef TROUPE_APPS_CLI_COMMANDS_SECURITY_AUTH_OUTPUT_H_
#define TROUPE_APPS_CLI_COMMANDS_SECURITY_AUTH_OUTPUT_H_

#include <string>
#include <vector>

#include "apps/cli/output/console.h"
#include "troupe/auth/v1/auth.pb.h"

namespace troupe {

void PrintIdentity(Printer& print, const auth::v1::WhoAmIResponse& identity);
void PrintRoles(Printer& print, const auth::v1::ListRolesResponse& roles);
void PrintUsers(Printer& print, const auth::v1::ListUsersResponse& users);
void PrintTokens(Printer& print, const std::vector<auth::v1::User>& users);

// The results of changes.
void PrintChangedRole(Printer& print, const auth::v1::Role& role);
void PrintChangedUser(Printer& print, const auth::v1::User& user);
// Except in JSON, stdout gets only the secret, so that it can be redirected to a token file.
void PrintNewToken(Printer& print, const std::string& user, const auth::v1::CreateTokenResponse& created);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_SECURITY_AUTH_OUTPUT_H_
