#include "durable/actors/hosts/abandoned_handlers.h"

#include "durable/actors/hosts/worker_turns.h"

namespace troupe::durable {

void AbandonedHandlers::Add(HostProcess worker, uint64_t invocation, const pb::TurnBatch& batch,
                            std::optional<int> turn) {
  std::vector<AbandonedRuns::Run>& candidates = invocations_[invocation];
  for (int i = 0; i < batch.turns_size(); ++i) {
    if (turn.value_or(i) == i) candidates.push_back(runs_.Add(worker, MessageIdOf(batch.actor(), batch.turns(i))));
  }
}

bool AbandonedHandlers::OnResult(const actor::v1::InvocationResult& result) {
  if (!result.more()) return invocations_.erase(result.id()) > 0;
  const auto found = invocations_.find(result.id());
  const auto running = static_cast<size_t>(result.turns_size());
  if (found != invocations_.end() && running < found->second.size()) found->second = {found->second[running]};
  return false;
}

void AbandonedHandlers::UpdateLeftover(HostProcess worker, const actor::v1::HostRequest& request) {
  if (request.has_leftover()) leftover_ = request.leftover();
  for (const std::string& id : request.leftover_messages()) {
    if (leftover_messages_.size() < kMaxInvocations) leftover_messages_.emplace(id, runs_.Add(worker, id));
  }
  for (const std::string& id : request.ended_messages()) leftover_messages_.extract(id);
  if (leftover_ == 0) leftover_messages_.clear();
}

}  // namespace troupe::durable
