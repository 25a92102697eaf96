// One call of KvService.DeleteRange. The token holds all progress, so any node can continue.
//
// The first call records each shard's revision. Every later one lists up to four pages of the keys that are no newer,
// in different shards, and deletes each key on the condition that it has not changed. A repeated call therefore deletes
// nothing new.
#ifndef TROUPE_KVSTORE_SERVICE_DELETE_RANGE_H_
#define TROUPE_KVSTORE_SERVICE_DELETE_RANGE_H_

#include "cluster/operators/done.h"
#include "kvstore/service/router.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {

void ContinueDeleteRange(Router& router, const kv::v1::DeleteRangeRequest& request, Duration timeout,
                         Done<kv::v1::DeleteRangeResponse> done);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_DELETE_RANGE_H_
