// One scripted run of three simulated nodes that uses every peer protocol. The run is deterministic, so a frame can be
// replaced at the moment when its receiver expects it: an answer to an open ask, or a chunk of a running snapshot.
#ifndef TROUPE_TESTS_FUZZ_CLUSTER_RUN_H_
#define TROUPE_TESTS_FUZZ_CLUSTER_RUN_H_

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "cluster/transport/transport.h"

namespace troupe::fuzz {

inline constexpr char kClusterId[] = "cccccccccccccccccccccccccccccccc";

// The frames that all nodes send on a lane in the undisturbed run, in order.
const std::vector<std::string>& RecordedFrames(Lane lane);

// Repeats the run with `frame` in place of RecordedFrames(lane)[position], and stops shortly after it. Returns whether
// the run reached that position.
bool RunWithFrame(Lane lane, size_t position, const std::string& frame);

// Sends a frame of the actors lane to n1 before the others have joined, which is much quicker. Returns the code of the
// answer, if there is one.
std::optional<absl::StatusCode> SendToLoneNode(const std::string& frame);

struct SampleFrame {
  std::string kind;  // such as "ping", "kv.ReadKey" or "answer to kv.ReadKey"
  size_t position = 0;
  std::string frame;
};
// A few recorded frames of each kind, and frames of the kinds that a healthy cluster does not send.
std::vector<SampleFrame> SampleFrames(Lane lane);

}  // namespace troupe::fuzz

#endif  // TROUPE_TESTS_FUZZ_CLUSTER_RUN_H_
