#include "durable/actors/hosts/abandoned_runs.h"

#include <algorithm>
#include <utility>

namespace troupe::durable {
namespace {

// It has begun, so it cannot be withdrawn.
void ReturnToOwner(BatchProgress& progress) {
  pb::TurnResults nothing;
  nothing.set_needs_load(true);
  progress.Finish(nothing);
}

std::string MessageIdAt(const pb::TurnBatch& batch, int turn) {
  return batch.turns().empty() ? batch.suspect() : MessageIdOf(batch.actor(), batch.turns(turn));
}

}  // namespace

AbandonedRuns::Run AbandonedRuns::Add(HostProcess host, const std::string& message_id) {
  if (message_id.empty()) return nullptr;
  MutexLock lock(mutex_);
  messages_[message_id].hosts.push_back(host);
  empty_ = false;
  return {nullptr, [this, host, message_id](void*) { Remove(host, message_id); }};
}

void AbandonedRuns::Remove(HostProcess host, const std::string& message_id) {
  ReleasableMutexLock lock(mutex_);
  Message& message = messages_.at(message_id);
  message.hosts.erase(std::ranges::find(message.hosts, host));
  const auto waiting = std::exchange(message.waiting, {});
  if (message.hosts.empty()) messages_.erase(message_id);
  empty_ = messages_.empty();
  lock.Unlock();
  for (const auto& progress : waiting) ReturnToOwner(*progress);
}

HostProcesses AbandonedRuns::HostsOf(const pb::TurnBatch& batch, int turn) const {
  if (empty_ || !batch.durable()) return {};
  const std::string id = MessageIdAt(batch, turn);
  MutexLock lock(mutex_);
  const auto found = messages_.find(id);
  return found == messages_.end() ? HostProcesses() : found->second.hosts;
}

bool AbandonedRuns::Blocks(HostProcess host, const pb::TurnBatch& batch, int turn) const {
  return std::ranges::count(HostsOf(batch, turn), host) > 0;
}

void AbandonedRuns::Await(const std::shared_ptr<BatchProgress>& progress) {
  const std::string id = MessageIdAt(progress->batch(), 0);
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
