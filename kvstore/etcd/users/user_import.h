// Adds the users and roles of an etcd snapshot to a keyspace. auth.proto describes the request.
#ifndef TROUPE_KVSTORE_ETCD_USERS_USER_IMPORT_H_
#define TROUPE_KVSTORE_ETCD_USERS_USER_IMPORT_H_

#include "absl/status/statusor.h"
#include "kvstore/auth/auth_rows.h"
#include "kvstore/auth/auth_service.h"
#include "kvstore/auth/token.h"
#include "troupe/auth/v1/auth.pb.h"

namespace troupe::etcd {

// A pure function like those of user_changes.h, which it calls, so the same limits hold. It ignores `validate_only`.
absl::StatusOr<auth::v1::ImportEtcdUsersResponse> ImportUsers(const auth::v1::ImportEtcdUsersRequest& request,
                                                              bool tls_required, const RandomBytes& random,
                                                              AuthRows& rows);

// Serves AuthService.ImportEtcdUsers.
void SubmitUserImport(AuthService& service, const auth::v1::ImportEtcdUsersRequest& request, bool tls_required,
                      Duration timeout, Done<auth::v1::ImportEtcdUsersResponse> done);

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_USERS_USER_IMPORT_H_
