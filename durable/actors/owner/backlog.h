// The actors of one type and shard whose stored messages need a place. Only a window of them waits at hosts, so shards
// take turns. The next ones wait here by name, and all others only in the due index, which is scanned in rounds. Pure.
//
// The window also closes while the type has used up its share of the node's memory. One actor of each backlog can
// always run, so no shard depends on another to release memory.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_BACKLOG_H_
#define TROUPE_DURABLE_ACTORS_OWNER_BACKLOG_H_

#include <glog/logging.h>

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "durable/actors/activation/activation.h"
#include "durable/actors/owner/backlog_memory.h"
#include "kvstore/keyspace/limit_scale.h"

namespace troupe::durable {

class Backlog {
 public:
  static constexpr size_t kMaxNames = 256;

  Backlog(size_t window, LimitScale scale, const BacklogMemory& memory, BacklogMemory::Share& share)
      : window_(window), max_running_(kMaxRunning * scale.memory), memory_(memory), share_(share) {}

  BacklogMemory::Share& share() const { return share_; }
  bool short_of_memory() const { return !memory_.HasRoom(share_); }
  // Whether only memory has kept the last Pop from giving an actor. Other backlogs may release it at any time.
  bool awaits_memory() const { return awaits_memory_; }

  // Whether another actor may go to a host without passing one that waits here.
  bool open() const { return has_room() && has_memory() && names_.empty(); }
  void Count(InboxStage stage, int change) {
    if (stage == InboxStage::kAwaitsPlace) awaiting_ += change;
    if (stage == InboxStage::kRunning) running_ += change;
  }
  void Push(const std::string& actor) {
    if (std::ranges::find(names_, actor) != names_.end()) return;
    needs_round_ |= cursor_.has_value() || names_.size() >= kMaxNames;
    if (!needs_round_) names_.push_back(actor);
  }
  std::optional<std::string> Pop() {
    const bool is_due = has_room() && !names_.empty();
    awaits_memory_ = is_due && !has_memory();
    if (!is_due || awaits_memory_) return std::nullopt;
    std::string actor = std::move(names_.front());
    names_.pop_front();
    return actor;
  }

  // The key after which to scan now, if any. OnScanned takes the result.
  std::optional<std::string> BeginScan() {
    if (scanning_ || !names_.empty()) return std::nullopt;
    if (!cursor_.has_value() && std::exchange(needs_round_, false)) cursor_ = "";
    scanning_ = cursor_.has_value();
    return cursor_;
  }
  void OnScanned(const std::vector<std::string>& keys, bool more) {
    for (const std::string& key : keys) {
      cursor_ = key;
      if (std::optional<std::string> actor = ActorOfKey(key)) names_.push_back(*std::move(actor));
    }
    scanning_ = false;
    if (!more) cursor_.reset();
  }

  // After the owner has drained it. The arguments are the numbers of its actors at these stages.
  void CheckInvariants(int awaiting, int running) const {
    CHECK_EQ(awaiting_, awaiting);
    CHECK_EQ(running_, running);
    CHECK(names_.empty() || !has_room() || awaits_memory_) << "no actor waits while the window has space";
    CHECK(!awaits_memory_ || awaiting + running > 0) << "a lack of memory never stops a backlog";
    CHECK(!names_.empty() || scanning_ || !(needs_round_ || cursor_.has_value())) << "a scan finds the other actors";
  }

 private:
  // Hosts in C++ have no limit of their own.
  static constexpr size_t kMaxRunning = 2048;

  bool has_room() const { return std::cmp_less(awaiting_, window_) && std::cmp_less(running_, max_running_); }
  bool has_memory() const { return awaiting_ + running_ == 0 || !short_of_memory(); }

  const size_t window_;
  const size_t max_running_;
  const BacklogMemory& memory_;
  BacklogMemory::Share& share_;  // of its type, which the node's other shards use too
  int awaiting_ = 0;
  int running_ = 0;
  std::deque<std::string> names_;
  std::optional<std::string> cursor_;  // during a round
  bool scanning_ = false;
  bool needs_round_ = false;
  bool awaits_memory_ = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_BACKLOG_H_
