// Gives a client's write the identity by which a shard tells its retry from another write with the same request ID.
#ifndef TROUPE_KVSTORE_SERVICE_REQUEST_IDENTITY_H_
#define TROUPE_KVSTORE_SERVICE_REQUEST_IDENTITY_H_

#include "absl/status/status.h"
#include "kvstore/replica/commands/requests.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {

// The request's ID, or null if it has none.
template <typename Request>
const kv::v1::RequestId* IdIn(const Request& request) {
  return request.has_request_id() ? &request.request_id() : nullptr;
}

// Checks `id`, which may be null, and sets `request.id` with the fingerprint of the writes and the nonce. Call it on
// the whole request as the client has sent it: the guards of leases and the division among shards differ between
// retries.
absl::Status IdentifyWrite(const kv::v1::RequestId* id, WriteKeys& request);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_REQUEST_IDENTITY_H_
