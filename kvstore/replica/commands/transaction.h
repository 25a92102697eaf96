// Evaluates a transaction: a WriteKeys in which some write has a TxnStep. Like judge.h it is a pure function.
//
// Guards and comparisons see the state before the transaction. The steps of the chosen branch then run in their order,
// and each sees the earlier ones. A refused transaction changes nothing.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_TRANSACTION_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_TRANSACTION_H_

#include <cstdint>
#include <string>
#include <vector>

#include "kvstore/replica/commands/judge.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/storage/state_store.h"

namespace troupe::replica {

bool IsTransaction(const WriteKeys& request);
// Whether no step in either branch can change anything. Repeating such a transaction is harmless.
bool IsReadOnly(const WriteKeys& request);
bool HasAction(const WriteKeys& request, TxnStep::Action action);

// What range deletes need from the state: the keys under their prefixes, without values.
struct RangeKeys {
  std::vector<KeyRecord> keys;
  bool too_large = false;
};
// Replicas agree on the result only if all read the state right before the transaction's entry.
absl::StatusOr<RangeKeys> ReadRangeKeys(StateView& view, SlotRange slots, const std::vector<RowKey>& prefixes);

// Gives one outcome for each step; that of a step which did not run is empty. `records` is as for Judge, and also has
// the range keys. `change.applied` holds the revision and the clock.
//
// If it reads values that are cut short, it changes nothing and puts their keys into `incomplete`, which was empty. It
// must then be evaluated again with those values, which have at most kMaxTxnResultBytes together.
//
// `others_hold` says whether the comparisons in the transaction's other shards hold.
std::vector<WriteOutcome> EvaluateTransaction(ShardId shard, const WriteKeys& request, bool range_too_large,
                                              KeyRecords& records, StateChange& change, std::vector<RowKey>& incomplete,
                                              bool others_hold = true);

// The rest is for one shard's part of a transaction or atomic batch across shards. Each step names one key, so a shard
// can tell by itself what either branch would do there, and no values need travel.

// Tries both branches, and changes nothing. The two outcomes stand for the success and the failure branch, each with
// its refusal, and with the size of what it reads in `before_bytes`. In the first, `condition_held` is about all
// comparisons.
std::vector<WriteOutcome> Vote(const WriteKeys& part, KeyRecords& records, const AppliedPoint& applied);
// What one shard with all the keys would have decided.
TxnVerdict Tally(const std::vector<std::vector<WriteOutcome>>& votes);
// The outcomes of a part that writes nothing, because the transaction was refused or a condition of the batch failed.
std::vector<WriteOutcome> OutcomesOfAbort(ShardId shard, const WriteKeys& part, TxnRefusal refusal, KeyRecords& records,
                                          const AppliedPoint& applied);

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_TRANSACTION_H_
