#ifndef TROUPE_KVSTORE_ETCD_OWNER_OWNER_OPTIONS_H_
#define TROUPE_KVSTORE_ETCD_OWNER_OWNER_OPTIONS_H_

#include "absl/time/time.h"
#include "kvstore/etcd/model/limits.h"

namespace troupe::etcd {

struct OwnerOptions {
  WorkLimits limits = {};
  // Running reads get this long after a compaction.
  absl::Duration purge_delay = absl::Minutes(1);
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_OWNER_OPTIONS_H_
