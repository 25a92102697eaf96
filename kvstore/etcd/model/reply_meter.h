// Measures the ranges of a Txn that writes. They are read after the commit, when it is too late to refuse the request.
// The sizes are upper bounds of what RangeAssembly holds.
//
// A range at a past revision may have to pass any number of deleted keys, so it is measured in steps.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_REPLY_METER_H_
#define TROUPE_KVSTORE_ETCD_MODEL_REPLY_METER_H_

#include <cstddef>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/etcd/model/range_tally.h"
#include "kvstore/etcd/model/row_draft.h"

namespace troupe::etcd {

class ReplyMeter {
 public:
  // Whether these operations write, and have ranges that might not fit in the reply. It reads no rows.
  static bool IsNeeded(const std::vector<const etcdserverpb::RequestOp*>& path, const RowDraft& draft);

  ReplyMeter(const RowDraft& draft, PastTallies& tallies)
      : draft_(draft), tallies_(tallies), current_(draft.NewReader()), stored_(draft.source()) {}

  // The bytes of a range that runs after the draft's writes so far. It stops counting above the limit of a reply.
  // Fails with StillMeasuring() at the end of a step.
  absl::StatusOr<size_t> Measure(const etcdserverpb::RangeRequest& range);

 private:
  absl::StatusOr<size_t> MeasureCurrent(const etcdserverpb::RangeRequest& range);
  absl::StatusOr<size_t> MeasurePast(const etcdserverpb::RangeRequest& range);
  // Returns whether further keys matter.
  bool Add(const etcdserverpb::RangeRequest& range, std::string_view key, const KeyMetadata& metadata,
           RangeTally& tally) const;

  const RowDraft& draft_;
  PastTallies& tallies_;
  RowReader current_;
  RowReader stored_;      // for past revisions
  size_t past_keys_ = 0;  // visited in this step
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_REPLY_METER_H_
