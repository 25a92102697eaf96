// When a node must do what for the leases of the shards that it leads. A pure state machine; not thread-safe.
//
// Every job reads the rows before it acts, so one that is early, stale or repeated costs only a read. The schedule must
// just never lose one. When it is full it drops the job that is due last, and has that shard loaded again by then.
#ifndef TROUPE_KVSTORE_LEASES_REAPER_SCHEDULE_H_
#define TROUPE_KVSTORE_LEASES_REAPER_SCHEDULE_H_

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "actor/base/time.h"
#include "kvstore/keyspace/ids.h"
#include "kvstore/leases/lease_expiry.h"

namespace troupe::leases {

struct ReaperJob {
  // Each kind has its own queue and concurrency, so cleanups that wait for another shard delay no expiry.
  enum Kind : uint8_t {
    kLoad,     // scans the shard's rows, and schedules the others
    kExpire,   // deletes the lease row if it is overdue
    kCleanUp,  // deletes the keys of a lease that has ended
    kVerify,   // releases a participant row that its home will not
    kKinds,
  };

  Kind kind = kLoad;
  ShardId shard = 0;
  uint64_t lease = 0;

  auto operator<=>(const ReaperJob&) const = default;
};

class ReaperSchedule {
 public:
  static constexpr Duration kGracePeriod = absl::Milliseconds(kGracePeriodMs);
  static constexpr Duration kMinReloadInterval = absl::Seconds(5);
  static constexpr size_t kMaxJobsPerKind = 100'000;

  explicit ReaperSchedule(size_t max_jobs_per_kind = kMaxJobsPerKind) : max_jobs_(max_jobs_per_kind) {}

  void Lead(ShardId shard, Instant now);
  void Resign(ShardId shard);
  // Zero if the shard is not led here.
  Duration LedFor(ShardId shard, Instant now) const;
  // The jobs that were started will never finish.
  void AbandonStarted(Instant now);

  // If the job is scheduled already, the earlier time counts. Jobs of shards that are not led here are ignored.
  void Add(const ReaperJob& job, Instant due, Instant now) { Insert(job, {due}, now); }
  void Remove(const ReaperJob& job);

  struct StartedJob {
    ReaperJob job;
    int failures = 0;  // in a row, before this attempt
  };
  // Takes a job that is due, if its kind may run another. It must be passed to Finish or Retry.
  std::optional<StartedJob> Start(Instant now);
  void Finish(const StartedJob& started) { --queues_[started.job.kind].running; }
  // Schedules the job again, with exponential backoff.
  void Retry(const StartedJob& started, Instant now);

  // When Start will give a job, unless one finishes first.
  Instant NextDue() const;
  size_t leases() const { return queues_[ReaperJob::kExpire].jobs.size() + queues_[ReaperJob::kExpire].running; }

 private:
  struct Timing {
    Instant due;
    int failures = 0;
  };
  struct JobQueue {
    std::map<ReaperJob, Timing> jobs;
    std::set<std::pair<Instant, ReaperJob>> by_time;
    size_t running = 0;
  };

  void Insert(const ReaperJob& job, Timing timing, Instant now);
  Instant NextDue(size_t kind) const;

  const size_t max_jobs_;
  std::map<ShardId, Instant> led_since_;
  std::array<JobQueue, ReaperJob::kKinds> queues_;
};

}  // namespace troupe::leases

#endif  // TROUPE_KVSTORE_LEASES_REAPER_SCHEDULE_H_
