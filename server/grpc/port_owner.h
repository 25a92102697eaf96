#ifndef TROUPE_SERVER_GRPC_PORT_OWNER_H_
#define TROUPE_SERVER_GRPC_PORT_OWNER_H_

#include <string>

namespace troupe {

// Returns the process that keeps this machine from listening at `host_port` (HOST:PORT, TCP), such as "pid 812
// (redis-server)". Returns nothing when there is none or it cannot be known: only root sees the sockets of another
// user's process, and nobody sees those in another container. Reads all of /proc, so call this only on the way to an
// error message.
std::string DescribePortOwner(const std::string& host_port);

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_PORT_OWNER_H_
