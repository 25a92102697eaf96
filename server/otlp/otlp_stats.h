#ifndef TROUPE_SERVER_OTLP_OTLP_STATS_H_
#define TROUPE_SERVER_OTLP_OTLP_STATS_H_

#include <atomic>
#include <cstdint>

namespace troupe {

// A recorded span is still pending, or counts in exactly one of the first three.
struct OtlpStats {
  std::atomic<uint64_t> exported{0};
  std::atomic<uint64_t> evicted{0};   // from the tracer, before its turn came
  std::atomic<uint64_t> rejected{0};  // by the collector, or given up after retries
  std::atomic<uint64_t> failed_requests{0};
};

}  // namespace troupe

#endif  // TROUPE_SERVER_OTLP_OTLP_STATS_H_
