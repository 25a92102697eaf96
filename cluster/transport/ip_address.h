// IP addresses as text.
#ifndef TROUPE_CLUSTER_TRANSPORT_IP_ADDRESS_H_
#define TROUPE_CLUSTER_TRANSPORT_IP_ADDRESS_H_

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <string>

namespace troupe {

// Without the port; empty for another family. A port that listens on [::] sees IPv4 callers under mapped addresses,
// such as ::ffff:10.0.0.1. These are given as IPv4, so that a caller has one address in logs, limits and dials.
inline std::string IpAddressOf(const sockaddr_storage& address) {
  char text[INET6_ADDRSTRLEN] = "";
  if (address.ss_family == AF_INET) {
    inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in&>(address).sin_addr, text, sizeof text);
  } else if (address.ss_family == AF_INET6) {
    const in6_addr& ip = reinterpret_cast<const sockaddr_in6&>(address).sin6_addr;
    if (IN6_IS_ADDR_V4MAPPED(&ip)) {
      inet_ntop(AF_INET, &ip.s6_addr32[3], text, sizeof text);
    } else {
      inet_ntop(AF_INET6, &ip, text, sizeof text);
    }
  }
  return text;
}

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_IP_ADDRESS_H_
