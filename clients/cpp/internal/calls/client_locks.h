// LockApi over the network. Waits are repeated long polls.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_LOCKS_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_LOCKS_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "actor/base/mutex.h"
#include "clients/cpp/internal/calls/retrying_calls.h"
#include "clients/cpp/internal/calls/write_ids.h"
#include "clients/cpp/lock_api.h"

namespace troupe {

// One stay of a lease in a lock's queue. All its requests have the same ID, so that none of them can join the queue
// again after the release, however late it arrives.
struct LockStay {
  std::string name;
  uint64_t lease = 0;
  std::string value;
  std::shared_ptr<const WriteIds::Id> id;
  uint64_t token = 0;  // 0 until an answer has shown that this ID has created the place
};

class ClientLocks final : public LockApi {
 public:
  ClientLocks(RetryingCalls& calls, WriteIds& ids) : calls_(calls), ids_(ids) {}

  absl::StatusOr<Entry> Lock(std::string_view name, uint64_t lease, const LockOptions& options) override;
  absl::StatusOr<Attempt> TryLock(std::string_view name, uint64_t lease, std::string_view value,
                                  absl::Duration timeout) override;
  absl::StatusOr<Place> Join(std::string_view name, absl::Duration ttl, std::string_view value,
                             absl::Duration timeout) override;
  absl::StatusOr<Entry> Await(const Place& place, const LockOptions& options) override;
  absl::StatusOr<bool> Unlock(const Entry& entry, absl::Duration timeout) override;
  absl::StatusOr<State> Observe(std::string_view name, uint64_t known_token, absl::Duration wait,
                                absl::Duration timeout, const std::stop_token& cancel) override;

 private:
  // Sets `lease_in_use` if another acquisition under the same lease has the place in the queue.
  absl::StatusOr<Attempt> Acquire(std::string_view name, uint64_t lease, const LockOptions& options,
                                  bool& lease_in_use);
  void NoteOrphan(LockStay orphan);
  std::optional<LockStay> TakeOrphan(std::string_view name, uint64_t lease);

  RetryingCalls& calls_;
  WriteIds& ids_;
  Mutex mutex_;
  // Places that this client has failed to leave. The next acquisition of that lock and lease does so first.
  std::deque<LockStay> orphans_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_LOCKS_H_
