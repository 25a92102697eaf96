// The status of a gRPC call as an absl::Status.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_GRPC_STATUS_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_GRPC_STATUS_H_

#include <grpcpp/support/status.h>

#include "absl/status/status.h"
#include "proto/rpc_status.h"

namespace troupe {

// With the details that came in the trailers. Both libraries use the same numbers for codes.
inline absl::Status ToAbsl(const grpc::Status& status) {
  absl::Status result = StatusFromWire(status.error_code(), status.error_message());
  AddDetails(status.error_details(), result);
  return result;
}

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_GRPC_STATUS_H_
