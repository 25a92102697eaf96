// Transactions, range deletes, watches, leases and locks. Client makes these calls over the network; tests can fake
// them.
//
//   Errors:  as in kv.proto and coordination.proto. OutcomeUnknown (kv_api.h) applies.
//   Waiting: Commit returns a Future, like the other writes. All other calls block.
//
// Read next: txn.h, key_watch.h, lease_api.h, lease_keeper.h, lock_api.h.
#ifndef TROUPE_CLIENTS_CPP_COORDINATION_API_H_
#define TROUPE_CLIENTS_CPP_COORDINATION_API_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/message/future.h"
#include "clients/cpp/key_watch.h"
#include "clients/cpp/kv_api.h"
#include "clients/cpp/lease_api.h"
#include "clients/cpp/lock_api.h"
#include "clients/cpp/txn.h"

namespace troupe {

struct DeleteRangeOptions {
  struct Progress {
    uint64_t deleted = 0;  // so far
    uint32_t shards_done = 0;
    uint32_t shards = 0;
  };

  bool all_keys = false;  // must be set for an empty prefix
  bool dry_run = false;   // only counts
  // Called after each step, on the caller's thread. If it returns false, the deletion stops with CANCELLED.
  std::function<bool(const Progress&)> on_progress = nullptr;
};

class CoordinationApi {
 public:
  virtual ~CoordinationApi() = default;

  // Runs the transaction once, even if it is retried. Comparisons that do not hold are no error.
  virtual Future<Txn::Result> Commit(const Txn& txn, absl::Duration timeout = KvApi::kTimeout) = 0;

  // Deletes the keys with the prefix in steps of up to 1,000, and returns their number. It is not atomic, and spares
  // keys that are written after it has started. `timeout` is for each step. Keys that an unacknowledged attempt deleted
  // are not counted. After an error, some keys may be gone.
  virtual absl::StatusOr<uint64_t> DeleteRange(std::string_view prefix, const DeleteRangeOptions& options = {},
                                               absl::Duration timeout = KvApi::kTimeout) = 0;

  // Returns when the watch is established, so that it sees every later write, and fails if that takes longer than
  // `timeout`. The watch has a thread, and must be destroyed before this object.
  virtual absl::StatusOr<std::unique_ptr<KeyWatch>> Watch(std::string_view key, const WatchOptions& options = {},
                                                          absl::Duration timeout = KvApi::kTimeout) = 0;

  // The calls about leases.
  virtual LeaseApi& leases() = 0;
  // The calls about locks and elections.
  virtual LockApi& locks() = 0;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_COORDINATION_API_H_
