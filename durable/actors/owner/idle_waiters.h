// The calls that wait at an owner until their actors may have become idle. They keep no actor in memory. Pure.
//
// GetActorStatus asks the owner what is in progress and then reads the head, so `running` may be a round trip older. A
// waiting call names the version that it has read, so it misses no commit just before its arrival.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_IDLE_WAITERS_H_
#define TROUPE_DURABLE_ACTORS_OWNER_IDLE_WAITERS_H_

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "actor/message/future.h"
#include "durable/actors/activation/activation.h"
#include "durable/actors/type_stats.h"
#include "durable/actors/wire_messages.h"
#include "kvstore/keyspace/limit_scale.h"

namespace troupe::durable {

class IdleWaiters {
 public:
  IdleWaiters(TypeStatsTable& stats, LimitScale scale) : stats_(stats), scale_(scale) {}
  IdleWaiters(const IdleWaiters&) = delete;
  IdleWaiters& operator=(const IdleWaiters&) = delete;
  ~IdleWaiters() { ReleaseAll(); }

  // Rejects the call if too many wait.
  void Add(const std::string& actor, Reply<actor::v1::Reply> reply);
  // Releases the actor's waiters if it has committed all its work.
  void ReleaseIfIdle(const Activation& activation, const ActorTime& now);
  // A caller reads the status again when it is released, so these are always safe.
  void Release(const std::string& actor);
  void ReleaseAll();
  void DropExpired();

  bool contains(const std::string& actor) const { return waiters_.contains(actor); }
  bool empty() const { return waiters_.empty(); }

 private:
  void Count(const std::string& actor, ptrdiff_t change);

  TypeStatsTable& stats_;
  const LimitScale scale_;
  std::map<std::string, std::vector<Reply<actor::v1::Reply>>> waiters_;
  ptrdiff_t size_ = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_IDLE_WAITERS_H_
