#include "kvstore/replica/writes/expiry_scheduler.h"

#include <algorithm>

#include "kvstore/replica/commands/command.h"

namespace troupe::replica {

void ExpiryScheduler::Reset(uint64_t next) {
  next_ = 0;
  deleted_before_ = 0;
  first_locked_ = 0;
  Schedule(next);
}

void ExpiryScheduler::OnApplied(const std::vector<KeyWrite>& writes) {
  for (const KeyWrite& write : writes) {
    const bool unlocks = write.kind == SystemKind::kTxn && !write.value.has_value();
    Schedule(unlocks ? std::exchange(first_locked_, 0) : write.expires);
  }
}

void ExpiryScheduler::Schedule(uint64_t at) {
  if (at == 0 || LeaseOfExpires(at) != 0) return;
  next_ = next_ == 0 ? at : std::min(next_, at);
  deleted_before_ = std::min(deleted_before_, at);
}

bool ExpiryScheduler::IsDue(const raft::Raft& raft, Instant now) const {
  if (raft.role() != raft::Role::kLeader || next_ == 0 || next_ > host_.shard_clock->Now(now)) return false;
  const bool in_flight = last_proposal_.term == raft.term() && state_.applied_index() < last_proposal_.index;
  return !scanning_ && !in_flight;
}

bool ExpiryScheduler::Propose(std::vector<Expiry>& earliest, raft::Raft& raft, Instant now) {
  const uint64_t last_listed = earliest.size() < kMaxKeysPerEntry ? 0 : earliest.back().at;
  std::erase_if(earliest, [this](const Expiry& expiry) {
    if (!state_.locks().DefersExpiry(expiry.key)) return false;
    first_locked_ = first_locked_ == 0 ? expiry.at : std::min(first_locked_, expiry.at);
    return true;
  });
  if (earliest.size() > kMaxKeysPerEntry) earliest.resize(kMaxKeysPerEntry);
  // Keys may have been locked after the listing began, so that it did not get past them.
  Schedule(earliest.empty() ? last_listed : earliest.front().at);
  const uint64_t clock = host_.shard_clock->Now(now);
  std::erase_if(earliest, [clock](const Expiry& expiry) { return expiry.at > clock; });
  if (earliest.empty()) return false;
  const raft::Proposed proposed = raft.Propose(EncodeExpired(clock, earliest));
  if (proposed.refusal != raft::Refusal::kNone) return false;
  last_proposal_ = proposed;
  backlogged_ = earliest.size() == kMaxKeysPerEntry;
  deleted_before_ = next_;
  return true;
}

}  // namespace troupe::replica
