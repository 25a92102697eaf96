// Loads a set of counters, and keeps track of what each of them must hold. All of it runs on the caller's thread.
#ifndef TROUPE_BENCH_LOAD_COUNTER_LOAD_H_
#define TROUPE_BENCH_LOAD_COUNTER_LOAD_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/base/random.h"
#include "bench/load/counter_calls.h"
#include "bench/load/load_plan.h"

namespace troupe::bench {

// Methods that return a status end at the first failed call, and with kCancelled once `stop` is set.
class CounterLoad {
 public:
  using OnInterval = std::function<void(const LoadInterval&)>;
  using OnReply = std::function<void(const CounterResult&)>;

  // `stop` must outlive this object.
  CounterLoad(const CounterTargets& targets, const std::atomic<bool>& stop);

  const std::string& prefix() const { return calls_.prefix(); }

  // Reads every counter, which activates it and tells its owner.
  absl::Status Activate();
  // Adds 1 to every counter.
  absl::Status Create();
  // Adds 1 to each of these.
  absl::Status Add(const std::vector<uint32_t>& actors, const OnReply& on_reply);
  std::vector<uint32_t> OwnedBy(size_t node, size_t at_most) const;

  // Adds 1 to random counters. It ends early once `stop` is set.
  LoadMeasurement Run(const LoadPlan& plan, const OnInterval& on_interval = nullptr);

  // Reads up to 1,000 counters. Each must hold its acknowledged additions, and may hold those of unknown outcome.
  absl::StatusOr<CounterCheck> Check();
  // Deletes the counters that were written. It goes on for a few seconds after `stop` is set.
  absl::Status Delete();

 private:
  struct Additions {
    uint32_t acknowledged = 0;
    uint32_t unknown = 0;
  };

  std::vector<uint32_t> AllActors() const;
  std::vector<uint32_t> WrittenActors() const;
  std::vector<CounterResult> Poll(absl::Duration timeout);
  absl::Status CallEach(const std::vector<uint32_t>& actors, CounterOp op, const char* progress,
                        const OnReply& on_reply = nullptr, absl::Duration after_stop = absl::ZeroDuration());

  const std::atomic<bool>& stop_;
  Random random_{1};
  CounterCalls calls_;
  std::vector<Additions> additions_;  // by actor
};

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_LOAD_COUNTER_LOAD_H_
