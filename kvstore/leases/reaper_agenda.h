// The schedule that the replicas and the reaper share. Replicas update it directly instead of sending messages, so no
// full mailbox can lose a lease.
#ifndef TROUPE_KVSTORE_LEASES_REAPER_AGENDA_H_
#define TROUPE_KVSTORE_LEASES_REAPER_AGENDA_H_

#include <cstddef>
#include <functional>
#include <optional>

#include "actor/base/mutex.h"
#include "actor/executor/executor.h"
#include "kvstore/leases/reaper_schedule.h"
#include "kvstore/replica/commands/shard_listener.h"

namespace troupe::leases {

// By then, whoever created a participant row has recorded the shard at home, or has failed.
inline constexpr Duration kVerifyDelay = absl::Minutes(1);

// Thread-safe.
class ReaperAgenda final : public ShardListener {
 public:
  explicit ReaperAgenda(Executor& executor) : executor_(executor) {}

  void OnLeadershipGained(ShardId shard, SlotRange slots, raft::Term term) override;
  void OnLeadershipLost(ShardId shard) override;
  void OnClockJumped(ShardId shard) override;
  void OnSystemRowWritten(ShardId shard, const KeyWrite& write) override;

  // For each incarnation of the reaper. `wake` must not block. It is called at most once after each Idle, when a job
  // becomes due earlier than that has said.
  void Attach(std::function<void()> wake);
  // Gives the time until which the reaper has nothing to start.
  Instant Idle();

  // These are as in ReaperSchedule.
  void Add(const ReaperJob& job, Duration delay);
  std::optional<ReaperSchedule::StartedJob> Start();
  void Finish(const ReaperSchedule::StartedJob& started, bool succeeded);
  Duration LedFor(ShardId shard) const;
  size_t leases() const;

 private:
  template <typename Change>
  void Update(Change change);

  Executor& executor_;
  mutable Mutex mutex_;
  ReaperSchedule schedule_ TROUPE_GUARDED_BY(mutex_);
  std::function<void()> wake_ TROUPE_GUARDED_BY(mutex_);
  std::optional<Instant> idle_until_ TROUPE_GUARDED_BY(mutex_);  // none while the reaper will look anyway
};

}  // namespace troupe::leases

#endif  // TROUPE_KVSTORE_LEASES_REAPER_AGENDA_H_
