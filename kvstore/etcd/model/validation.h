// The checks of a request that need no state, with etcd's errors in etcd's order.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_VALIDATION_H_
#define TROUPE_KVSTORE_ETCD_MODEL_VALIDATION_H_

#include <cstddef>
#include <string_view>

#include "absl/status/status.h"
#include "troupe/etcd/v3/etcd.pb.h"

namespace troupe::etcd {

absl::Status Validate(const etcdserverpb::RangeRequest& request);
absl::Status Validate(const etcdserverpb::PutRequest& request);
absl::Status Validate(const etcdserverpb::DeleteRangeRequest& request);
absl::Status Validate(const etcdserverpb::TxnRequest& request);

// About how much more memory it takes than its wire form.
size_t ParsedOverheadBytes(const etcdserverpb::TxnRequest& request);

// Whether no branch, at any depth, puts or deletes.
bool IsReadOnly(const etcdserverpb::TxnRequest& request);

absl::Status CheckKeyspaceName(std::string_view name);

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_VALIDATION_H_
