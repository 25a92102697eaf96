// A node's view of the policy. It polls the revision row with linearizable reads, and loads all rows when that changes.
//
// A read confirms the policy as of the moment when it was sent, so a delayed answer cannot extend a revoked permission.
// Reads overlap, so that there is a recent one to confirm the policy as soon as a new leader answers. Loads do not
// overlap, so that an older policy never replaces a newer one.
//
// A push would not reach a node that is cut off, so it could not bound the time of a revocation.
#ifndef TROUPE_KVSTORE_AUTH_POLICY_CACHE_H_
#define TROUPE_KVSTORE_AUTH_POLICY_CACHE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "actor/base/mutex.h"
#include "actor/message/future.h"
#include "kvstore/auth/policy_source.h"
#include "kvstore/keyspace/record.h"

namespace troupe {

class Health;
class Router;
class SystemRows;

// Thread-safe. The executor must stop before it is destroyed.
class PolicyCache final : public PolicySource {
 public:
  static constexpr Duration kPollInterval = absl::Milliseconds(500);
  static constexpr Duration kMaxAge = absl::Seconds(4);

  // Without any use, it sends no request, and the policy is empty.
  PolicyCache(Router& router, SystemRows& rows, Health& health, PolicyUse use);

  void Start();
  bool enabled() const { return use_.any(); }
  // As far as this node knows. UNAVAILABLE while it has no cluster map.
  absl::StatusOr<uint32_t> ClusterVersion() const;

  absl::StatusOr<std::shared_ptr<const AuthPolicy>> Current() const override;
  std::shared_ptr<const AuthPolicy> Latest() const override;
  // Calls back within `timeout`. From then on, Current() fails rather than miss a change that was made before this
  // call.
  void Refresh(Duration timeout, absl::AnyInvocable<void()> done);

 private:
  // Requests are numbered from 1 in the order in which they are sent.
  struct Sent {
    uint64_t number = 0;
    Instant at;
  };
  struct Waiter {
    uint64_t number;  // waits for the confirmation by this request or a later one
    Reply<void> reply;
  };

  void Tick();
  void Poll();
  void Load();
  void Install(const std::vector<KeyRecord>& stored, Sent sent);
  void AnswerWaiters();
  void ReportIfStale();

  Sent NextRequest() TROUPE_REQUIRES(mutex_);
  void Confirm(Sent sent) TROUPE_REQUIRES(mutex_);

  Router& router_;
  Executor& executor_;
  SystemRows& rows_;
  Health& health_;
  const PolicyUse use_;

  mutable Mutex mutex_;
  std::shared_ptr<const AuthPolicy> policy_ TROUPE_GUARDED_BY(mutex_);  // null until the first load
  std::optional<Record> revision_ TROUPE_GUARDED_BY(mutex_);
  uint32_t policy_version_ TROUPE_GUARDED_BY(mutex_) = 0;  // the cluster version for which `policy_` was made
  uint64_t requests_ TROUPE_GUARDED_BY(mutex_) = 0;
  Sent confirmed_ TROUPE_GUARDED_BY(mutex_);
  // The policy is not served until this request or a later one has confirmed it.
  uint64_t required_ TROUPE_GUARDED_BY(mutex_) = 1;
  std::optional<Instant> first_poll_ TROUPE_GUARDED_BY(mutex_);
  absl::Status last_error_ TROUPE_GUARDED_BY(mutex_);  // since the last confirmation
  bool loading_ TROUPE_GUARDED_BY(mutex_) = false;
  bool load_again_ TROUPE_GUARDED_BY(mutex_) = false;
  std::vector<Waiter> waiters_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_AUTH_POLICY_CACHE_H_
