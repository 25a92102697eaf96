// Delays the links between nodes without privileges: each node advertises the address of a TCP relay.
#ifndef TROUPE_BENCH_HARNESS_DELAYED_LINKS_H_
#define TROUPE_BENCH_HARNESS_DELAYED_LINKS_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

// Each relay has a thread, which ends with this object.
class DelayedLinks {
 public:
  struct Route {
    std::string relay;
    std::string target;  // a free address, at which the node must listen
  };

  absl::StatusOr<Route> AddRoute();
  // It is zero at first. A change also applies to open connections.
  void SetRoundTrip(absl::Duration time) { one_way_nanos_ = absl::ToInt64Nanoseconds(time / 2); }

 private:
  std::atomic<int64_t> one_way_nanos_ = 0;
  std::vector<std::jthread> relays_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_DELAYED_LINKS_H_
