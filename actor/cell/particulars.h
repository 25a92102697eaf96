// What most actors do not have: options of their own, names, a row of their own in the metrics, a last failure, a
// reason for their end. An actor with none of these pays one pointer.
#ifndef TROUPE_ACTOR_CELL_PARTICULARS_H_
#define TROUPE_ACTOR_CELL_PARTICULARS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "actor/cell/spawn_options.h"
#include "actor/message/dead_letter.h"
#include "actor/metrics/actor_kind.h"

namespace troupe::internal {

// The counts that an actor keeps about itself, without a lock.
struct Figures {
  uint64_t handled = 0;
  uint32_t mailbox_high_mark = 0;  // the largest number of messages that waited when a turn began
  size_t mailbox_depth = 0;
};

//   Threads: any thread may call anything. The lock is shared with few other actors, and no other is taken under it.
class Particulars {
 public:
  // The options are null if they are the usual ones.
  explicit Particulars(std::unique_ptr<const SpawnOptions> options = nullptr);
  Particulars(const Particulars&) = delete;
  ~Particulars();

  const SpawnOptions& options() const {
    const Told* told = Get();
    return told == nullptr || told->options == nullptr ? UsualOptions() : *told->options;
  }

  // `type` is always the common count of all actors of this type. An actor with names is shown and counted under the
  // first of them. Returns false if the actor has left and takes no names any more.
  bool AddName(const std::string& name, ActorKind& type);
  void RemoveName(const std::string& name, ActorKind& type);
  void KeepLastFailure(const absl::Status& failure);
  void CountRestart();
  void CountDeadLetter(DeadLetterReason reason, ActorKind& type);
  void RecordHandling(Duration took, ActorKind& type);
  // Called when the actor ends for this reason: its counts go to its type. Returns the names that it had; the first of
  // them stays its label.
  std::vector<std::string> Leave(const absl::Status& reason, ActorKind& type, const Figures& figures);
  // Called instead when the actor's executor has ended, and nobody reads the counts any more.
  void Leave();

  // Empty if the actor has no name.
  std::string name() const;
  std::string last_failure() const;
  uint32_t restarts() const;
  // OK if the actor has not ended, or has ended without a failure.
  absl::Status termination_reason() const;
  // Adds the actor to its row, unless it has left.
  void AddTo(MetricsRows& rows, ActorKind& type, const Figures& figures) const;

 private:
  struct Told {
    std::unique_ptr<const SpawnOptions> options;  // null if these are the usual ones; fixed at construction
    std::vector<std::string> names;
    std::unique_ptr<ActorKind> kind;  // counts under the first name; null without a name
    std::string last_failure;
    uint32_t restarts = 0;
    absl::Status termination_reason;
  };

  // A mutex for each actor would be a waste, so many actors share this one.
  SpinLock& mutex() const;
  Told* Get() const { return reinterpret_cast<Told*>(told_.load(std::memory_order_acquire) & ~kLeft); }
  bool has_left() const TROUPE_REQUIRES(mutex()) { return (told_.load(std::memory_order_relaxed) & kLeft) != 0; }
  void SetLeft() TROUPE_REQUIRES(mutex()) {
    told_.store(told_.load(std::memory_order_relaxed) | kLeft, std::memory_order_release);
  }
  Told& told() TROUPE_REQUIRES(mutex());
  ActorKind& KindOr(ActorKind& type) const TROUPE_REQUIRES(mutex());
  // Must be called when the names have changed.
  void ShowUnderFirstName(ActorKind& type) TROUPE_REQUIRES(mutex());

  // The address of a Told, or 0 before the first use, with this bit once the actor has left. Changed under the lock.
  static constexpr uintptr_t kLeft = 1;
  std::atomic<uintptr_t> told_{0};
};

}  // namespace troupe::internal

#endif  // TROUPE_ACTOR_CELL_PARTICULARS_H_
