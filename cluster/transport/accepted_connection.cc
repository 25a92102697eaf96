#include "cluster/transport/accepted_connection.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "cluster/tls/tls_stream.h"

namespace troupe {
namespace {

std::string AddressOf(int fd) {
  sockaddr_storage peer{};
  socklen_t size = sizeof peer;
  if (getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) != 0) return "";
  char text[INET6_ADDRSTRLEN] = "";
  if (peer.ss_family == AF_INET) {
    inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in&>(peer).sin_addr, text, sizeof text);
  } else if (peer.ss_family == AF_INET6) {
    inet_ntop(AF_INET6, &reinterpret_cast<const sockaddr_in6&>(peer).sin6_addr, text, sizeof text);
  }
  return text;
}

}  // namespace

RemotePeer RemotePeerOf(int fd, const TlsStream* tls) {
  return {.address = AddressOf(fd),
          .tls = tls != nullptr,
          .certificate = tls != nullptr ? tls->certificate() : std::nullopt};
}

}  // namespace troupe
