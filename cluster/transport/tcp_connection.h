// A lane's connection with the TCP framing of lane_socket.h, driven by the lane's loop.
#ifndef TROUPE_CLUSTER_TRANSPORT_TCP_CONNECTION_H_
#define TROUPE_CLUSTER_TRANSPORT_TCP_CONNECTION_H_

#include <memory>

#include "absl/status/statusor.h"
#include "cluster/transport/accepted_connection.h"
#include "cluster/transport/lane_connection.h"

namespace troupe {

// Both functions must be called on `loop`.

// Takes over a socket whose greeting has been read.
std::shared_ptr<LaneConnection> AcceptTcp(AcceptedConnection accepted, EventLoop& loop);

// Starts to connect, and sends the greeting and `first` when connected. Returns kNotFound if that fails at once.
// It uses TLS unless `tls` is null.
absl::StatusOr<std::shared_ptr<LaneConnection>> DialTcp(const SocketAddress& address, const TlsContext* tls, Lane lane,
                                                        const LaneMessage& first, EventLoop& loop);

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_TCP_CONNECTION_H_
