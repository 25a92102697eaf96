#include "cluster/transport/accepted_connection.h"

#include <sys/socket.h>

#include "cluster/tls/tls_stream.h"
#include "cluster/transport/ip_address.h"

namespace troupe {
namespace {

std::string AddressOf(int fd) {
  sockaddr_storage peer{};
  socklen_t size = sizeof peer;
  if (getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) != 0) return "";
  return IpAddressOf(peer);
}

}  // namespace

RemotePeer RemotePeerOf(int fd, const TlsStream* tls) {
  return {.address = AddressOf(fd),
          .tls = tls != nullptr,
          .certificate = tls != nullptr ? tls->certificate() : std::nullopt};
}

}  // namespace troupe
