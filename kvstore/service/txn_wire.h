// Converts between the Txn RPC and a shard's transaction (replica/transaction.h). Pure functions.
#ifndef TROUPE_KVSTORE_SERVICE_TXN_WIRE_H_
#define TROUPE_KVSTORE_SERVICE_TXN_WIRE_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/replica/commands/requests.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {

// kInvalidArgument if the request is malformed or too large.
absl::StatusOr<WriteKeys> TransactionOf(const kv::v1::TxnRequest& request);

// What is needed of a step to interpret its outcome.
struct StepSummary {
  TxnStep step;
  std::optional<int64_t> add;
  bool deletes = false;
};
std::vector<StepSummary> SummarizeSteps(const WriteKeys& transaction);
// `outcomes` begins with one for each step.
kv::v1::TxnResponse TxnResponseOf(const std::vector<StepSummary>& steps, std::vector<WriteOutcome> outcomes);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_TXN_WIRE_H_
