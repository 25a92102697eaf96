// What a ReplyMeter has counted. A request keeps it from one batch to the next.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_RANGE_TALLY_H_
#define TROUPE_KVSTORE_ETCD_MODEL_RANGE_TALLY_H_

#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"

namespace troupe::etcd {

struct RangeTally {
  size_t items = 0;
  size_t bytes = 0;
  size_t largest_item = 0;
  std::optional<std::string> next_key;  // none once the range is measured
};

// The ranges at past revisions, which no write changes, by their serialized requests.
using PastTallies = std::map<std::string, RangeTally>;

// The request has had its turn. Evaluate it again with the same tallies.
inline absl::Status StillMeasuring() { return absl::AbortedError("the reply is not measured yet"); }
inline bool IsStillMeasuring(const absl::Status& status) { return !status.ok() && status == StillMeasuring(); }

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_RANGE_TALLY_H_
