// Turns a node's counters into rates, and remembers those of the last hour, so that a chart is filled when it opens.
#ifndef TROUPE_KVSTORE_ADMIN_LOAD_HISTORY_H_
#define TROUPE_KVSTORE_ADMIN_LOAD_HISTORY_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "absl/time/time.h"
#include "actor/base/histogram.h"
#include "actor/base/time.h"
#include "troupe/cluster/v1/cluster.pb.h"

namespace troupe {

// What the process has used since it started, and what it has. A value that is not known is 0.
struct ResourceUse {
  double cpu_seconds = 0;
  uint64_t resident_bytes = 0;
  cluster::v1::NodeCapacity capacity = {};
  std::map<std::string, double> replica_cpu_seconds = {};  // by shard, since each replica started
};

// The turns of virtual actors since the node started.
struct TurnCounts {
  uint64_t all = 0;
  uint64_t failed = 0;
};

// One reading of all counters.
struct LoadReading {
  Instant time;
  absl::Time wall_time;
  CoarseHistogram read_micros = {};
  CoarseHistogram write_micros = {};
  uint64_t failed_requests = 0;
  TurnCounts turns = {};
  ResourceUse resources = {};
};

// `to` must be later than `from`.
cluster::v1::LoadSample LoadBetween(const LoadReading& from, const LoadReading& to);

// Not thread-safe.
class LoadHistory {
 public:
  static constexpr Duration kPeriod = absl::Seconds(10);
  static constexpr Duration kKept = absl::Hours(1);

  // To be called about once a second. Periods end at multiples of kPeriod on the wall clock, so those of all nodes
  // align.
  void Add(const LoadReading& reading);
  // Appends the most recent periods that cover `span`.
  void CopyTo(Duration span, google::protobuf::RepeatedPtrField<cluster::v1::LoadSample>& samples) const;

 private:
  std::optional<LoadReading> period_start_;
  std::deque<cluster::v1::LoadSample> samples_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_LOAD_HISTORY_H_
