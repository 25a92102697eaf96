// Tells a ShardListener what one replica does as the leader.
#ifndef TROUPE_KVSTORE_REPLICA_LEADERSHIP_NOTIFIER_H_
#define TROUPE_KVSTORE_REPLICA_LEADERSHIP_NOTIFIER_H_

#include <utility>
#include <vector>

#include "kvstore/replica/shard_listener.h"

namespace troupe::replica {

class LeadershipNotifier {
 public:
  // The listener may be null.
  LeadershipNotifier(ShardId shard, SlotRange slots, ShardListener* listener)
      : shard_(shard), slots_(slots), listener_(listener) {}

  // `term` is the one that the replica leads, or 0. Returns whether it has lost the term that it led.
  bool Update(raft::Term term) {
    if (term == led_) return false;
    const bool lost = std::exchange(led_, term) != raft::Term();
    if (listener_ != nullptr && lost) listener_->OnLeadershipLost(shard_);
    if (listener_ != nullptr && led_ != raft::Term()) listener_->OnLeadershipGained(shard_, slots_, led_);
    return lost;
  }

  void OnApplied(const std::vector<KeyWrite>& writes) const {
    if (listener_ == nullptr || led_ == raft::Term()) return;
    for (const KeyWrite& write : writes) {
      if (write.kind != SystemKind::kNone && write.kind != SystemKind::kHistory) {
        listener_->OnSystemRowWritten(shard_, write);
      }
    }
  }

 private:
  const ShardId shard_;
  const SlotRange slots_;
  ShardListener* const listener_;
  raft::Term led_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_LEADERSHIP_NOTIFIER_H_
