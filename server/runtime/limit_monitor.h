// Warns before a node runs out of what its clients hold for long: file descriptors, WebSockets, watches and waiting
// lock calls. Limits on calls in flight fill within moments, so only their refusals are reported.
#ifndef TROUPE_SERVER_RUNTIME_LIMIT_MONITOR_H_
#define TROUPE_SERVER_RUNTIME_LIMIT_MONITOR_H_

#include <cstdint>
#include <string>

namespace troupe {

class TroupeNode;
class WebSocketServer;

class LimitMonitor {
 public:
  LimitMonitor(TroupeNode& node, WebSocketServer& websocket) : node_(node), websocket_(websocket) {}

  // To be called once a second, on a thread that may block.
  void Tick();

 private:
  void Check(const std::string& what, uint64_t used, uint64_t limit, const char* remedy);

  TroupeNode& node_;
  WebSocketServer& websocket_;
  uint64_t ticks_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_LIMIT_MONITOR_H_
