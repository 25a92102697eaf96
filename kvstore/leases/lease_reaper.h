// The actor that expires leases and finishes cleanups for the shards that its node leads.
//
// It does nothing periodically. A new leader scans its own replica once, without asking a quorum: the rows that it has
// not applied yet are reported to the agenda when it does.
//
// Read next: reaper_agenda.h, reaper_schedule.h.
#ifndef TROUPE_KVSTORE_LEASES_LEASE_REAPER_H_
#define TROUPE_KVSTORE_LEASES_LEASE_REAPER_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "actor/actor.h"
#include "cluster/cluster.h"
#include "kvstore/leases/lease_cleaner.h"
#include "kvstore/leases/lease_table.h"
#include "kvstore/leases/reaper_agenda.h"

namespace troupe::leases {

// All of these must outlive the actor.
struct ReaperHost {
  Cluster& cluster;
  const LeaseTable& table;
  const LeaseCleaner& cleaner;
  ReaperAgenda& agenda;
  std::atomic<uint64_t>& expired;
};

struct StartDueJobs {
  static constexpr bool kControl = true;
};

class LeaseReaper : public Actor<LeaseReaper> {
 public:
  static constexpr bool kReentrant = true;

  explicit LeaseReaper(ReaperHost host) : host_(host) {}

  void Started(Context& context);
  void Handle(StartDueJobs, Context& context);
  Task<> Handle(ReaperSchedule::StartedJob started, Context&);

 private:
  // After an error the job is retried.
  Task<absl::Status> Run(ReaperJob job);
  Future<ScanResult> ScanOwnReplica(ShardId shard, ScanShard scan) const;
  Task<absl::Status> Load(ShardId shard);
  Task<absl::Status> Expire(ReaperJob job, Instant deadline);
  Task<absl::Status> CleanUp(ReaperJob job, Instant deadline);
  Task<absl::Status> Verify(ReaperJob job, Instant deadline);
  // `last_lease` is that of the last lease row before this one.
  void Schedule(ShardId shard, const KeyRecord& row, uint64_t clock, uint64_t& last_lease);
  Duration UntilOverdue(const Record& lease_row, uint64_t clock) const;
  // The new value of an overdue row, if its holder has not had enough time under this leader.
  std::optional<std::string> Extension(ShardId shard, const Record& lease_row, uint64_t clock) const;

  const ReaperHost host_;
  std::optional<TimerId> timer_;
};

}  // namespace troupe::leases

#endif  // TROUPE_KVSTORE_LEASES_LEASE_REAPER_H_
