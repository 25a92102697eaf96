// Gets and sets through plain gRPC stubs. Unlike the client library, they neither retry nor hold back.
#ifndef TROUPE_BENCH_CLUSTER_RAW_LOAD_H_
#define TROUPE_BENCH_CLUSTER_RAW_LOAD_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/time/time.h"

namespace troupe {

// Half of the requests are gets and half are sets, of random keys. They go to the nodes in turn, over four connections
// to each, so most are forwarded to a leader.
struct RawWorkload {
  std::string Key(size_t number) const;

  bool sessions = false;  // otherwise unary calls
  size_t value_bytes = 0;
  size_t keys = 0;
};

// One of the two is set.
struct RawPace {
  uint64_t in_flight = 0;  // a closed loop
  double per_second = 0;   // a fixed schedule, whether or not earlier requests are answered
};

struct RawRates {
  // Less than the schedule if flow control holds requests back, or the generator lacks CPU time.
  double sent_per_s = 0;
  double served_per_s = 0;
  std::string first_failure;  // the error of the first unary call that failed
};

RawRates RunRawLoad(const std::vector<std::string>& endpoints, const RawWorkload& workload, RawPace pace,
                    absl::Duration duration, const std::atomic<bool>& stop);

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_RAW_LOAD_H_
