#include "server/runtime/limit_monitor.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/health/health.h"
#include "cluster/pubsub/broker.h"
#include "cluster/pubsub/pubsub.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/virtual_runtime.h"
#include "kvstore/etcd/etcd_service.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/owner/keyspace_host.h"
#include "kvstore/locks/lock_service.h"
#include "kvstore/service/kv_session.h"
#include "kvstore/watch/watch_service.h"
#include "server/etcd/etcd_server.h"
#include "server/grpc/grpc_server.h"
#include "server/http/door.h"
#include "server/http/process_stats.h"
#include "server/node/node.h"
#include "server/websocket/websocket_server.h"
#include "support/text.h"

namespace troupe {
namespace {

// Counting the descriptors takes time in proportion to their number.
constexpr uint64_t kTicksPerLimitCheck = 5;
// A node with more actors searches their mailboxes less often, and follows the full ones in between.
constexpr uint64_t kSearchedMailboxesPerCheck = 100'000;

constexpr char kSpread[] = "spread the clients over more nodes, or find the one that holds so many";
constexpr char kSpreadCalls[] =
    "spread subscriptions and other open calls over more connections, client hosts or nodes";
constexpr char kRaise[] = "raise the hard limit of open files (LimitNOFILE, ulimit -Hn), and restart the node";

constexpr Capacity kGrpcCalls{.what = "gRPC calls and streams", .remedy = kSpreadCalls};
constexpr Capacity kSessionCalls{.what = "calls of all sessions", .remedy = kSpread};
constexpr Capacity kWebSocketCalls{.what = "WebSocket calls and streams", .remedy = kSpreadCalls};
constexpr Capacity kHttpConnections{.what = "HTTP connections and streams", .remedy = kSpread};
constexpr Capacity kOpenEtcdCalls{.what = "etcd calls and streams", .remedy = kSpread};
constexpr Capacity kMailboxMessages{.what = "messages in a mailbox",
                                    .of = "actor",
                                    .remedy = "send less at once, or spread the work over more actors or nodes"};

std::vector<ActorId> FindFullMailboxes(ActorSystem& system) {
  std::vector<ActorId> full;
  for (const std::shared_ptr<LocalCell>& cell : system.host().AllCells()) {
    const ActorInfo info = cell->Info();
    if (Capacity::IsNear(info.mailbox_depth, info.mailbox_capacity)) full.push_back(info.id);
  }
  return full;
}

}  // namespace

void LimitMonitor::Tick() {
  if (ticks_++ % kTicksPerLimitCheck != 0) return;
  CheckServers();
  CheckServices();
  ReportCalls();
  ReportMailboxes();
  for (const CapacityUse& use : reports_.EndPeriod()) CheckReported(use);
}

void LimitMonitor::CheckServers() {
  if (const std::optional<ProcessStats> process = ReadProcessStats()) {
    Check("file descriptors", process->open_fds, process->max_fds, kRaise);
  }
  const uint64_t max_websockets = servers_.websocket.max_connections();
  Check("WebSockets", servers_.websocket.stats().connections, max_websockets,
        max_websockets < WebSocketServer::kMaxConnections ? kRaise : kSpread);
}

void LimitMonitor::CheckServices() {
  Check("watches", node_.watch().stats().watchers, WatchLimits().watchers, kSpread);
  Check("waiting lock calls", node_.locks().waiters(), LockService::kMaxWaiters, kSpread);
  Check("subscriptions", node_.pubsub().stats().subscriptions, pubsub::Broker::kMaxSubscriptions, kSpread);
  Check("durable actor types", node_.virtual_actors().hosts().catalog().size(), durable::kMaxDurableTypes,
        "run `troupe actor forget TYPE` for the types that are no longer used");
  CheckPercent("etcd watches", node_.etcd().counters().watch_memory_percent, kSpread);
  std::pair<uint64_t, std::string> most_leases;
  for (const etcd::OwnedKeyspace& owned : node_.etcd().host().Owned()) {
    if (owned.head.leases() > most_leases.first) most_leases = {owned.head.leases(), owned.name};
  }
  Check("etcd leases", most_leases.first, etcd::WorkLimits().leases,
        absl::StrCat("revoke unused leases of keyspace ", most_leases.second, ", or let its keys share leases"));
}

void LimitMonitor::ReportCalls() const {
  kGrpcCalls.Report(servers_.grpc.PercentOfCallsUsed(), 100);
  kSessionCalls.Report(servers_.sessions.calls, servers_.sessions.limits.calls);
  kSessionCalls.Report(servers_.sessions.bytes, servers_.sessions.limits.bytes);
  kWebSocketCalls.Report(servers_.websocket.PercentOfCallsUsed(), 100);
  if (servers_.http != nullptr) kHttpConnections.Report(servers_.http->percent_used(), 100);
  if (servers_.etcd_api != nullptr) kOpenEtcdCalls.Report(servers_.etcd_api->PercentOfCallsUsed(), 100);
}

void LimitMonitor::ReportMailboxes() {
  ActorSystem& system = node_.system();
  mailbox_search_credit_ += kSearchedMailboxesPerCheck;
  if (mailbox_search_credit_ >= system.stats().alive) {
    mailbox_search_credit_ = 0;
    full_mailboxes_ = FindFullMailboxes(system);
  }
  for (const ActorId id : full_mailboxes_) {
    const std::shared_ptr<LocalCell> cell = system.Find(id);
    if (cell == nullptr) continue;
    const ActorInfo info = cell->Info();
    kMailboxMessages.Report(info.mailbox_depth, info.mailbox_capacity, info.name.empty() ? info.type : info.name);
  }
}

void LimitMonitor::CheckReported(const CapacityUse& use) {
  const Capacity& capacity = *use.capacity;
  if (use.name.empty()) return CheckPercent(capacity.what, use.percent, capacity.remedy);
  std::string details = absl::StrCat(use.percent, "% used by ", capacity.of, " ", AsWord(use.name));
  if (capacity.private_names && access_control_) {
    const std::string warned = use.percent >= Capacity::kWarnFromPercent ? use.name : "";
    if (std::exchange(logged_names_[&capacity], warned) != warned && !warned.empty()) {
      LOG(WARNING) << capacity.what << ": " << details;
    }
    details = absl::StrCat(use.percent, "% used; the node's log names the ", capacity.of);
  }
  CheckPercent(capacity.what, use.percent, capacity.remedy, details);
}

void LimitMonitor::Check(const std::string& what, uint64_t used, uint64_t limit, const std::string& remedy) {
  CheckPercent(what, 100 * used / std::max<uint64_t>(limit, 1), remedy, absl::StrCat(used, " of ", limit));
}

void LimitMonitor::CheckPercent(const std::string& what, uint64_t percent, const std::string& remedy,
                                const std::string& details) {
  // The alert TroupeNearLimit matches this suffix.
  const std::string subject = what + " limit";
  if (percent >= Capacity::kWarnFromPercent) {
    node_.health().Warn(subject, {.summary = absl::StrCat("the ", what, " are near their limit"),
                                  .remedy = remedy,
                                  .details = details.empty() ? absl::StrCat(percent, "% used") : details});
  } else if (percent < Capacity::kWarnUntilPercent) {
    node_.health().EndWarning(subject, absl::StrCat("the ", what, " are well below their limit again"));
  }
}

}  // namespace troupe
