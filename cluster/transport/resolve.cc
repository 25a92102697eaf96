#include "cluster/transport/resolve.h"

#include <netdb.h>
#include <pthread.h>

#include <atomic>
#include <cstring>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr int kMaxLookups = 64;

}  // namespace

absl::StatusOr<std::vector<SocketAddress>> LookUp(const std::string& host_port, int flags) {
  const size_t colon = host_port.rfind(':');
  std::string host = host_port.substr(0, colon);
  if (host.size() >= 2 && host.front() == '[') host = host.substr(1, host.size() - 2);
  const std::string port = colon == std::string::npos ? "" : host_port.substr(colon + 1);
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  if (const int failed = getaddrinfo(host.c_str(), port.c_str(), &hints, &found); failed != 0) {
    return absl::UnavailableError(gai_strerror(failed));
  }
  std::vector<SocketAddress> addresses;
  for (const addrinfo* address = found; address != nullptr; address = address->ai_next) {
    SocketAddress& copy = addresses.emplace_back();
    copy.size = address->ai_addrlen;
    std::memcpy(&copy.storage, address->ai_addr, address->ai_addrlen);
  }
  freeaddrinfo(found);
  return addresses;
}

void Resolve(const std::string& host_port, const std::shared_ptr<EventLoop>& loop,
             std::function<void(absl::StatusOr<std::vector<SocketAddress>>)> done) {
  static std::atomic<int> lookups{0};
  absl::StatusOr<std::vector<SocketAddress>> numeric = LookUp(host_port, AI_NUMERICHOST);
  if (!numeric.ok() && lookups.fetch_add(1) < kMaxLookups) {
    std::thread([host_port, weak = std::weak_ptr(loop), done = std::move(done)]() mutable {
      pthread_setname_np(pthread_self(), "resolver");  // with the name of its loop, the metrics would take it for one
      absl::StatusOr<std::vector<SocketAddress>> found = LookUp(host_port, 0);
      --lookups;
      if (const std::shared_ptr<EventLoop> loop = weak.lock()) {
        loop->Post([done = std::move(done), found = std::move(found)]() mutable { done(std::move(found)); });
      }
    }).detach();
    return;
  }
  if (!numeric.ok()) {
    --lookups;
    numeric = absl::UnavailableError("too many names are being looked up");
  }
  loop->Post([done = std::move(done), numeric = std::move(numeric)]() mutable { done(std::move(numeric)); });
}

}  // namespace troupe
