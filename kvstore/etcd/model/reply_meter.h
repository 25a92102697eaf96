// Measures the ranges of a Txn that writes. They are read after the commit, when it is too late to refuse the request.
// The sizes are upper bounds of what RangeAssembly holds.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_REPLY_METER_H_
#define TROUPE_KVSTORE_ETCD_MODEL_REPLY_METER_H_

#include <cstddef>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/etcd/model/row_draft.h"

namespace troupe::etcd {

class ReplyMeter {
 public:
  // Whether these operations write, and have ranges that might not fit in the reply. It reads no rows.
  static bool IsNeeded(const std::vector<const etcdserverpb::RequestOp*>& path, const RowDraft& draft);

  explicit ReplyMeter(const RowDraft& draft) : draft_(draft), current_(draft.NewReader()), stored_(draft.source()) {}

  // The bytes of a range that runs after the draft's writes so far. It stops counting above the limit of a reply.
  absl::StatusOr<size_t> Measure(const etcdserverpb::RangeRequest& range);

 private:
  const RowDraft& draft_;
  RowReader current_;
  RowReader stored_;  // for past revisions
  size_t visited_keys_ = 0;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_REPLY_METER_H_
