// The bugs that replica.patch and txn.patch plant. Tests enable one at a time, and must find it.
#ifndef TROUPE_TESTS_MUTANTS_REPLICA_H_
#define TROUPE_TESTS_MUTANTS_REPLICA_H_

namespace troupe {

enum class ReplicaMutant {
  kNone,
  kAcksUnsynced,           // what is promised about the disk leaves before the disk has it
  kAppliesApartFromData,   // how far the state has got is written before the data
  kReadsBeforeApplied,     // a read does not wait until its index is applied
  kReadsWithoutRound,      // a leader trusts that it still leads
  kAnswersForAnotherTerm,  // a write hears "done" though another leader's entry took its place
  kRefusesWhatIsProposed,  // a deposed leader says "nothing was done" of writes that others may still commit
  kCutsUnflushed,          // the log is cut up to what is applied, though a crash takes the state back further
  kInstallKeepsRevision,   // a fetched state is counted on from the revision of the old one
  kInstallKeepsOldState,   // a fetched state is recorded, but the replica goes on with the old one
  kForgetsRequests,        // a write that comes again is done again
  kRepeatsAsNew,           // a write that comes again has lost its id on the way
  kRestsBehind,            // a shard rests though not all replicas have the whole log
  kForgetsRevision,        // a restarted replica counts its writes from the beginning
  // schedule_test tries all of the above. The rest need replica moves.
  kAcceptsStaleTarget,      // a target with a lower epoch is proposed and applied
  kRemovesBeforePromoting,  // a live voter is removed before its replacement can vote
  // Read rounds. planted_bugs_main.cc tries these, and those of the next groups.
  kPublishesTermAfterSending,
  kReadJoinsSentRequest,
  kLostResponseDropsChange,
  kRunsShareNumbers,
  kOtherReplicaConfirmsRead,
  kLearnerConfirmsRead,
  kMissingTermConfirmsRead,
  // Listings on followers.
  kListingSkipsReadIndex,
  kListingIgnoresLocks,
  // Transactions across shards.
  kCommitIgnoresFence,
  kReadsDecisionBeforeFence,
  kReleasesAfterCommitTimeout,
  kForgetsDecisionBeforeFinish,
  kLockIgnoresDeduplication,
  kFinishRecordsNoOutcome,
  kSkipsFinishOfAcknowledgedId,
  kBlindWriteIgnoresLocks,
  kRecordsBlockedWrite,
  kReadIgnoresLocks,
  kShowsReleaseBeforeWrite,
  kForgetsLocksOnRestart,
  kForgetsLocksOnInstall,
  kDoesNotLockComparedKey,
  kExpiresLockedKey,
  kDoesNotLockGuard,
  kTrustsMissingKey,
  kParkedRequestsKeepOutFinish,
  kHoldSkipsDrain,
  kResumeIgnoresLapse,
  kResumeIgnoresTerm,
  // Waiting by age, shared locks and batch reads.
  kWriteIgnoresSharedLocks,
  kSharesExpiredKey,
  kLockKeepsExpiredKey,
  kNobodyYields,
  kYieldLosesAge,
  kRetryLosesAge,
  kLockOvertakesWaiters,
  kLockDoesNotWaitForSpace,
  kDrainAsksNobodyToYield,
  kAdmitsAnyBacklog,
  kResolvesRunningAttempt,
  kAbandonedAttemptCountsAsEnded,
  kKeepsWaitersOfLostCoordinator,
  kHoldsLocksThroughOutage,
  kOnePassIgnoresLaterLocks,
};

inline ReplicaMutant planted_replica_mutant = ReplicaMutant::kNone;
inline bool Planted(ReplicaMutant mutant) { return planted_replica_mutant == mutant; }

}  // namespace troupe

#endif  // TROUPE_TESTS_MUTANTS_REPLICA_H_
