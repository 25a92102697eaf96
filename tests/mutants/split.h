// Bugs in the split of a shard, which several patches plant. Tests enable one at a time, and must find it.
#ifndef TROUPE_TESTS_MUTANTS_SPLIT_H_
#define TROUPE_TESTS_MUTANTS_SPLIT_H_

#include <cstdint>

namespace troupe {

enum class SplitMutant : uint8_t {
  kNone,
  // The seal.
  kWriteAfterSeal,        // entries behind the seal are applied
  kReadCheckedOnArrival,  // a read that has waited for the seal to be applied is served
  kSealAbortsAll,         // also the intents of transactions that another shard may have committed
  kMoveAfterSeal,         // a sealed shard follows a new target
  kWaitForAllCopies,      // a voter that is down holds up the seal
  // Copying and dividing.
  kNoMirror,              // the copy misses the writes behind its position
  kCopySurvivesSnapshot,  // it goes on although its source was replaced
  kDivideOnEntryOnly,     // a replica that starts with a sealed state never divides
  kForkAtAppliedIndex,    // children begin where the parent's log has got to, and not at the seal
  kNoFlush,               // their logs name states that a crash loses
  kDivideAgain,           // they replace existing replicas
  kIgnoreTombstone,       // they replace erased replicas
  // Placement and routing.
  kEmptyChildHasFounder,    // the first node's empty replica elects itself
  kEraseParentAtOnce,       // before its peers have the seal
  kPublishAtSeal,           // before the children have a quorum
  kLeavingVoterNotCreated,  // a node that missed the split creates only the replicas that are to stay
  kRouteByMapOnly,          // children are unknown until they are published
  // Writes and transactions.
  kDropDedup,           // children begin with an empty deduplication table
  kNewRequestId,        // a write gets another ID for the child
  kOutcomesByPosition,  // an ancestor's outcomes are taken for the child's own
  kResetRevision,       // children count from 0
  kDropDecisions,       // they lack the decisions of transactions
  kFinishNeedsParent,   // a decision stays until its retired shards confirm it
  // Watches, listings and sessions.
  kDropHistory,             // children lack the history of changes
  kUnfilteredHistory,       // each reports the changes of both
  kReloadSecondChild,       // its initial state is sent from the beginning
  kTokenToFirstChild,       // a page token is applied to one child only
  kSessionIgnoresChildren,  // a replica of the parent serves a client that has read from a child
  // Leases.
  kParticipantInOneChild,  // the participant row goes by its slot
  kCleanupFirstChild,      // an ancestor's record stands for one descendant only
  kGuardOfParent,          // a key is attached under the parent's participant row
};

inline SplitMutant planted_split_mutant = SplitMutant::kNone;
inline bool Planted(SplitMutant mutant) { return planted_split_mutant == mutant; }

}  // namespace troupe

#endif  // TROUPE_TESTS_MUTANTS_SPLIT_H_
