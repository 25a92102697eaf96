// The sums behind ActorMetrics: one record for each actor type of a system, and one for each registered actor.
#ifndef TROUPE_ACTOR_METRICS_ACTOR_KIND_H_
#define TROUPE_ACTOR_METRICS_ACTOR_KIND_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <typeinfo>
#include <unordered_map>

#include "actor/base/mutex.h"
#include "actor/metrics/actor_metrics.h"

namespace troupe::internal {

// The figures that cannot be read from live actors: dead letters, sampled times, and the counts of terminated actors.
// Any thread may call any function.
class ActorKind {
 public:
  // `many_actors` says that several workers may record times at once.
  explicit ActorKind(std::string name, bool many_actors = false) : name_(std::move(name)), many_actors_(many_actors) {}
  ~ActorKind() {
    for (const auto& times : times_) delete times.load();
  }

  const std::string& name() const { return name_; }

  void RecordHandling(Duration time);
  void CountDeadLetter(DeadLetterReason reason) {
    dead_letters_[static_cast<size_t>(reason)].fetch_add(1, std::memory_order_relaxed);
  }
  // Adds the figures of an actor that has terminated.
  void AddEnded(uint64_t handled, uint32_t restarts, uint32_t mailbox_high_mark);
  // Adds the record of a registered actor that has terminated.
  void Absorb(const ActorKind& apart);
  void AddTo(ActorMetrics& metrics) const;

 private:
  // The counts are sharded, since actors terminate on all workers at once, perhaps millions a second.
  struct Shard {
    std::atomic<uint64_t> handled{0};
    // Keeps shards a cache line apart, without asking the holder of a system to align it.
    std::array<char, 56> apart{};
  };

  AtomicHistogram& times();

  const std::string name_;
  const bool many_actors_;
  std::array<Shard, 4> ended_;
  std::atomic<uint64_t> restarts_{0};
  std::atomic<uint32_t> mailbox_high_mark_{0};
  std::array<std::atomic<uint64_t>, kDeadLetterReasons> dead_letters_{};
  // Sharded by thread if there are many actors. Each is null until its first sample.
  std::array<std::atomic<AtomicHistogram*>, 16> times_{};
};

size_t NextTypeSlot();

// A small number for each actor type of the program.
template <typename A>
size_t TypeSlotOf() {
  static const size_t slot = NextTypeSlot();
  return slot;
}

// The records of a system's actor types. Any thread may call any function.
class ActorKinds {
 public:
  // The record of a type. Takes no lock for the first kDirect types of a program.
  ActorKind& Of(size_t type_slot, const std::type_info& type) {
    if (type_slot < kDirect) {
      if (ActorKind* kind = direct_[type_slot].load(std::memory_order_acquire)) return *kind;
    }
    return Add(type_slot, type);
  }

 private:
  friend class MetricsRows;
  static constexpr size_t kDirect = 128;

  ActorKind& Add(size_t type_slot, const std::type_info& type);

  std::array<std::atomic<ActorKind*>, kDirect> direct_{};
  Mutex mutex_;
  std::map<size_t, std::unique_ptr<ActorKind>> kinds_ TROUPE_GUARDED_BY(mutex_);
};

// Adds up one SystemMetrics.
class MetricsRows {
 public:
  // Starts with the figures of terminated actors. Must be constructed before the live actors are visited: an actor that
  // terminates in between is then missing, rather than counted twice.
  explicit MetricsRows(ActorKinds& kinds);

  // The row of a type. The reference is good until the next call of RowOf or AddRow.
  ActorMetrics& RowOf(const ActorKind& type);
  // A new row for a registered actor. Each call adds a row, since the record may be gone by the next call. The
  // reference is good until the next call of RowOf or AddRow.
  ActorMetrics& AddRow(const ActorKind& registered);
  SystemMetrics Finish() &&;

 private:
  std::vector<ActorMetrics> rows_;
  std::unordered_map<const ActorKind*, size_t> places_;
  // Caches the last type, since most actors are of the same type as the one before.
  const ActorKind* last_ = nullptr;
  size_t last_place_ = 0;
};

}  // namespace troupe::internal

#endif  // TROUPE_ACTOR_METRICS_ACTOR_KIND_H_
