// The logic of troupe.auth.v1.AuthService, below gRPC and behind the access check. A change reads all rows, applies a
// function of auth_changes.h, and writes the difference if the revision is still the same. The changes of one node take
// turns, because of any that read the same revision only one could be written.
//
// A change is in force on this node when it is answered. Where other nodes poll for it, a change that grants something
// is answered a poll interval later, so that the caller can use the grant at any healthy node.
#ifndef TROUPE_KVSTORE_AUTH_AUTH_SERVICE_H_
#define TROUPE_KVSTORE_AUTH_AUTH_SERVICE_H_

#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "cluster/operators/done.h"
#include "kvstore/auth/token.h"
#include "troupe/auth/v1/auth.pb.h"

namespace troupe {

struct AuthRows;
class Cluster;
class Executor;
class PolicyCache;
class SystemRows;

// Thread-safe, and never blocks. After kDeadlineExceeded or kUnknown a change may have been made, and after any other
// error it has not.
class AuthService {
 public:
  AuthService(Cluster& cluster, SystemRows& rows, PolicyCache& cache, RandomBytes random);

  void ListRoles(const auth::v1::ListRolesRequest& request, Duration timeout, Done<auth::v1::ListRolesResponse> done);
  void UpdateRole(const auth::v1::UpdateRoleRequest& request, Duration timeout, Done<auth::v1::Role> done);
  void DeleteRole(const auth::v1::DeleteRoleRequest& request, Duration timeout,
                  Done<auth::v1::DeleteRoleResponse> done);
  void ListUsers(const auth::v1::ListUsersRequest& request, Duration timeout, Done<auth::v1::ListUsersResponse> done);
  void UpdateUser(const auth::v1::UpdateUserRequest& request, Duration timeout, Done<auth::v1::User> done);
  void DeleteUser(const auth::v1::DeleteUserRequest& request, Duration timeout,
                  Done<auth::v1::DeleteUserResponse> done);
  void CreateToken(const auth::v1::CreateTokenRequest& request, Duration timeout,
                   Done<auth::v1::CreateTokenResponse> done);
  void RevokeToken(const auth::v1::RevokeTokenRequest& request, Duration timeout,
                   Done<auth::v1::RevokeTokenResponse> done);

  // These four serve etcd's Auth service, which has its own functions on the rows. `edit` runs again after each
  // conflict. Its change is answered when all healthy nodes have had the time to load it.
  void ChangeRows(std::function<absl::Status(AuthRows&)> edit, Duration timeout,
                  absl::AnyInvocable<void(const absl::Status&)> done);
  void ReadRows(Duration timeout, Done<AuthRows> done);
  // Unlike with ReadRows, `done` gets the rows on a thread where long work holds up no replica.
  void ReadRowsForEdit(Duration timeout, Done<AuthRows> done);
  // For calls that any user may make. Concurrent ones share a read, so they cannot fill the memory with rows.
  using SharedReader = absl::AnyInvocable<void(const absl::StatusOr<AuthRows>&)>;
  void ReadRowsShared(SharedReader reader);

 private:
  struct Change;

  // `edit` runs again after each conflict. `report` makes the response from the rows that it has edited.
  template <typename Response>
  void Submit(std::function<absl::Status(AuthRows&)> edit, std::function<Response(const AuthRows&)> report, bool grants,
              Duration timeout, Done<Response> done);
  void Enqueue(std::function<absl::Status(AuthRows&)> edit, bool awaits_other_nodes, Duration timeout,
               absl::AnyInvocable<void(const absl::Status&)> done);
  // Ends the turn of the first change in the queue, which has been committed if the status is OK.
  void EndTurn(const std::shared_ptr<Change>& change, const absl::Status& committed);
  void Attempt(const std::shared_ptr<Change>& change);
  void Commit(const std::shared_ptr<Change>& change, const AuthRows& before);
  void AwaitEffect(const std::shared_ptr<Change>& change);
  void ReadForWaitingReaders();

  Cluster& cluster_;
  Executor& executor_;
  SystemRows& rows_;
  PolicyCache& cache_;
  const RandomBytes random_;
  Mutex mutex_;
  std::deque<std::shared_ptr<Change>> queue_ TROUPE_GUARDED_BY(mutex_);  // only the first is in progress
  std::vector<SharedReader> readers_ TROUPE_GUARDED_BY(mutex_);          // for the next shared read
  bool reading_ TROUPE_GUARDED_BY(mutex_) = false;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_AUTH_AUTH_SERVICE_H_
