#include "kvstore/replica/host/shard_clock.h"

#include <algorithm>
#include <utility>

#include "kvstore/replica/commands/command.h"

namespace troupe {
namespace {

// The stamp of the last entry after `after` that has one; 0 if none has.
uint64_t LastStamp(const raft::Log& log, raft::LogIndex after, raft::Term ignored) {
  for (raft::LogIndex index = log.last_index(); index > after; index = index - 1) {
    const raft::Entry& entry = *log.At(index);
    if (entry.kind != raft::EntryKind::kCommand || entry.term == ignored) continue;
    if (const uint64_t stamp = StampOf(entry.data); stamp != 0) return stamp;
  }
  return 0;
}

}  // namespace

ShardClock::ShardClock(std::shared_ptr<ClusterClock> node_clock, ClockReading saved, Duration uptime)
    : node_clock_(std::move(node_clock)), base_(saved), base_uptime_(uptime) {}

ClockReading ShardClock::Read(Instant now) const {
  MutexLock lock(mutex_);
  return {base_.term, base_.index, TimeAt(node_clock_->Uptime(now)), base_.provisional};
}

void ShardClock::Follow(const raft::Log& log, uint64_t applied, raft::Term led, Instant now) {
  MutexLock lock(mutex_);
  if (base_.term == log.last_term() && base_.index == log.last_index() && base_.time >= applied) return;
  const Duration uptime = node_clock_->Uptime(now);
  const bool extended = log.Matches(base_.index, base_.term);
  const uint64_t stamp = LastStamp(log, extended ? base_.index : log.start().index, led);
  const bool still_valid = extended ? stamp == 0 : base_.Covers(log.last_term(), log.last_index());
  if (still_valid) {
    Advance(std::max(stamp, applied), uptime);
  } else {
    Set(std::max(stamp, applied), uptime);
  }
  if (!still_valid || led != raft::Term()) base_.provisional = false;
  base_.term = log.last_term();
  base_.index = log.last_index();
}

Duration ShardClock::Merge(const ClockReading& reading, Instant now) {
  MutexLock lock(mutex_);
  if (!reading.Covers(base_.term, base_.index)) return absl::ZeroDuration();
  const Duration uptime = node_clock_->Uptime(now);
  const uint64_t before = TimeAt(uptime);
  if (reading.provisional == base_.provisional) {
    Advance(reading.time, uptime);
  } else if (std::exchange(base_.provisional, false)) {
    Set(reading.time, uptime);
  }
  return absl::Milliseconds(std::max(base_.time, before) - before);
}

void ShardClock::Set(uint64_t time, Duration uptime) {
  base_.time = time;
  base_uptime_ = uptime;
}

void ShardClock::Advance(uint64_t time, Duration uptime) {
  if (time > TimeAt(uptime)) Set(time, uptime);
}

uint64_t ShardClock::TimeAt(Duration uptime) const {
  return base_.time + static_cast<uint64_t>(absl::ToInt64Milliseconds(uptime - base_uptime_));
}

}  // namespace troupe
