// Converts the parts of requests and responses that only the client library itself needs.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_REQUEST_WIRE_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_REQUEST_WIRE_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clients/cpp/kv_api.h"
#include "clients/cpp/txn.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {

// Rounds up, so that a positive time does not become zero. A negative one does.
uint64_t ToMillis(absl::Duration duration);

// These move the strings out of `wire`.
KvApi::KeyValue TakeEntry(kv::v1::Entry& wire);
Txn::Result TakeTxnResult(kv::v1::TxnResponse& wire);

// Without a request ID.
absl::StatusOr<kv::v1::TxnRequest> TxnToWire(const Txn& txn);
// Any key of the transaction, to whose leader it is sent; empty if it has none.
std::string AnyKeyOf(const Txn& txn);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_REQUEST_WIRE_H_
