#include "bench/harness/http_get.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>

#include "absl/strings/str_cat.h"

namespace troupe::bench {
namespace {

constexpr size_t kMaxResponseBytes = 4 << 20;

// Returns a socket whose reads time out, or -1.
int ConnectTo(const std::string& address) {
  const size_t colon = address.rfind(':');
  addrinfo hints{}, *found = nullptr;
  hints.ai_socktype = SOCK_STREAM;
  if (getaddrinfo(address.substr(0, colon).c_str(), address.substr(colon + 1).c_str(), &hints, &found) != 0) return -1;
  const int fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const timeval timeout = {.tv_sec = 0, .tv_usec = 200'000};
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  const bool connected = connect(fd, found->ai_addr, found->ai_addrlen) == 0;
  freeaddrinfo(found);
  if (connected) return fd;
  close(fd);
  return -1;
}

}  // namespace

std::string HttpGet(const std::string& address, const std::string& path, const std::function<bool()>& over) {
  std::string response;
  const int fd = ConnectTo(address);
  if (fd < 0) return response;
  const std::string request = absl::StrCat("GET ", path, " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
  char bytes[65536];
  for (bool open = send(fd, request.data(), request.size(), MSG_NOSIGNAL) > 0; open && !over();) {
    const ssize_t got = recv(fd, bytes, sizeof bytes, 0);
    open = got > 0 || (got < 0 && errno == EAGAIN);
    if (got > 0) response.append(bytes, std::min(static_cast<size_t>(got), kMaxResponseBytes - response.size()));
  }
  close(fd);
  return response;
}

}  // namespace troupe::bench
