#include "cluster/transport/listen.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/transport/ip_address.h"
#include "cluster/transport/resolve.h"

namespace troupe {
namespace {

constexpr int kBacklog = 1024;

// Returns the socket, or -1 with errno.
int ListenAtOne(SocketAddress address, in_port_t port) {
  const int fd = socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return -1;
  const int on = 1;
  // Connections of a node that has just ended must not keep its successor from the port.
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  // [::] takes both families, whatever the machine's net.ipv6.bindv6only says.
  const int off = 0;
  if (address.storage.ss_family == AF_INET6) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
  // The port is at one place in addresses of both families.
  if (port != 0) reinterpret_cast<sockaddr_in&>(address.storage).sin_port = port;
  if (bind(fd, reinterpret_cast<sockaddr*>(&address.storage), address.size) == 0 && listen(fd, kBacklog) == 0)
    return fd;
  const int error = errno;
  close(fd);
  errno = error;
  return -1;
}

bool LacksAddress(int error) { return error == EADDRNOTAVAIL || error == EAFNOSUPPORT; }

in_port_t PortOf(int fd) {
  sockaddr_storage bound{};
  socklen_t size = sizeof bound;
  getsockname(fd, reinterpret_cast<sockaddr*>(&bound), &size);
  return reinterpret_cast<sockaddr_in&>(bound).sin_port;
}

}  // namespace

absl::StatusOr<ListeningSockets> ListenAt(const std::string& host_port) {
  const absl::StatusOr<std::vector<SocketAddress>> addresses = LookUp(host_port, AI_PASSIVE);
  if (!addresses.ok()) {
    return absl::InvalidArgumentError(absl::StrCat("cannot listen at ", host_port, ": ", addresses.status().message()));
  }
  std::vector<int> sockets;
  int error = 0;
  for (const SocketAddress& address : *addresses) {
    // All addresses get the port that the first has found free.
    const int fd = ListenAtOne(address, sockets.empty() ? in_port_t{0} : PortOf(sockets.front()));
    if (fd >= 0) {
      sockets.push_back(fd);
      continue;
    }
    error = errno;
    // A machine without IPv6 may still have a name for it.
    if (LacksAddress(error)) continue;
    for (const int taken : std::exchange(sockets, {})) close(taken);
    break;
  }
  if (sockets.empty()) {
    // All interfaces of a machine without IPv6 are those of IPv4.
    if (LacksAddress(error) && IpAddressOf(addresses->front().storage) == "::") {
      return ListenAt("0.0.0.0" + host_port.substr(host_port.rfind(':')));
    }
    return absl::UnavailableError(absl::StrCat("cannot listen at ", host_port, ": ", std::strerror(error)));
  }
  const uint16_t port = ntohs(PortOf(sockets.front()));
  return ListeningSockets{std::move(sockets), absl::StrCat(host_port.substr(0, host_port.rfind(':')), ":", port)};
}

}  // namespace troupe
