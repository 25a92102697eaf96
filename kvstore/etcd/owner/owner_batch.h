// One commit of a keyspace's owner: what it should do, and what evaluating that gave.
#ifndef TROUPE_KVSTORE_ETCD_OWNER_OWNER_BATCH_H_
#define TROUPE_KVSTORE_ETCD_OWNER_OWNER_BATCH_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "kvstore/etcd/model/range_tally.h"
#include "kvstore/etcd/model/row_batch.h"
#include "kvstore/etcd/owner/messages.h"

namespace troupe::etcd {

struct BatchPlan {
  enum class Kind {
    kFence,        // loads the head and the leases, serves renewals, and rewrites the head
    kRequests,     // serves clients
    kMaintenance,  // serves renewals, and does the owner's own work
  };

  Kind kind = Kind::kFence;
  // The head as of the last commit, and the version of its row, or 0 if there is none. A fence reads both itself.
  EtcdHead head = {};
  uint64_t head_version = 0;
  // Renewals come first. An EtcdAdminChange shares its batch with nothing but renewals.
  std::vector<EtcdWrite> requests = {};
  std::map<size_t, PastTallies> tallies = {};  // from earlier batches, by the request's index
  // For maintenance: the leases that may have expired, and the revision below which history may be discarded.
  std::vector<int64_t> due_leases = {};
  int64_t purge_below = 0;

  // Whether no client waits for anything but a renewal, and no maintenance is done.
  bool OnlyRenews() const { return kind != Kind::kMaintenance && std::ranges::all_of(requests, &EtcdWrite::has_renew); }
};

struct BatchEnv {
  RowSource source;
  std::string cluster_id;
  uint64_t clock = 0;         // the shard's clock, in milliseconds
  uint64_t seed = 0;          // for new IDs
  uint64_t number_floor = 0;  // as in ClusterMap
  // Once this is false, further requests are deferred, so that costly ones cannot hold up the next renewals.
  std::function<bool()> has_time = [] { return true; };
};

struct RequestResult {
  std::optional<absl::StatusOr<EtcdWriteResult>> answer = std::nullopt;  // none if it was deferred
  bool adds_data = false;   // whether a full disk refuses the commit because of this request
  size_t commit_bytes = 0;  // what its rows add to the commit
  bool staged = false;      // it began a staged deletion, so its answer waits for the last stage
};

struct BatchResult {
  RowBatch writes;
  uint64_t head_version = 0;  // all of this holds only if the head's row still has this version
  bool deletes_head = false;  // whether the commit removes the head's row, after all others have been erased
  bool only_renews = false;   // BatchPlan::OnlyRenews
  std::vector<RequestResult> requests = {};    // one for each request of the plan
  std::map<size_t, PastTallies> tallies = {};  // for the requests that are still being measured, by index
  std::optional<EtcdOutcome> finished_deletion = std::nullopt;  // set by the last stage of a staged deletion
  // The time until each of these leases expires, or none if it has ended. A later entry replaces an earlier one.
  std::vector<std::pair<int64_t, std::optional<Duration>>> leases = {};
  Duration until_compaction = absl::InfiniteDuration();
  bool needs_adoption = false;  // the head is that of the cluster before a recovery
};

// Changes nothing, so it may be repeated. Fails with kUnavailable if ReadFrom::kMemory does not suffice.
absl::StatusOr<BatchResult> EvaluateBatch(const BatchPlan& plan, const BatchEnv& env);

// Moves the rows into a request. Its first write is that of the head, which guards all others. If the batch
// only renews leases, the shard recognizes that (replica::RenewsLeases).
WriteKeys TakeCommit(const std::string& keyspace, BatchResult& result);

// Whether maintenance must erase the rows.
inline bool IsErasing(const EtcdHead& head) { return head.closed() == EtcdHead::DELETING || head.replacing(); }

inline absl::Status NotOwner() { return absl::UnavailableError("the keyspace's owner has changed; nothing was done"); }

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_OWNER_BATCH_H_
