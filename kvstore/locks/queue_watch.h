// A node's copy of one lock's queue, which one watch keeps up to date for all calls that wait there. A change wakes
// only the calls that it concerns, and the next holder needs no further read.
//
// The copy may lag, so a caller first reads the queue. That makes a grant linearizable: an entry stays first until it
// leaves, so if the read had it waiting and the copy has it first, it became first during the call.
#ifndef TROUPE_KVSTORE_LOCKS_QUEUE_WATCH_H_
#define TROUPE_KVSTORE_LOCKS_QUEUE_WATCH_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "actor/executor/executor.h"
#include "actor/message/future.h"
#include "actor/message/task.h"
#include "kvstore/watch/watch_service.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

// Thread-safe. Destroying it cancels its watch.
class QueueWatch {
 public:
  enum class Until {
    kFirstOrGone,  // the entry with the token
    kGone,
    kLaterEntry,  // any entry with a higher token exists
  };
  struct Goal {
    Until until;
    uint64_t token;

    bool operator<(const Goal& other) const { return std::pair(until, token) < std::pair(other.until, other.token); }
  };
  enum class Wakeup { kFirst, kReadAgain };

  static std::shared_ptr<QueueWatch> Start(WatchService& service, Executor& executor, const std::string& name);
  QueueWatch(Executor& executor, std::string name) : executor_(executor), name_(std::move(name)) {}

  // The goal comes from a read of the queue that began at `read_at`. Errors are those of the watch; the deadline gives
  // kReadAgain.
  Task<Wakeup> Wait(Goal goal, Instant read_at, Instant deadline);
  bool ended() const;
  // Empty until the copy is complete.
  std::optional<size_t> length() const;

 private:
  // With a number for each call.
  using Waiters = std::map<std::pair<Goal, uint64_t>, Reply<Wakeup>>;
  using Woken = std::vector<std::pair<Reply<Wakeup>, Wakeup>>;

  Future<Wakeup> Add(Goal goal, Instant read_at, Instant deadline, uint64_t& number);
  void Remove(Goal goal, uint64_t number);
  // Returns false if the queue has grown too long to copy.
  bool OnChanges(const kv::v1::WatchResponse& response);
  void OnEnd(const absl::Status& status);
  // `may_lag` says that the copy began before the caller's read, so a missing entry may be yet to come.
  std::optional<Wakeup> Check(Goal goal, bool may_lag) const TROUPE_REQUIRES(mutex_);
  // Takes those of the waiters from `first` to `last` that have reached their goal.
  void Wake(Goal first, Goal last, Woken& woken) TROUPE_REQUIRES(mutex_);

  Executor& executor_;
  const std::string name_;
  WatchHandle handle_;

  mutable Mutex mutex_;
  std::map<std::string, uint64_t> token_of_key_ TROUPE_GUARDED_BY(mutex_);
  std::set<uint64_t> tokens_ TROUPE_GUARDED_BY(mutex_);
  uint64_t last_version_ TROUPE_GUARDED_BY(mutex_) = 0;
  Instant synced_at_ TROUPE_GUARDED_BY(mutex_) = Instant::Never();
  std::optional<absl::StatusOr<Wakeup>> end_ TROUPE_GUARDED_BY(mutex_);
  Waiters waiters_ TROUPE_GUARDED_BY(mutex_);
  uint64_t last_number_ TROUPE_GUARDED_BY(mutex_) = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_LOCKS_QUEUE_WATCH_H_
