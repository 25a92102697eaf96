#include "durable/actors/hosts/abandoned_runs.h"

namespace troupe::durable {
namespace {

// It has begun, so it cannot be withdrawn.
void ReturnToOwner(BatchProgress& progress) {
  pb::TurnResults nothing;
  nothing.set_needs_load(true);
  progress.Finish(nothing);
}

}  // namespace

AbandonedRuns::Run AbandonedRuns::Add(const std::string& message_id) {
  if (message_id.empty()) return nullptr;
  MutexLock lock(mutex_);
  ++messages_[message_id].runs;
  empty_ = false;
  return {nullptr, [this, message_id](void*) { Remove(message_id); }};
}

void AbandonedRuns::Remove(const std::string& message_id) {
  ReleasableMutexLock lock(mutex_);
  if (--messages_.at(message_id).runs > 0) return;
  const auto ended = messages_.extract(message_id);
  empty_ = messages_.empty();
  lock.Unlock();
  for (const auto& progress : ended.mapped().waiting) ReturnToOwner(*progress);
}

bool AbandonedRuns::Blocks(const pb::TurnBatch& batch, int turn) const {
  if (empty_ || !batch.durable() || turn >= batch.turns_size()) return false;
  const std::string id = MessageIdOf(batch.actor(), batch.turns(turn));
  MutexLock lock(mutex_);
  return messages_.contains(id);
}

void AbandonedRuns::Await(const std::shared_ptr<BatchProgress>& progress) {
  const std::string id = MessageIdOf(progress->batch().actor(), progress->batch().turns(0));
  {
    MutexLock lock(mutex_);
    if (const auto found = messages_.find(id); found != messages_.end()) {
      std::erase_if(found->second.waiting, [](const auto& earlier) { return earlier->ended(); });
      return found->second.waiting.push_back(progress);
    }
  }
  ReturnToOwner(*progress);
}

}  // namespace troupe::durable
