// Warns before a node runs out of something. It measures what the node counts anyway, such as connections and watches.
// Queues and single objects report themselves: see cluster/health/capacity.h.
#ifndef TROUPE_SERVER_RUNTIME_LIMIT_MONITOR_H_
#define TROUPE_SERVER_RUNTIME_LIMIT_MONITOR_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "actor/actor.h"
#include "cluster/health/capacity.h"

namespace troupe {

class Door;
class GrpcServer;
class TroupeNode;
class WebSocketServer;
struct SessionBudget;
namespace etcd {
class EtcdServer;
}

class LimitMonitor {
 public:
  // They must serve as long as the monitor lives. Those that are off are null.
  struct Servers {
    const GrpcServer& grpc;
    WebSocketServer& websocket;
    const Door* http;
    const etcd::EtcdServer* etcd_api;
    const SessionBudget& sessions;
  };

  // With `access_control`, private names go only to the log.
  LimitMonitor(TroupeNode& node, Servers servers, bool access_control)
      : node_(node), servers_(servers), access_control_(access_control) {}

  // To be called once a second, on a thread that may block.
  void Tick();

 private:
  void CheckServers();
  void CheckServices();
  void ReportCalls() const;
  void ReportMailboxes();
  void CheckReported(const CapacityUse& use);
  void Check(const std::string& what, uint64_t used, uint64_t limit, const std::string& remedy);
  void CheckPercent(const std::string& what, uint64_t percent, const std::string& remedy,
                    const std::string& details = "");

  TroupeNode& node_;
  const Servers servers_;
  const bool access_control_;
  uint64_t ticks_ = 0;
  uint64_t mailbox_search_credit_ = 0;
  std::vector<ActorId> full_mailboxes_;
  CapacityReader reports_;
  std::map<const Capacity*, std::string> logged_names_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_LIMIT_MONITOR_H_
