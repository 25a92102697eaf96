#include "kvstore/service/shard_steps.h"

#include <map>
#include <utility>

namespace troupe {

std::vector<ShardSteps> SplitByShard(WriteKeys request, const ShardMap& map) {
  std::map<ShardId, ShardSteps> by_shard;
  for (size_t i = 0; i < request.writes.size(); ++i) {
    ShardSteps& part = by_shard[map.ShardOf(request.writes[i].key)];
    part.request.writes.push_back(std::move(request.writes[i]));
    part.positions.push_back(i);
  }
  std::vector<ShardSteps> parts;
  parts.reserve(by_shard.size());
  for (auto& [shard, part] : by_shard) {
    part.shard = shard;
    part.request.all_or_none = request.all_or_none;
    part.request.id = request.id;
    parts.push_back(std::move(part));
  }
  return parts;
}

std::optional<ShardId> OnlyShardOf(const WriteKeys& request, const ShardMap& map) {
  const ShardId shard = map.ShardOf(request.writes.front().key);
  for (size_t i = 1; i < request.writes.size(); ++i) {
    if (map.ShardOf(request.writes[i].key) != shard) return std::nullopt;
  }
  return shard;
}

std::vector<uint16_t> SlotsOfSteps(const WriteKeys& request) {
  std::vector<uint16_t> slots;
  slots.reserve(request.writes.size());
  for (const WriteKey& write : request.writes) {
    if (write.step.role != TxnStep::Role::kGuard) slots.push_back(SlotOf(write.key));
  }
  return slots;
}

absl::StatusOr<std::vector<WriteOutcome>> OutcomesOfPart(std::vector<WriteOutcome> answer, ShardId shard, size_t steps,
                                                         const std::vector<uint16_t>& slots, const ShardMap& map) {
  const auto mismatch = [] {
    return absl::InvalidArgumentError("this request ID was used for another request; give each write its own");
  };
  const ShardId ran_in = answer.front().shard;
  if (ran_in == shard && answer.size() == steps) return answer;
  if (ran_in >= shard) return mismatch();
  const SlotRange covered = map.RangeOf(ran_in), own = map.RangeOf(shard);
  if (!covered.Contains(own.first)) return mismatch();
  std::vector<WriteOutcome> outcomes;
  size_t next = 0;
  for (const uint16_t slot : slots) {
    if (!covered.Contains(slot)) continue;
    if (next == answer.size()) return mismatch();
    if (own.Contains(slot)) outcomes.push_back(std::move(answer[next]));
    ++next;
  }
  outcomes.resize(steps);
  return outcomes;
}

}  // namespace troupe
