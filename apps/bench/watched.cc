#include "apps/bench/watched.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/bench/client_load.h"

namespace troupe {
namespace {

constexpr int kCallers = 64;

// Returns a socket that is connected to host:port, or -1. Reads on it end now and then, so that nobody hangs.
int Connect(const std::string& address) {
  const size_t colon = address.rfind(':');
  addrinfo hints{}, *found = nullptr;
  hints.ai_socktype = SOCK_STREAM;
  if (getaddrinfo(address.substr(0, colon).c_str(), address.substr(colon + 1).c_str(), &hints, &found) != 0) return -1;
  const int fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const timeval patience = {.tv_sec = 0, .tv_usec = 200'000};
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  const bool connected = connect(fd, found->ai_addr, found->ai_addrlen) == 0;
  freeaddrinfo(found);
  if (connected) return fd;
  close(fd);
  return -1;
}

// Reads what a path gives until its end, or until `over`.
void Read(const std::string& address, const std::string& path, const std::atomic<bool>& over) {
  const int fd = Connect(address);
  if (fd < 0) return;
  const std::string request = absl::StrCat("GET ", path, " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
  char bytes[65536];
  ssize_t got = send(fd, request.data(), request.size(), MSG_NOSIGNAL);
  while (!over && (got > 0 || errno == EAGAIN)) got = recv(fd, bytes, sizeof bytes, 0);
  close(fd);
}

// Looks at the nodes as long as it lives.
class Onlookers {
 public:
  explicit Onlookers(const std::vector<std::string>& nodes) {
    for (const std::string& node : nodes) {
      threads_.emplace_back([this, node] {
        for (int tenths = 0; !over_; ++tenths) {
          if (tenths % 10 == 0) Read(node, "/metrics", over_);
          std::this_thread::sleep_for(std::chrono::milliseconds(100));
        }
      });
    }
    threads_.emplace_back([this, node = nodes.front()] { Read(node, "/api/v1/stream", over_); });
  }
  ~Onlookers() {
    over_ = true;
    for (std::thread& thread : threads_) thread.join();
  }

 private:
  std::atomic<bool> over_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace

absl::Status MeasureWatched(ThreeNodes& nodes, const BenchConfig& config, const std::atomic<bool>& stop,
                            LiveReport& report) {
  ClientLoad client(nodes.endpoints(), stop);
  for (const auto& [name, call] : {std::pair{"get", ClientCall::kGet}, {"set", ClientCall::kSet}}) {
    std::vector<double> unwatched, shares, chance;
    const auto measure = [&, call = call] {
      const LoadResult result = client.Run(call, kCallers, config.seconds);
      report.AddErrors(result.failed);
      return FiguresOf(result, 0).ops_per_s;
    };
    measure();
    for (int run = 0; run < config.runs && !stop; ++run) {
      // Before and after, so that a machine that becomes slower does not look like a cost.
      const double before = measure();
      double watched = 0;
      {
        const Onlookers onlookers(nodes.http_addresses());
        watched = measure();
      }
      const double after = measure();
      unwatched.push_back((before + after) / 2);
      shares.push_back(watched / unwatched.back());
      ShowRun(absl::StrCat("kv3.", name, "_watched.share"), shares.size(), shares.back(), "x");
      chance.push_back(after / before);
    }
    const std::string figure = absl::StrCat("kv3.", name);
    report.Add(Figure{absl::StrCat(figure, "_unwatched.per_s"), SpreadOf(unwatched), "ops/s"});
    report.Add(Figure{absl::StrCat(figure, "_watched.share"), SpreadOf(shares), "x"});
    report.Add(Figure{absl::StrCat(figure, "_by_chance.share"), SpreadOf(chance), "x"});
  }
  return stop ? absl::CancelledError("interrupted") : absl::OkStatus();
}

}  // namespace troupe
