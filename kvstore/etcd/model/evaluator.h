// Turns validated requests into the row writes of a batch. Each sees the state and the batch so far.
// A call that fails leaves the batch as it was, and its error is one of three kinds:
//
//   IsEtcdError  the answer for the client, once the batch has committed
//   IsDeferred   call again with a later batch: this one is full, a deletion is staged, or IsStillMeasuring
//   any other    the store failed, a row is malformed, or ReadFrom::kMemory did not suffice
//
// A dropped state reads as empty, so the owner must know that the state outlived the evaluation (RowReader::Head).
// Requests for single keys take only point reads.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_EVALUATOR_H_
#define TROUPE_KVSTORE_ETCD_MODEL_EVALUATOR_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/etcd/model/range_tally.h"
#include "kvstore/etcd/model/row_batch.h"
#include "kvstore/etcd/model/row_reader.h"
#include "kvstore/etcd/model/rows.h"
#include "kvstore/keyspace/key_range_set.h"

namespace troupe::etcd {

class RowDraft;

bool IsDeferred(const absl::Status& status);

// Whether Purge(revision) has work to do.
bool NeedsPurge(const EtcdHead& head, int64_t revision);

class Evaluator {
 public:
  // The batch must outlive the evaluator.
  Evaluator(RowSource source, RowBatch& batch) : source_(std::move(source)), batch_(batch) {}

  // Clients' requests, from here to Compact, fail with kKeyspaceClosed unless the head is open.
  absl::StatusOr<EtcdOutcome> Put(const etcdserverpb::PutRequest& request);
  // If this exceeds one commit, it stages its largest deletion. The outcome counts once the head has no `staged`.
  absl::StatusOr<EtcdOutcome> Txn(const etcdserverpb::TxnRequest& request, PastTallies& tallies);
  // If these two exceed one commit, they only set the head's `staged`, and the outcome comes from ContinueDeletion.
  absl::StatusOr<EtcdOutcome> DeleteRange(const etcdserverpb::DeleteRangeRequest& request);
  absl::StatusOr<EtcdOutcome> Revoke(int64_t lease);

  // `lease` is not 0. Returns the granted TTL.
  absl::StatusOr<int64_t> Grant(int64_t lease, int64_t ttl_seconds);
  // Returns the TTL, or 0 for an unknown lease. A staged deletion defers this and FindLease only for its own lease.
  absl::StatusOr<int64_t> Renew(int64_t lease);
  absl::StatusOr<std::optional<LeaseRecord>> FindLease(int64_t lease);
  struct AttachedKeys {
    std::vector<std::string> keys;
    std::string next_key;  // empty unless the keys exceed kPageBytes
  };
  absl::StatusOr<AttachedKeys> KeysOfLease(int64_t lease, const std::string& from_key = {});
  // kPermissionDenied if the lease has a key outside `permitted`. It reads at most one row for each range, and one
  // more.
  absl::Status CheckKeysOfLease(int64_t lease, const KeyRangeSet& permitted);

  absl::Status Compact(int64_t revision);

  // Writes the next stage. The outcome counts once the head has no `staged`.
  absl::StatusOr<EtcdOutcome> ContinueDeletion();
  // One step of discarding the history below `revision`, or below the compacted revision if that is lower.
  absl::Status Purge(int64_t revision);

  // These fill a closed keyspace, whatever its quota, and may be repeated. Import keeps all of a key's metadata, and
  // its lease must come first. Restore takes any row of a backup but the head, and restarts a lease's TTL.
  absl::Status ImportLease(int64_t lease, int64_t ttl_seconds);
  absl::Status Import(const etcdserverpb::KeyValue& item);
  absl::Status Restore(const std::string& row_key, std::string_view value);
  // Ends a restore, an import or a recovery: adds `gap` to the revision, and compacts to that.
  absl::Status Open(const std::string& cluster_id, uint64_t incarnation, int64_t gap);
  // One step of deleting a closed keyspace. Returns whether only the head remains.
  absl::StatusOr<bool> Erase();

 private:
  using Change = absl::FunctionRef<absl::Status(RowDraft&)>;

  // Adds the whole change to the batch, or nothing.
  absl::Status Apply(Change change);
  // The same for a client's request. `only_lease` is set if it concerns nothing but that lease's row.
  absl::Status Serve(Change change, std::optional<int64_t> only_lease = std::nullopt);
  // The same for a part of a restore or an import.
  absl::Status Load(Change change);
  absl::StatusOr<EtcdOutcome> Delete(const internal::v1::EtcdDeletion& deletion);
  // The first stage is irrevocable, so a full disk must refuse a range whose tombstones could use up its reserve.
  bool FitsDiskReserve(const internal::v1::EtcdDeletion& deletion);

  const RowSource source_;
  RowBatch& batch_;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_EVALUATOR_H_
