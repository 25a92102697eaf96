#ifndef TROUPE_KVSTORE_SERVICE_SHARDS_UNKNOWN_H_
#define TROUPE_KVSTORE_SERVICE_SHARDS_UNKNOWN_H_

#include "absl/status/status.h"

namespace troupe {

inline absl::Status ShardsUnknown() {
  return absl::UnavailableError("this node has not received the cluster map yet; try again, or ask another node");
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_SHARDS_UNKNOWN_H_
