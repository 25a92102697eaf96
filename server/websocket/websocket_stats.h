// What the WebSocket endpoint counts, for /metrics.
#ifndef TROUPE_SERVER_WEBSOCKET_WEBSOCKET_STATS_H_
#define TROUPE_SERVER_WEBSOCKET_WEBSOCKET_STATS_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace troupe {

// Why the node refused or closed a connection.
enum class WebSocketFault { kOrigin, kAccess, kProtocol, kTimeout, kOverload };
inline constexpr std::array kWebSocketFaultNames = {"origin", "access", "protocol", "timeout", "overload"};

struct WebSocketStats {
  void Count(WebSocketFault fault) { ++faults[static_cast<size_t>(fault)]; }

  std::atomic<size_t> connections = 0;
  std::atomic<size_t> open_calls = 0;
  std::atomic<size_t> queued_bytes = 0;
  std::atomic<uint64_t> calls = 0;
  std::atomic<uint64_t> received_bytes = 0;
  std::atomic<uint64_t> sent_bytes = 0;
  std::array<std::atomic<uint64_t>, kWebSocketFaultNames.size()> faults{};
};

}  // namespace troupe

#endif  // TROUPE_SERVER_WEBSOCKET_WEBSOCKET_STATS_H_
