// Counts of what one lane has carried, dropped and refused since the start.
#ifndef TROUPE_CLUSTER_TRANSPORT_LANE_STATS_H_
#define TROUPE_CLUSTER_TRANSPORT_LANE_STATS_H_

#include <cstdint>

namespace troupe {

struct LaneStats {
  uint64_t frames_in = 0;
  uint64_t frames_out = 0;
  uint64_t bytes_in = 0;
  uint64_t bytes_out = 0;
  // Frames that were dropped for newer ones, or refused because too much waited.
  uint64_t dropped_full = 0;
  // Frames that waited too long; only the control lane drops such frames.
  uint64_t dropped_late = 0;
  // Streams that were closed for what came through them: no hello, a bad one, or a frame above the limit. A few are
  // dials that gave way before their hello.
  uint64_t junk = 0;
  uint64_t failed_dials = 0;
  // The present connections with peers that have said hello.
  uint64_t connections = 0;
  // Those of them that are gRPC streams. The others use the TCP framing.
  uint64_t grpc_connections = 0;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_LANE_STATS_H_
