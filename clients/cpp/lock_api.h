// Locks and elections, first come first served. A lease holds the lock, and loses it by ending. An election is a lock
// whose candidates give a value. coordination.proto has the limits and errors.
//
//   absl::StatusOr<LockApi::Entry> lock = client.locks().Lock("jobs", keeper.id());
//   client.Commit(Txn().If(lock->StillHeld()).Then(Txn::Put("jobs/next", "7"))).Wait();
//   client.locks().Unlock(*lock);
//
// A lease has one place in a lock's queue, so threads that compete with each other need a lease each. Join grants one
// in the write that takes the place, and revoking it releases the lock:
//
//   absl::StatusOr<LockApi::Place> place = client.locks().Join("jobs", absl::Seconds(10));
//   LeaseKeeper keeper(client.leases(), place->lease);
//   absl::StatusOr<LockApi::Entry> lock = client.locks().Await(*place, {});
//   client.leases().Revoke(keeper.id());
//
// A LockKeeper (lock_keeper.h) tells a holder when it has lost the lock.
#ifndef TROUPE_CLIENTS_CPP_LOCK_API_H_
#define TROUPE_CLIENTS_CPP_LOCK_API_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clients/cpp/kv_api.h"
#include "clients/cpp/lease_api.h"
#include "clients/cpp/txn.h"

namespace troupe {

struct LockOptions;

class LockApi {
 public:
  // A place in a lock's queue.
  struct Entry {
    // Guards a transaction: it holds until the holder has lost or released the lock.
    Txn::Compare StillHeld() const { return Txn::Version(key) == token; }

    std::string name;  // the lock's
    std::string key;
    uint64_t token = 0;  // the fencing token, which is above those of all earlier holders
    uint64_t lease = 0;
    std::string value;
  };

  struct Attempt {
    bool acquired = false;
    Entry holder;  // the caller's entry if it has acquired the lock
  };

  // An entry that has a lease of its own, and the queue at the time when it joined.
  struct Place {
    LeaseApi::Lease lease;
    Entry entry;
    Entry holder;
    bool acquired = false;
    uint32_t ahead = 0;  // the entries before this one
  };

  struct State {
    std::optional<Entry> holder;  // none if the lock is free
    uint32_t waiters = 0;
  };

  virtual ~LockApi() = default;

  // Waits until the lease holds the lock, also through failovers. DEADLINE_EXCEEDED after `options.wait`, CANCELLED, or
  // NOT_FOUND if the lease has ended. Before it fails it leaves the queue, which can take another `options.timeout`. If
  // that fails too, the error says so, and the place remains until Unlock, the next attempt or the lease's end.
  // ALREADY_EXISTS if the lease holds or awaits this lock already, through any client.
  virtual absl::StatusOr<Entry> Lock(std::string_view name, uint64_t lease, const LockOptions& options) = 0;
  // Locks with the default options.
  absl::StatusOr<Entry> Lock(std::string_view name, uint64_t lease);

  // Takes the lock if it is free, and otherwise leaves the queue again. `timeout` is for each of these steps.
  // A lease that holds or awaits the lock already does not acquire it, and keeps its place.
  virtual absl::StatusOr<Attempt> TryLock(std::string_view name, uint64_t lease, std::string_view value = {},
                                          absl::Duration timeout = KvApi::kTimeout) = 0;

  // Grants a lease and puts it into the queue, in one write, and does not wait. If the write's outcome is unknown, it
  // revokes the lease before it fails, which can take another `timeout`. If that fails too, the error says so, and the
  // place ends after the TTL. So does the place of an answer that took longer than the TTL and could not be renewed.
  virtual absl::StatusOr<Place> Join(std::string_view name, absl::Duration ttl, std::string_view value = {},
                                     absl::Duration timeout = KvApi::kTimeout) = 0;
  // Waits as Lock does, but writes nothing: after a failure, the place remains until its lease is revoked or expires.
  // A place that was acquired when it joined is returned without a call. It ignores `options.value`.
  virtual absl::StatusOr<Entry> Await(const Place& place, const LockOptions& options) = 0;

  // Releases the entry with this name, lease and token; token 0 stands for any. Returns false if it was gone already,
  // also by an unacknowledged attempt.
  virtual absl::StatusOr<bool> Unlock(const Entry& entry, absl::Duration timeout = KvApi::kTimeout) = 0;

  // Returns the state as soon as the holder's token differs from `known_token`, which is 0 for a free lock, or else
  // after `wait`, which may be infinite. It fails if no node serves it for `timeout`.
  virtual absl::StatusOr<State> Observe(std::string_view name, uint64_t known_token, absl::Duration wait,
                                        absl::Duration timeout = KvApi::kTimeout,
                                        const std::stop_token& cancel = {}) = 0;
  // The state now.
  absl::StatusOr<State> Holder(std::string_view name, absl::Duration timeout = KvApi::kTimeout) {
    return Observe(name, 0, absl::ZeroDuration(), timeout);
  }
};

struct LockOptions {
  std::string value = {};  // what observers see, such as a candidate's address; at most 1,024 bytes
  absl::Duration wait = absl::InfiniteDuration();  // for the lock
  absl::Duration timeout = KvApi::kTimeout;        // for joining the queue, and for leaving it
  std::stop_token cancel = {};
  // Called on the waiting thread when the wait begins, and when the holder or the number of entries ahead is seen to
  // have changed.
  std::function<void(const LockApi::Entry& holder, uint32_t ahead)> on_wait = nullptr;
};

inline absl::StatusOr<LockApi::Entry> LockApi::Lock(std::string_view name, uint64_t lease) {
  return Lock(name, lease, {});
}

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_LOCK_API_H_
