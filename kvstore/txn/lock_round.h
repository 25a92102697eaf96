// The Locks of one attempt, and their answers.
#ifndef TROUPE_KVSTORE_TXN_LOCK_ROUND_H_
#define TROUPE_KVSTORE_TXN_LOCK_ROUND_H_

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/replica/commands/txn_rows.h"
#include "kvstore/service/router.h"
#include "kvstore/service/shard_steps.h"

namespace troupe::txn {

using Outcomes = std::vector<WriteOutcome>;
// One for each part. kCancelled if the round ended before the shard had answered.
using LockAnswers = std::vector<absl::StatusOr<Outcomes>>;

struct TxnCall {
  Instant deadline;
  std::string traceparent = {};
};

inline bool HasProgress(const absl::StatusOr<Outcomes>& answer, TxnProgress progress) {
  return answer.ok() && answer->front().progress == progress &&
         (progress != TxnProgress::kLocked || answer->size() == 2);
}

// What all attempts of a request have in common.
struct LockRequest {
  Future<Outcomes> Send(Router& router, size_t part, std::shared_ptr<const TxnPart> phase, Instant deadline) const {
    WriteKeys lock = parts[part].request;
    lock.part = std::move(phase);
    lock.traceparent = call.traceparent;
    return router.WritePart(parts[part].shard, std::move(lock), deadline - router.executor().Now());
  }
  // The lowest ID. No other of the shards splits before it does.
  ShardId home() const { return parts.front().shard; }
  std::vector<ShardId> Shards() const {
    std::vector<ShardId> shards;
    shards.reserve(parts.size());
    for (const ShardSteps& part : parts) shards.push_back(part.shard);
    return shards;
  }

  std::vector<ShardSteps> parts;
  TxnCall call;
  TxnAge age;
  bool only_reads = false;
  int rounds = 0;   // so far, without those that yielded
  int outages = 0;  // that it has waited for
};

struct LockRound {
  bool Has(size_t part, TxnProgress progress) const { return HasProgress(answers[part], progress); }
  size_t Count(TxnProgress progress) const {
    return std::ranges::count_if(answers, [progress](const auto& answer) { return HasProgress(answer, progress); });
  }
  bool AllHave(TxnProgress progress) const { return Count(progress) == answers.size(); }

  TxnAttempt attempt;
  LockAnswers answers = {};
  // Keeps the attempt running. Destroyed before Locker::Release or Finished, it leaves the attempt to the resolvers.
  std::shared_ptr<void> running = nullptr;
};

}  // namespace troupe::txn

#endif  // TROUPE_KVSTORE_TXN_LOCK_ROUND_H_
