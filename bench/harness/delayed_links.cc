#include "bench/harness/delayed_links.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <deque>
#include <memory>
#include <stop_token>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bench/harness/load_result.h"
#include "support/file.h"

namespace troupe {
namespace {

using RelaySocket = std::shared_ptr<file::Descriptor>;

// One direction of a relayed connection.
class DelayLine {
 public:
  DelayLine(RelaySocket from, RelaySocket to) : from_(std::move(from)), to_(std::move(to)) {
    const int on = 1;
    setsockopt(to_->get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  }

  // -1, which poll ignores, if it takes no input now.
  int input() const { return ended_ || in_flight_.size() >= kMaxReadsInFlight ? -1 : from_->get(); }
  SteadyTime next_arrival() const { return in_flight_.empty() ? SteadyTime::max() : in_flight_.front().first; }
  bool done() const { return ended_ && in_flight_.empty(); }

  void Receive(SteadyTime arrival) {
    char buffer[64 << 10];
    const ssize_t size = recv(from_->get(), buffer, sizeof(buffer), MSG_DONTWAIT);
    if (size > 0) in_flight_.emplace_back(arrival, std::string(buffer, static_cast<size_t>(size)));
    ended_ = size == 0 || (size < 0 && errno != EAGAIN);
  }

  void Deliver(SteadyTime now) {
    while (next_arrival() <= now) {
      auto& [arrival, data] = in_flight_.front();
      const ssize_t sent = send(to_->get(), data.data(), data.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
      if (sent == std::ssize(data) || (sent < 0 && errno != EAGAIN)) {
        in_flight_.pop_front();
      } else {
        data.erase(0, static_cast<size_t>(std::max<ssize_t>(sent, 0)));
        arrival = now + std::chrono::milliseconds(1);
      }
    }
    if (done()) shutdown(to_->get(), SHUT_WR);
  }

 private:
  static constexpr size_t kMaxReadsInFlight = 4096;

  RelaySocket from_, to_;
  std::deque<std::pair<SteadyTime, std::string>> in_flight_;
  bool ended_ = false;
};

RelaySocket NewRelaySocket() {
  return std::make_shared<file::Descriptor>(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
}

bool BindFreePort(const RelaySocket& bound, sockaddr_in& address) {
  address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t size = sizeof(address);
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  return bind(bound->get(), generic, size) == 0 && getsockname(bound->get(), generic, &size) == 0;
}

void AcceptRelayed(int listener, const sockaddr_in& target, std::vector<DelayLine>& lines) {
  const auto caller = std::make_shared<file::Descriptor>(accept4(listener, nullptr, nullptr, SOCK_CLOEXEC));
  const RelaySocket node = NewRelaySocket();
  if (caller->get() < 0 || connect(node->get(), reinterpret_cast<const sockaddr*>(&target), sizeof(target)) != 0)
    return;
  lines.emplace_back(caller, node);
  lines.emplace_back(node, caller);
}

void RunRelay(const std::stop_token& stop, int listener, const sockaddr_in& target,
              const std::atomic<int64_t>& one_way_nanos) {
  std::vector<DelayLine> lines;
  while (!stop.stop_requested()) {
    std::vector<pollfd> inputs = {{.fd = listener, .events = POLLIN}};
    SteadyTime wake = SteadyAfter(absl::Milliseconds(100));
    for (const DelayLine& line : lines) {
      inputs.push_back({.fd = line.input(), .events = POLLIN});
      wake = std::min(wake, line.next_arrival());
    }
    const timespec timeout = absl::ToTimespec(std::max(absl::FromChrono(wake - SteadyNow()), absl::ZeroDuration()));
    ppoll(inputs.data(), inputs.size(), &timeout, nullptr);
    const SteadyTime now = SteadyNow();
    for (size_t i = 0; i < lines.size(); ++i) {
      if (inputs[i + 1].revents != 0) lines[i].Receive(now + std::chrono::nanoseconds(one_way_nanos.load()));
      lines[i].Deliver(now);
    }
    std::erase_if(lines, [](const DelayLine& line) { return line.done(); });
    if (inputs[0].revents != 0) AcceptRelayed(listener, target, lines);
  }
}

}  // namespace

absl::StatusOr<DelayedLinks::Route> DelayedLinks::AddRoute() {
  const RelaySocket listener = NewRelaySocket();
  sockaddr_in relay = {}, target = {};
  if (!BindFreePort(listener, relay) || listen(listener->get(), SOMAXCONN) != 0 ||
      !BindFreePort(NewRelaySocket(), target)) {
    return absl::ErrnoToStatus(errno, "cannot start a relay");
  }
  relays_.emplace_back([this, listener, target](const std::stop_token& stop) {
    RunRelay(stop, listener->get(), target, one_way_nanos_);
  });
  return Route{absl::StrCat("127.0.0.1:", ntohs(relay.sin_port)), absl::StrCat("127.0.0.1:", ntohs(target.sin_port))};
}

}  // namespace troupe
