// Warns before a node runs out of what its clients hold for long, such as connections, watches and leases. Limits on
// bytes in flight fill within moments, so only their refusals are reported.
#ifndef TROUPE_SERVER_RUNTIME_LIMIT_MONITOR_H_
#define TROUPE_SERVER_RUNTIME_LIMIT_MONITOR_H_

#include <cstdint>
#include <string>

namespace troupe {

class Door;
class GrpcServer;
class TroupeNode;
class WebSocketServer;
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
  };

  LimitMonitor(TroupeNode& node, Servers servers) : node_(node), servers_(servers) {}

  // To be called once a second, on a thread that may block.
  void Tick();

 private:
  void CheckServers();
  void CheckServices();
  void Check(const std::string& what, uint64_t used, uint64_t limit, const std::string& remedy);
  void CheckPercent(const std::string& what, uint64_t percent, const std::string& remedy,
                    const std::string& details = "");

  TroupeNode& node_;
  const Servers servers_;
  uint64_t ticks_ = 0;
  uint64_t last_grpc_percent_ = 0;
  uint64_t last_etcd_percent_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_LIMIT_MONITOR_H_
