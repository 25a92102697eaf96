#include "kvstore/split/seal_gate.h"

#include <algorithm>
#include <cstddef>

#include "kvstore/raft/quorum.h"

namespace troupe::split {

bool SealGate::ShouldSeal(const SealFacts& facts, Instant now) {
  size_t live = 1, ready = 1;
  bool needs_space = facts.own == CopyStatus::kNeedsSpace;
  for (const VoterCopy& voter : facts.followers) {
    if (!voter.responsive) continue;
    ++live;
    if (voter.status == CopyStatus::kCopied && voter.caught_up) ++ready;
    needs_space |= voter.status == CopyStatus::kNeedsSpace;
  }
  // After the seal, that voter would copy regardless, and use up its reserve.
  if (needs_space) {
    *this = {};
    return false;
  }
  if (!copying_since_.has_value()) copying_since_ = now;
  if (facts.own != CopyStatus::kCopied || ready < raft::Majority(facts.followers.size() + 1)) return false;
  if (!waits_until_.has_value()) waits_until_ = now + std::max(kMinPatience, now - *copying_since_);
  return facts.settled && !facts.foreign_intents && (ready == live || now >= *waits_until_);
}

}  // namespace troupe::split
