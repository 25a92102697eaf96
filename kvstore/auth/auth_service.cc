#include "kvstore/auth/auth_service.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/cluster.h"
#include "kvstore/auth/auth_changes.h"
#include "kvstore/auth/auth_reports.h"
#include "kvstore/auth/policy_cache.h"
#include "kvstore/service/system_rows.h"

namespace troupe {
namespace {

// Time for another node to poll and to load.
const Duration kPropagationTime = PolicyCache::kPollInterval + absl::Milliseconds(200);
// With less time than this left, a retry would only replace a clear error with an unknown outcome.
constexpr Duration kMinTimeForRetry = absl::Milliseconds(200);
constexpr size_t kMaxQueuedChanges = 512;
constexpr size_t kMaxSharedReaders = 4096;
constexpr Duration kSharedReadTimeout = absl::Seconds(3);

// Leaves time for the answer to reach the caller.
Duration WorkingTime(Duration timeout) { return timeout - std::min(timeout / 4, absl::Milliseconds(100)); }

// The router returns these codes only if it has written nothing.
bool NothingWasWritten(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsResourceExhausted(status) || absl::IsFailedPrecondition(status) ||
         absl::IsInvalidArgument(status);
}

absl::Status WriteFailure(const absl::Status& status) {
  if (NothingWasWritten(status)) return status;
  return {absl::IsDeadlineExceeded(status) ? status.code() : absl::StatusCode::kUnknown,
          absl::StrCat("the change may or may not have been made: ", status.message())};
}

absl::Status OvertakenError() {
  return absl::UnavailableError("other changes kept coming first, so this one was not made; retry");
}

template <typename Response>
Response EmptyResponse(const AuthRows&) {
  return {};
}

}  // namespace

struct AuthService::Change {
  std::function<absl::Status(AuthRows&)> edit;
  bool awaits_other_nodes = false;
  Instant deadline;
  absl::AnyInvocable<void(const absl::Status&)> done;
};

AuthService::AuthService(Cluster& cluster, SystemRows& rows, PolicyCache& cache, RandomBytes random)
    : cluster_(cluster),
      executor_(cluster.system().executor()),
      rows_(rows),
      cache_(cache),
      random_(std::move(random)) {}

template <typename Response>
void AuthService::Submit(std::function<absl::Status(AuthRows&)> edit, std::function<Response(const AuthRows&)> report,
                         bool grants, Duration timeout, Done<Response> done) {
  const auto response = std::make_shared<Response>();
  auto edit_and_report = [edit = std::move(edit), report = std::move(report), response](AuthRows& rows) {
    absl::Status status = edit(rows);
    if (status.ok()) *response = report(rows);
    return status;
  };
  Enqueue(std::move(edit_and_report), /*awaits_other_nodes=*/grants && cache_.enabled(), timeout,
          [response, done = std::move(done)](const absl::Status& status) mutable {
            if (!status.ok()) return done(status);
            done(std::move(*response));
          });
}

void AuthService::ChangeRows(std::function<absl::Status(AuthRows&)> edit, Duration timeout,
                             absl::AnyInvocable<void(const absl::Status&)> done) {
  // Other nodes may serve etcd's API even if this one does not follow the policy.
  Enqueue(std::move(edit), /*awaits_other_nodes=*/true, timeout, std::move(done));
}

void AuthService::Enqueue(std::function<absl::Status(AuthRows&)> edit, bool awaits_other_nodes, Duration timeout,
                          absl::AnyInvocable<void(const absl::Status&)> done) {
  const auto change = std::make_shared<Change>(Change{.edit = std::move(edit),
                                                      .awaits_other_nodes = awaits_other_nodes,
                                                      .deadline = executor_.Now() + WorkingTime(timeout),
                                                      .done = std::move(done)});
  ReleasableMutexLock lock(mutex_);
  const size_t ahead = queue_.size();
  if (ahead < kMaxQueuedChanges) queue_.push_back(change);
  lock.Unlock();
  if (ahead >= kMaxQueuedChanges) {
    change->done(
        absl::ResourceExhaustedError("too many changes to users are waiting, so this one was not made; retry"));
  } else if (ahead == 0) {
    Attempt(change);
  }
}

void AuthService::EndTurn(const std::shared_ptr<Change>& change, const absl::Status& committed) {
  std::vector<std::shared_ptr<Change>> expired;
  std::shared_ptr<Change> next;
  {
    const MutexLock lock(mutex_);
    queue_.pop_front();
    for (; !queue_.empty() && queue_.front()->deadline - executor_.Now() < kMinTimeForRetry; queue_.pop_front()) {
      expired.push_back(queue_.front());
    }
    if (!queue_.empty()) next = queue_.front();
  }
  if (committed.ok()) {
    AwaitEffect(change);
  } else {
    change->done(committed);
  }
  for (const std::shared_ptr<Change>& late : expired) late->done(OvertakenError());
  if (next != nullptr) Attempt(next);
}

void AuthService::Attempt(const std::shared_ptr<Change>& change) {
  ReadRowsForEdit(change->deadline - executor_.Now(), [this, change](const absl::StatusOr<AuthRows>& rows) {
    if (!rows.ok()) return EndTurn(change, rows.status());
    Commit(change, *rows);
  });
}

void AuthService::Commit(const std::shared_ptr<Change>& change, const AuthRows& before) {
  const absl::Time now = executor_.WallTime();
  AuthRows after = before;
  if (const absl::Status edited = change->edit(after); !edited.ok()) return EndTurn(change, edited);
  auth::PruneExpiredTokens(after, now);
  absl::StatusOr<auth::RowChanges> changes = auth::ChangesBetween(before, after);
  if (!changes.ok()) return EndTurn(change, changes.status());
  // An earlier attempt with an unknown outcome may have made it just now.
  if (changes->empty()) return EndTurn(change, absl::OkStatus());
  absl::StatusOr<std::string> revision = random_(auth::kRevisionBytes);
  if (!revision.ok()) return EndTurn(change, revision.status());

  std::vector<SystemWrite> writes;
  writes.push_back({kAuthRevisionKey, *std::move(revision),
                    before.revision.has_value() ? Condition::IfValue(before.revision->value) : Condition::IfAbsent()});
  for (auto& [key, value] : *changes) writes.push_back({key, std::move(value)});
  rows_.Write(SystemKind::kAuth, std::move(writes), change->deadline - executor_.Now())
      .Then([this, change](const absl::StatusOr<bool>& written) {
        if (!written.ok()) return EndTurn(change, WriteFailure(written.status()));
        if (*written) return EndTurn(change, absl::OkStatus());
        if (change->deadline - executor_.Now() >= kMinTimeForRetry) return Attempt(change);
        EndTurn(change, OvertakenError());
      });
}

// The change is committed, so nothing here can make it fail.
void AuthService::AwaitEffect(const std::shared_ptr<Change>& change) {
  const Instant now = executor_.Now();
  const bool awaits_others = change->awaits_other_nodes && cluster_.Members().size() > 1;
  const Instant answer_at = awaits_others ? std::min(now + kPropagationTime, change->deadline) : now;
  cache_.Refresh(change->deadline - now, [this, change, answer_at] {
    if (executor_.Now() >= answer_at) return change->done(absl::OkStatus());
    // Unlike a bare timer, the future also ends if the executor stops.
    auto [waited, reply] = MakeFuture<void>();
    (void)executor_.RunAt(answer_at, [reply = std::move(reply)]() mutable { reply(absl::OkStatus()); });
    std::move(waited).Then([change](const absl::Status&) { change->done(absl::OkStatus()); });
  });
}

void AuthService::ReadRows(Duration timeout, Done<AuthRows> done) {
  rows_.List(SystemKind::kAuth, kAuthKeyPrefix, timeout)
      .Then([done = std::move(done)](const absl::StatusOr<std::vector<KeyRecord>>& stored) mutable {
        if (stored.ok()) return done(AuthRows::Decode(*stored));
        // A timeout would suggest that a change may have been made.
        const absl::Status& status = stored.status();
        const bool unanswered = absl::IsDeadlineExceeded(status) || absl::IsUnknown(status);
        done(absl::Status(unanswered ? absl::StatusCode::kUnavailable : status.code(),
                          absl::StrCat("cannot read the users and roles: ", status.message())));
      });
}

void AuthService::ReadRowsForEdit(Duration timeout, Done<AuthRows> done) {
  ReadRows(timeout, [this, done = std::move(done)](absl::StatusOr<AuthRows> rows) mutable {
    if (!rows.ok()) return done(rows.status());
    auto [moved, reply] = MakeFuture<void>();
    std::move(moved).Then([rows = std::move(rows), done = std::move(done)](const absl::Status& status) mutable {
      if (status.ok()) return done(std::move(rows));
      done(absl::UnavailableError("this node is too busy to change users, or is stopping; retry"));
    });
    // If the work is refused, its reply is dropped, which ends the future with an error.
    (void)executor_.RunBlocking([reply = std::move(reply)]() mutable { reply(absl::OkStatus()); });
  });
}

void AuthService::ReadRowsShared(SharedReader reader) {
  ReleasableMutexLock lock(mutex_);
  if (readers_.size() >= kMaxSharedReaders) {
    lock.Unlock();
    return reader(absl::ResourceExhaustedError("too many reads of users are waiting; retry"));
  }
  readers_.push_back(std::move(reader));
  const bool begins = !std::exchange(reading_, true);
  lock.Unlock();
  if (begins) ReadForWaitingReaders();
}

// A reader that arrives during a read waits for the next one, so it sees all changes before its call.
void AuthService::ReadForWaitingReaders() {
  ReleasableMutexLock lock(mutex_);
  std::vector<SharedReader> readers = std::exchange(readers_, {});
  reading_ = !readers.empty();
  lock.Unlock();
  if (readers.empty()) return;
  ReadRows(kSharedReadTimeout, [this, readers = std::move(readers)](const absl::StatusOr<AuthRows>& rows) mutable {
    for (SharedReader& reader : readers) reader(rows);
    ReadForWaitingReaders();
  });
}

void AuthService::ListRoles(const auth::v1::ListRolesRequest&, Duration timeout,
                            Done<auth::v1::ListRolesResponse> done) {
  ReadRows(WorkingTime(timeout), [done = std::move(done)](const absl::StatusOr<AuthRows>& rows) mutable {
    if (!rows.ok()) return done(rows.status());
    done(auth::ReportRoles(*rows));
  });
}

void AuthService::UpdateRole(const auth::v1::UpdateRoleRequest& request, Duration timeout, Done<auth::v1::Role> done) {
  // While the version is unknown, only the grants that every version can store are accepted.
  const absl::StatusOr<uint32_t> version = cache_.ClusterVersion();
  const absl::Status storable = auth::CheckGrantsAtVersion(request.grant(), version.value_or(0));
  if (!storable.ok()) return done(version.ok() ? storable : version.status());
  // No user has a new role yet.
  const bool grants = !request.create() && request.grant().ByteSizeLong() > 0;
  Submit<auth::v1::Role>([request](AuthRows& rows) { return auth::UpdateRole(rows, request); },
                         [name = request.name()](const AuthRows& rows) { return auth::ReportRole(rows, name); }, grants,
                         timeout, std::move(done));
}

void AuthService::DeleteRole(const auth::v1::DeleteRoleRequest& request, Duration timeout,
                             Done<auth::v1::DeleteRoleResponse> done) {
  using Response = auth::v1::DeleteRoleResponse;
  Submit<Response>([request](AuthRows& rows) { return auth::DeleteRole(rows, request.name()); },
                   EmptyResponse<Response>, /*grants=*/false, timeout, std::move(done));
}

void AuthService::ListUsers(const auth::v1::ListUsersRequest&, Duration timeout,
                            Done<auth::v1::ListUsersResponse> done) {
  ReadRows(WorkingTime(timeout), [done = std::move(done)](const absl::StatusOr<AuthRows>& rows) mutable {
    if (!rows.ok()) return done(rows.status());
    done(auth::ReportUsers(*rows));
  });
}

void AuthService::UpdateUser(const auth::v1::UpdateUserRequest& request, Duration timeout, Done<auth::v1::User> done) {
  const bool grants = request.create() || !request.grant_roles().empty() || request.has_grant_keyspace();
  Submit<auth::v1::User>([request](AuthRows& rows) { return auth::UpdateUser(rows, request); },
                         [name = request.name()](const AuthRows& rows) { return auth::ReportUser(rows, name); }, grants,
                         timeout, std::move(done));
}

void AuthService::DeleteUser(const auth::v1::DeleteUserRequest& request, Duration timeout,
                             Done<auth::v1::DeleteUserResponse> done) {
  using Response = auth::v1::DeleteUserResponse;
  Submit<Response>([request](AuthRows& rows) { return auth::DeleteUser(rows, request.name()); },
                   EmptyResponse<Response>, /*grants=*/false, timeout, std::move(done));
}

void AuthService::CreateToken(const auth::v1::CreateTokenRequest& request, Duration timeout,
                              Done<auth::v1::CreateTokenResponse> done) {
  using Response = auth::v1::CreateTokenResponse;
  const absl::StatusOr<std::string> random = random_(kTokenRandomBytes);
  if (!random.ok()) return done(random.status());
  const std::string token = FormatToken(*random);
  Submit<Response>(
      [this, request, token](AuthRows& rows) { return auth::CreateToken(rows, request, token, executor_.WallTime()); },
      [token](const AuthRows& rows) {
        Response response;
        *response.mutable_token() = auth::ReportToken(rows, std::string(TokenIdOf(token).value()));
        response.set_secret(token);
        return response;
      },
      /*grants=*/true, timeout, std::move(done));
}

void AuthService::RevokeToken(const auth::v1::RevokeTokenRequest& request, Duration timeout,
                              Done<auth::v1::RevokeTokenResponse> done) {
  using Response = auth::v1::RevokeTokenResponse;
  const absl::StatusOr<std::string> random = random_(kTokenRandomBytes);
  if (!random.ok()) return done(random.status());
  const std::string new_id(TokenIdOf(FormatToken(*random)).value());
  Submit<Response>(
      [this, request, new_id](AuthRows& rows) {
        const absl::StatusOr<uint32_t> version = cache_.ClusterVersion();
        return version.ok() ? auth::RevokeAnyToken(rows, request.id(), new_id, *version) : version.status();
      },
      EmptyResponse<Response>,
      /*grants=*/false, timeout, std::move(done));
}

}  // namespace troupe
