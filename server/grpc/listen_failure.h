// Finds out why a port cannot be had, which gRPC does not say.
#ifndef TROUPE_SERVER_GRPC_LISTEN_FAILURE_H_
#define TROUPE_SERVER_GRPC_LISTEN_FAILURE_H_

#include <string>

#include "absl/status/status.h"

namespace troupe {

// Takes `host_port` for a moment and releases it again. Each error says in a second, indented line what to do. May
// block for a second.
//   kUnavailable:      the port is taken. The message says by whom where that can be known, by name if it is a node.
//   kInvalidArgument:  there is no such host, or it is no address of this machine.
//   kPermissionDenied: only root may have the port.
absl::Status CheckCanListen(const std::string& host_port);

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_LISTEN_FAILURE_H_
