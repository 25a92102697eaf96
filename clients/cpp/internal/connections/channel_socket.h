// The TCP sockets under a gRPC channel. gRPC reports only whole messages, so only the kernel can tell a slow transfer
// from a connection that hangs.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CHANNEL_SOCKET_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CHANNEL_SOCKET_H_

#include <grpcpp/support/channel_arguments.h>

#include <cstdint>
#include <functional>
#include <optional>

#include "absl/time/time.h"

namespace troupe {

// Does not own the socket. It notices when gRPC has closed it, even if the descriptor has been reused.
class ChannelSocket {
 public:
  struct Traffic {
    uint64_t received = 0;      // in bytes
    uint64_t acknowledged = 0;  // the sent bytes that the other side's kernel has
    bool unread = false;        // whether received bytes wait for gRPC
    bool unsent = false;        // whether bytes wait for the link
    absl::Duration since_received;
  };

  explicit ChannelSocket(int fd);

  // None once the socket is closed, or if the kernel has no such counters.
  std::optional<Traffic> Measure() const;
  // gRPC then sees a broken connection.
  void Break() const;

 private:
  int fd_;
  uint64_t cookie_;
};

// Makes a channel with these arguments report each socket before it connects, on any thread.
void ObserveSockets(grpc::ChannelArguments& arguments, std::function<void(ChannelSocket)> observer);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CHANNEL_SOCKET_H_
