// The settings of every TCP connection of a node, to peers and to callers.
#ifndef TROUPE_CLUSTER_TRANSPORT_SOCKET_OPTIONS_H_
#define TROUPE_CLUSTER_TRANSPORT_SOCKET_OPTIONS_H_

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

namespace troupe {

// Detects a host that vanishes: an idle connection is probed after 10 s and then every 5 s, and is closed after 30 s
// without a reply. So is one whose data is not acknowledged for 30 s. Small messages are sent at once.
inline void PrepareSocket(int fd) {
  const auto set = [fd](int level, int option, int value) { setsockopt(fd, level, option, &value, sizeof value); };
  set(IPPROTO_TCP, TCP_NODELAY, 1);
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, 10);
  set(IPPROTO_TCP, TCP_KEEPINTVL, 5);
  set(IPPROTO_TCP, TCP_KEEPCNT, 4);  // agrees with TCP_USER_TIMEOUT, which overrides it
  set(IPPROTO_TCP, TCP_USER_TIMEOUT, 30'000);
}

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_SOCKET_OPTIONS_H_
