// Decides when the batches for one host process begin: up to its capacity, and so that a message which crashes the
// process takes no other with it. Pure.
//
// A crash makes suspects of all messages that were running. After two, a message runs while no other suspect does, so
// the harmless ones get through. After four it runs alone, so it is given up only after crashes that it has caused.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_HOST_QUEUE_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_HOST_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <utility>

#include "actor/base/time.h"

namespace troupe::durable {

enum class Isolation : uint8_t { kNone, kFromSuspects, kFromAll };

inline Isolation IsolationAfter(uint32_t crashes) {
  if (crashes < 2) return Isolation::kNone;
  return crashes < 4 ? Isolation::kFromSuspects : Isolation::kFromAll;
}

template <typename Batch>
class HostQueue {
 public:
  // A batch that should run alone waits this long for others to end, and keeps new ones out for as long.
  static constexpr Duration kLongestExclusion = absl::Seconds(30);

  // A suspect's owner takes about a commit to count its start.
  static constexpr Duration kLongestReservation = absl::Seconds(2);

  void set_capacity(std::optional<size_t> capacity) { capacity_ = capacity; }
  bool unused(Instant now) const { return !capacity_.has_value() && running_ == 0 && waiting() == 0 && !Reserved(now); }
  size_t waiting() const { return ordinary_.size() + suspects_.size(); }
  // Whether an ordinary batch would be popped at once.
  bool open() const { return waiting() == 0 && HasCapacity() && !alone_since_.has_value(); }

  void Push(Batch batch, Isolation isolation, const std::string& actor) {
    List& list = isolation == Isolation::kNone ? ordinary_ : suspects_;
    const bool expected = isolation != Isolation::kNone && actor == reserved_for_;
    if (expected) reserved_for_.clear();
    list.emplace(expected ? list.begin() : list.end(), std::move(batch), isolation);
  }
  // The next suspect to run is of this actor. So the others' starts are not counted while they only wait.
  void Reserve(const std::string& actor, Instant now) {
    reserved_for_ = actor;
    reserved_at_ = now;
  }
  // The batch counts as running until OnEnded.
  std::optional<std::pair<Batch, Isolation>> Pop(Instant now) {
    if (suspects_.empty()) clearing_since_.reset();
    if (!HasCapacity() || (alone_since_.has_value() && now - *alone_since_ < kLongestExclusion)) return std::nullopt;
    const bool takes_suspect = !suspects_.empty() && !suspect_runs_ && !Reserved(now);
    if (takes_suspect && suspects_.front().second == Isolation::kFromAll) {
      if (!clearing_since_.has_value()) clearing_since_ = now;
      if (running_ > 0 && now - *clearing_since_ < kLongestExclusion) return std::nullopt;
      clearing_since_.reset();
      alone_since_ = now;
    }
    List& list = takes_suspect ? suspects_ : ordinary_;
    if (list.empty()) return std::nullopt;
    suspect_runs_ |= takes_suspect;
    ++running_;
    std::pair<Batch, Isolation> next = std::move(list.front());
    list.pop_front();
    return next;
  }
  // For an ordinary batch that has bypassed the queue.
  void OnBegun() { ++running_; }
  void OnEnded(Isolation isolation) {
    --running_;
    if (isolation == Isolation::kNone) return;
    suspect_runs_ = false;
    alone_since_.reset();
  }
  template <typename Predicate>
  void EraseIf(Predicate predicate) {
    for (List* list : {&ordinary_, &suspects_}) list->remove_if([&](auto& each) { return predicate(each.first); });
  }

 private:
  using List = std::list<std::pair<Batch, Isolation>>;

  bool HasCapacity() const { return !capacity_.has_value() || running_ < *capacity_; }
  bool Reserved(Instant now) const { return !reserved_for_.empty() && now - reserved_at_ < kLongestReservation; }

  List ordinary_;
  List suspects_;
  std::optional<size_t> capacity_;
  size_t running_ = 0;
  bool suspect_runs_ = false;
  std::string reserved_for_;
  Instant reserved_at_;
  std::optional<Instant> clearing_since_;
  std::optional<Instant> alone_since_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_HOST_QUEUE_H_
