// The status calls that wait at an owner until their actors may have become idle, or may have committed. They keep no
// actor in memory. Pure.
//
// GetActorStatus asks the owner what is in progress and then reads the head, so `running` may be a round trip older. A
// waiting call names the version that it has read, so it misses no commit just before its arrival. A caller reads the
// status again when it is released. So an early release is always safe, and an actor's waiters are released together.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_STATUS_WAITERS_H_
#define TROUPE_DURABLE_ACTORS_OWNER_STATUS_WAITERS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actor/message/future.h"
#include "durable/actors/activation/activation.h"
#include "durable/actors/type_stats.h"
#include "durable/actors/wire_messages.h"
#include "kvstore/keyspace/limit_scale.h"

namespace troupe::durable {

class StatusWaiters {
 public:
  StatusWaiters(TypeStatsTable& stats, LimitScale scale) : stats_(stats), scale_(scale) {}
  StatusWaiters(const StatusWaiters&) = delete;
  StatusWaiters& operator=(const StatusWaiters&) = delete;
  ~StatusWaiters() { ReleaseAll(); }

  // The call waits for what its `kind` says, and has read the head at `version`. It is rejected if too many wait.
  // Returns whether it is the first that waits for this, which may have happened already.
  bool Add(const std::string& actor, pb::OwnerCall::Kind kind, uint64_t version, Reply<actor::v1::Reply> reply);
  // Releases the actor's waiters if something that they wait for has happened.
  void Check(const Activation& activation, const ActorTime& now);
  void Release(const std::string& actor);
  void ReleaseAll();
  void DropExpired();

  bool empty() const { return waiters_.empty(); }

 private:
  struct Waiters {
    std::vector<Reply<actor::v1::Reply>> replies;
    bool await_idle = false;
    bool await_commit = false;  // any commit, and not only the one that ends a run
    std::optional<uint64_t> after_version;
  };

  void Count(const std::string& actor, ptrdiff_t change);

  TypeStatsTable& stats_;
  const LimitScale scale_;
  std::map<std::string, Waiters> waiters_;
  ptrdiff_t size_ = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_STATUS_WAITERS_H_
