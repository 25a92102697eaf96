// The meaning of Put and Txn. After an error, the draft must be discarded.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_OPERATIONS_H_
#define TROUPE_KVSTORE_ETCD_MODEL_OPERATIONS_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "kvstore/etcd/model/range_tally.h"
#include "kvstore/etcd/model/row_draft.h"
#include "kvstore/etcd/model/rows.h"

namespace troupe::etcd {

absl::Status EvaluatePut(const etcdserverpb::PutRequest& request, RowDraft& draft, EtcdOutcome& outcome);
// If `staged` is one of the request's deletions, its keys are only counted, and its last stage completes the revision.
absl::Status EvaluateTxn(const etcdserverpb::TxnRequest& request, const etcdserverpb::DeleteRangeRequest* staged,
                         PastTallies& tallies, RowDraft& draft, EtcdOutcome& outcome);

// Roughly what the deletion of a key writes.
size_t TombstoneBytes(std::string_view key);

// These two change nothing, and their results count only while the draft is not too large.
struct DeletionSize {
  uint32_t keys = 0;
  size_t row_bytes = 0;  // roughly
  size_t previous_value_bytes = 0;
};
DeletionSize MeasureDeletion(const KeyBounds& bounds, RowDraft& draft);
// Of those that the request would run. Null if it deletes nothing.
const etcdserverpb::DeleteRangeRequest* LargestDeletion(const etcdserverpb::TxnRequest& request, RowDraft& draft);

// Records an operation that has just ended.
void AddOperation(const RowDraft& draft, Position before, int64_t count, EtcdOutcome& outcome);

// What the key adds to a reply as a previous value.
inline size_t PreviousValueBytes(std::string_view key, const KeyMetadata& latest) {
  return latest.live() ? key.size() + latest.value_bytes + kItemOverheadBytes : 0;
}

// etcd begins at -1, so that it accepts one Compact(0).
inline int64_t LastCompaction(const EtcdHead& head) { return head.has_compacted() ? head.compacted() : -1; }

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_OPERATIONS_H_
