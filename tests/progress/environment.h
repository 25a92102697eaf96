// The links, disks and contention of one simulated run, drawn from its seed.
#ifndef TROUPE_TESTS_PROGRESS_ENVIRONMENT_H_
#define TROUPE_TESTS_PROGRESS_ENVIRONMENT_H_

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <string>

#include "absl/strings/str_format.h"
#include "actor/base/random.h"
#include "actor/base/time.h"

namespace troupe::sim {

struct Environment {
  static Environment Draw(Random random) {
    const auto one_of = [&random](std::initializer_list<int> all) { return all.begin()[random.Below(all.size())]; };
    Environment drawn{.round_trip_ms = one_of({0, 2, 40, 150}),
                      .distance_ms = one_of({0, 0, 0, 80}),
                      .sync_ms = one_of({0, 2, 12}),
                      .slow_sync_ms = one_of({0, 0, 0, 30}),
                      .shards = one_of({4, 8, 8, 24}),
                      .callers = one_of({1, 2, 3, 8, 8, 32, 32, 256}),
                      .keys = one_of({1, 2, 20, 200, 1000}),
                      .width = one_of({1, 2, 2, 20, 20, 1000}),
                      .timeout_s = one_of({10, 30}),
                      .small_limits = random.PerMille(300),
                      .adds_node = random.PerMille(250),
                      .splits = one_of({0, 0, 1, 3})};
    // The last bound keeps a run short.
    drawn.width = std::min({drawn.width, drawn.keys, 3000 / drawn.callers});
    return drawn;
  }

  // The longest that one uncontended request to a shard takes: to the leader, to a quorum, and a sync that waits for
  // the one before it.
  Duration Step() const {
    return absl::Milliseconds(2 * (round_trip_ms + distance_ms + 1) + 4 * (sync_ms + slow_sync_ms));
  }
  Duration Timeout() const { return absl::Seconds(timeout_s); }

  std::string ToString() const {
    return absl::StrFormat(
        "round trip %d ms (n3 +%d), sync %d ms (n2 +%d), %d shards, %d splits, %d callers, %d of %d keys, timeout %d "
        "s%s%s",
        round_trip_ms, distance_ms, sync_ms, slow_sync_ms, shards, splits, callers, width, keys, timeout_s,
        small_limits ? ", small limits" : "", adds_node ? ", n4 joins" : "");
  }

  int round_trip_ms = 0;
  int distance_ms = 0;  // added for n3
  int sync_ms = 0;
  int slow_sync_ms = 0;  // added for n2
  int shards = 8;
  int callers = 1;
  int keys = 1;   // that the callers share
  int width = 1;  // the keys of one request
  int timeout_s = 10;
  bool small_limits = false;  // for logs, uncommitted entries, listings and scans
  bool adds_node = false;     // so that replicas move under load
  int splits = 0;             // they meet the load and the fault
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_ENVIRONMENT_H_
