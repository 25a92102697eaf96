#include "server/websocket/websocket_server.h"

#include <sys/resource.h>

#include <algorithm>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "absl/synchronization/notification.h"
#include "absl/time/clock.h"
#include "server/websocket/websocket_connection.h"

namespace troupe {
namespace {

constexpr Duration kDeadlinePeriod = absl::Milliseconds(200);
constexpr Duration kStopPoll = absl::Milliseconds(5);
// Time for clients to read the last frames of a node that stops.
constexpr Duration kFarewell = absl::Milliseconds(200);

size_t ConnectionLimit() {
  rlimit descriptors{};
  if (getrlimit(RLIMIT_NOFILE, &descriptors) != 0) return WebSocketServer::kMaxConnections;
  return std::min<rlim_t>(WebSocketServer::kMaxConnections, descriptors.rlim_cur / 8);
}

std::shared_ptr<WebSocketLedger> LedgerFor(const RpcLimits& limits) {
  Amounts held = limits.held;
  held[static_cast<size_t>(Held::kCalls)] = WebSocketServer::kMaxCalls;
  return std::make_shared<WebSocketLedger>(held, limits.min_connection_share);
}

bool PollUntil(Instant deadline, const std::function<bool()>& done) {
  while (!done() && EventLoop::Now() < deadline) absl::SleepFor(kStopPoll);
  return done();
}

}  // namespace

class WebSocketServer::Impl {
 public:
  Impl(const ClientMethods& methods, const RpcLimits& limits, std::string node_name)
      : endpoint_{.loop = loop_,
                  .methods = WebSocketMethods(methods, limits.message_bytes),
                  .ledger = LedgerFor(limits),
                  .node_name = std::move(node_name),
                  .input_budget = CallBudget(limits.held, limits.min_connection_share)} {}
  ~Impl() {
    ForAllAndWait(&WebSocketConnection::End);
    loop_.Stop();
  }

  WebSocketLedger& ledger() const { return *endpoint_.ledger; }
  size_t limit() const { return limit_; }
  size_t PercentOfCallsUsed() const {
    return std::max(ledger().budget.PercentUsed(), endpoint_.input_budget.PercentUsed());
  }
  bool HasRoom() const { return ledger().stats.connections < limit_; }

  void Serve(int fd, std::string first_bytes, RemotePeer peer, std::shared_ptr<void> reservation) {
    ++ledger().stats.connections;
    loop_.Post([this, fd, first_bytes = std::move(first_bytes), peer = std::move(peer),
                reservation = std::move(reservation)] { Add(fd, first_bytes, peer, reservation); });
  }

  // Connections that come later are closed at once.
  void ForAllAndWait(void (WebSocketConnection::*function)()) {
    absl::Notification done;
    loop_.Post([&] {
      stopping_ = true;
      ForAll(function);
      done.Notify();
    });
    done.WaitForNotification();
  }

  bool AllClosing() {
    bool closing = false;
    absl::Notification done;
    loop_.Post([&] {
      closing = std::ranges::all_of(connections_, [](const auto& entry) { return entry.second->said_goodbye(); });
      done.Notify();
    });
    done.WaitForNotification();
    return closing;
  }

 private:
  void Add(int fd, const std::string& first_bytes, const RemotePeer& peer, const std::shared_ptr<void>& reservation) {
    EvictIfTooManyAnonymous();
    const uint64_t id = next_id_++;
    const auto connection = std::make_shared<WebSocketConnection>(endpoint_, fd, peer, [this, id, reservation] {
      connections_.erase(id);
      --ledger().stats.connections;
    });
    connections_.emplace(id, connection);
    if (stopping_ || connections_.size() > limit_) return connection->Evict();
    connection->Begin(first_bytes);
    if (!std::exchange(checking_, true)) CheckDeadlines();
  }

  void EvictIfTooManyAnonymous() {
    const auto anonymous = [](const auto& entry) { return !entry.second->authenticated(); };
    const auto count = static_cast<size_t>(std::ranges::count_if(connections_, anonymous));
    if (count == 0 || count < limit_ / 4) return;
    const std::shared_ptr<WebSocketConnection> oldest = std::ranges::find_if(connections_, anonymous)->second;
    oldest->Evict();
  }

  void CheckDeadlines() {
    ForAll(&WebSocketConnection::CheckDeadlines);
    checking_ = !connections_.empty();
    if (checking_) loop_.PostAfter(kDeadlinePeriod, [this] { CheckDeadlines(); });
  }

  void ForAll(void (WebSocketConnection::*function)()) {
    for (auto next = connections_.begin(); next != connections_.end();) {
      const std::shared_ptr<WebSocketConnection> connection = (next++)->second;  // it may remove itself
      (*connection.*function)();
    }
  }

  const size_t limit_ = ConnectionLimit();
  EventLoop loop_{"websocket_loop"};
  // Only the loop's thread changes these.
  WebSocketConnection::Endpoint endpoint_;
  std::map<uint64_t, std::shared_ptr<WebSocketConnection>> connections_;  // oldest first
  uint64_t next_id_ = 0;
  bool checking_ = false;
  bool stopping_ = false;
};

WebSocketServer::WebSocketServer(const ClientMethods& methods, const RpcLimits& limits, std::string node_name)
    : impl_(std::make_unique<Impl>(methods, limits, std::move(node_name))) {}

WebSocketServer::~WebSocketServer() = default;

size_t WebSocketServer::max_connections() const { return impl_->limit(); }

bool WebSocketServer::HasRoom() const { return impl_->HasRoom(); }

WebSocketStats& WebSocketServer::stats() { return impl_->ledger().stats; }
size_t WebSocketServer::PercentOfCallsUsed() const { return impl_->PercentOfCallsUsed(); }

void WebSocketServer::Serve(int fd, std::string first_bytes, RemotePeer peer, std::shared_ptr<void> reservation) {
  impl_->Serve(fd, std::move(first_bytes), std::move(peer), std::move(reservation));
}

void WebSocketServer::Drain() { impl_->ForAllAndWait(&WebSocketConnection::Drain); }

bool WebSocketServer::Stop(Instant deadline) {
  Drain();
  if (!PollUntil(deadline + -kFarewell, [this] { return impl_->AllClosing(); })) {
    impl_->ForAllAndWait(&WebSocketConnection::CutOff);
  }
  (void)PollUntil(std::min(deadline, EventLoop::Now() + kFarewell), [this] { return stats().connections == 0; });
  impl_->ForAllAndWait(&WebSocketConnection::End);
  return PollUntil(deadline, [this] { return impl_->ledger().unary_calls == 0; });
}

}  // namespace troupe
