// Decides when the batches for one host process begin: up to its capacity, and so that a message which crashes the
// process takes no other with it. Pure.
//
// A crash makes suspects of all messages that were running. After two, a message runs while no other suspect does, so
// the harmless ones get through. After four it runs alone, so it is given up only after crashes that it has caused.
#ifndef TROUPE_KVSTORE_ACTORS_HOST_QUEUE_H_
#define TROUPE_KVSTORE_ACTORS_HOST_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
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

  // 0 is no limit.
  void set_capacity(size_t capacity) { capacity_ = capacity; }
  bool unused() const { return capacity_ == 0 && running_ == 0 && waiting() == 0; }
  size_t waiting() const { return ordinary_.size() + suspects_.size(); }
  // Whether an ordinary batch would be popped at once.
  bool open() const { return waiting() == 0 && HasCapacity() && !alone_since_.has_value(); }

  void Push(Batch batch, Isolation isolation) {
    (isolation == Isolation::kNone ? ordinary_ : suspects_).emplace_back(std::move(batch), isolation);
  }
  // The batch counts as running until OnEnded.
  std::optional<std::pair<Batch, Isolation>> Pop(Instant now) {
    if (suspects_.empty()) clearing_since_.reset();
    if (!HasCapacity() || (alone_since_.has_value() && now - *alone_since_ < kLongestExclusion)) return std::nullopt;
    const bool takes_suspect = !suspects_.empty() && !suspect_runs_;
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

  bool HasCapacity() const { return capacity_ == 0 || running_ < capacity_; }

  List ordinary_;
  List suspects_;
  size_t capacity_ = 0;
  size_t running_ = 0;
  bool suspect_runs_ = false;
  std::optional<Instant> clearing_since_;
  std::optional<Instant> alone_since_;
};

}  // namespace troupe::durable

#endif  // TROUPE_KVSTORE_ACTORS_HOST_QUEUE_H_
