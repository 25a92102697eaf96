// Decides when a leader proposes the Seal. From then on the shard's keys wait until a quorum has divided, so the copies
// must be complete before. Safety depends only on `settled`. It is pure.
#ifndef TROUPE_KVSTORE_SPLIT_SEAL_GATE_H_
#define TROUPE_KVSTORE_SPLIT_SEAL_GATE_H_

#include <optional>
#include <vector>

#include "actor/base/time.h"
#include "kvstore/split/split_types.h"

namespace troupe::split {

struct VoterCopy {
  CopyStatus status = CopyStatus::kNone;
  bool responsive = true;
  bool caught_up = true;
};

struct SealFacts {
  // The members are those of the target, and the log has no unapplied change of either, nor a Seal.
  bool settled = true;
  // An intent has its home in another shard, so a Seal would be void.
  bool foreign_intents = false;
  CopyStatus own = CopyStatus::kCopied;
  std::vector<VoterCopy> followers = {};
};

// For one term of one leader.
class SealGate {
 public:
  // Once a quorum has copied, other live voters get this long, or as long as that took.
  static constexpr Duration kMinPatience = absl::Seconds(5);

  // Call this after every event while the split is wanted.
  bool ShouldSeal(const SealFacts& facts, Instant now);

 private:
  std::optional<Instant> copying_since_;
  std::optional<Instant> waits_until_;
};

}  // namespace troupe::split

#endif  // TROUPE_KVSTORE_SPLIT_SEAL_GATE_H_
