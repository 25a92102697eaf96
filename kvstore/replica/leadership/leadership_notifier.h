// Tells a ShardListener what one replica does as the leader.
#ifndef TROUPE_KVSTORE_REPLICA_LEADERSHIP_LEADERSHIP_NOTIFIER_H_
#define TROUPE_KVSTORE_REPLICA_LEADERSHIP_LEADERSHIP_NOTIFIER_H_

#include <map>
#include <utility>
#include <vector>

#include "actor/base/time.h"
#include "kvstore/replica/commands/lock_table.h"
#include "kvstore/replica/commands/shard_listener.h"

namespace troupe::replica {

class LeadershipNotifier {
 public:
  // The listener may be null.
  LeadershipNotifier(ShardId shard, SlotRange slots, ShardListener* listener)
      : shard_(shard), slots_(slots), listener_(listener) {}

  // `term` is the one that the replica leads, or 0. Returns whether it has lost the term that it led.
  bool Update(raft::Term term) {
    if (term == led_) return false;
    due_.clear();
    const bool lost = std::exchange(led_, term) != raft::Term();
    if (listener_ != nullptr && lost) listener_->OnLeadershipLost(shard_);
    if (listener_ != nullptr && led_ != raft::Term()) listener_->OnLeadershipGained(shard_, slots_, led_);
    return lost;
  }

  // A peer's reading was ahead by `step`. After a pause, the messages that have waited bring many small steps.
  void OnClockAdvanced(Duration step) {
    if (listener_ == nullptr || led_ == raft::Term() || step <= absl::Milliseconds(kClocksDiffer)) return;
    unreported_jump_ += step;
    if (unreported_jump_ < kReportedJump) return;
    unreported_jump_ = absl::ZeroDuration();
    listener_->OnClockJumped(shard_);
  }

  // The shard has refused a renewal of a lease, or holds it back. To the holder that is an outage, so the owners of
  // leases hear of it as of a jump of the clock, and give the time back.
  void OnRenewalsDelayed(Instant now) {
    if (listener_ == nullptr || led_ == raft::Term() || now < next_delay_report_) return;
    next_delay_report_ = now + kDelayReportPeriod;
    listener_->OnClockJumped(shard_);
  }

  void OnApplied(const std::vector<KeyWrite>& writes) const {
    if (listener_ == nullptr || led_ == raft::Term()) return;
    for (const KeyWrite& write : writes) {
      const bool is_replicas_own =
          write.kind == SystemKind::kHistory || write.kind == SystemKind::kChangeNote || write.kind == SystemKind::kTxn;
      if (write.kind != SystemKind::kNone && !is_replicas_own) listener_->OnSystemRowWritten(shard_, write);
    }
  }

  // Reports the attempts that are overdue.
  void Tick(const LockTable& locks, Instant now) {
    if (listener_ == nullptr || led_ == raft::Term() || now < next_sweep_) return;
    next_sweep_ = now + kSweepPeriod;
    const std::map<UnfinishedAttempt, Instant> known = std::exchange(due_, {});
    for (UnfinishedAttempt& attempt : locks.Unfinished()) {
      const auto found = known.find(attempt);
      const bool overdue = found != known.end() && found->second <= now;
      if (overdue) listener_->OnAttemptOverdue(shard_, attempt);
      due_.emplace(std::move(attempt), found == known.end() || overdue ? now + kOverdueAfter : found->second);
    }
  }

 private:
  static constexpr Duration kReportedJump = absl::Seconds(2);
  // Each report makes the owners load their leases again. No lease expires within a second after one.
  static constexpr Duration kDelayReportPeriod = absl::Milliseconds(750);

  static constexpr Duration kSweepPeriod = absl::Milliseconds(200);
  static constexpr Duration kOverdueAfter = absl::Seconds(1);

  const ShardId shard_;
  const SlotRange slots_;
  ShardListener* const listener_;
  raft::Term led_;
  Duration unreported_jump_;
  Instant next_delay_report_;
  Instant next_sweep_;
  std::map<UnfinishedAttempt, Instant> due_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_LEADERSHIP_LEADERSHIP_NOTIFIER_H_
