#include "kvstore/replica/reads/change_reader.h"

#include <algorithm>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/shard_capacities.h"

namespace troupe::replica {
namespace {

constexpr size_t kMaxRecentBytes = 64 << 10;
constexpr size_t kMaxRecentPageBytes = 512 << 10;
static_assert(kMaxUnreportedBytes <= kHistoryRetentionBytes / 8);
constexpr uint64_t kRenewAfterMs = kHistoryLapseMs / 6;
// Leaves time for the timer's resolution, the ReadIndex round and the reply.
constexpr Duration kWaitMargin = absl::Milliseconds(500);

size_t MemoryOf(const KeyChange& change) { return sizeof(change) + change.key.size() + change.value.size(); }

}  // namespace

bool ChangeReader::IsFull() const {
  return kQueuedReads.IsFull(parked_.size() + awaiting_history_.size() + for_disk_.size(),
                             kMaxWaitingReads * host_.scale.requests, shard_);
}

void ChangeReader::Add(ReadChanges read, Reply<ChangePage> reply, bool leads, Instant now) {
  if (IsFull()) return reply(BusyError(shard_));
  has_readers_ = true;
  // Applied changes are committed, so they need no confirmation. Their absence does, and so does an error.
  const bool known = leads && !read.loaded_through && ShardHistory::CheckPosition(extent(), read.after).ok();
  if (!known || (read.after == extent().last && read.wait_ms == 0))
    return queue_.Add(std::move(read), std::move(reply));
  if (Serve(read, reply, /*may_wait=*/read.wait_ms > 0)) return;
  const Duration wait = std::min({absl::Milliseconds(read.wait_ms), kMaxTimeout, reply.deadline() - now - kWaitMargin});
  parked_.push_back({std::move(read), std::move(reply), now + wait});
}

void ChangeReader::AddConfirmed(ChangeReads reads, bool leads) {
  for (auto& [read, reply] : reads) {
    has_readers_ = true;
    if (!leads) {
      reply(NotLeaderError(shard_));
    } else if (IsFull()) {
      reply(BusyError(shard_));
    } else if (read.after == 0 && !extent().enabled) {
      awaiting_history_.emplace_back(std::move(read), std::move(reply));
    } else {
      Serve(read, reply, /*may_wait=*/false);
    }
  }
}

bool ChangeReader::Serve(ReadChanges& read, Reply<ChangePage>& reply, bool may_wait) {
  if (read.after == 0) read.after = extent().last;
  if (absl::Status retained = ShardHistory::CheckPosition(extent(), read.after); !retained.ok()) {
    reply(std::move(retained));
    return true;
  }
  std::optional<ChangePage> page = ReadRecent(read);
  if (!page.has_value()) {
    for_disk_.emplace_back(std::move(read), std::move(reply));
    return true;
  }
  if (may_wait && page->changes.empty()) {
    read.after = page->position;
    return false;
  }
  reply(*std::move(page));
  return true;
}

std::optional<ChangePage> ChangeReader::ReadRecent(const ReadChanges& read) const {
  const uint64_t count = extent().last - read.after;
  if (read.loaded_through.has_value() || count > recent_.size()) return std::nullopt;
  ChangePage page{.position = extent().last};
  size_t bytes = 0;
  for (auto change = recent_.end() - static_cast<std::ptrdiff_t>(count); change != recent_.end(); ++change) {
    if (!read.filter.Matches(change->key)) continue;
    bytes += MemoryOf(*change);
    if (bytes > kMaxRecentPageBytes) return std::nullopt;
    page.changes.push_back(*change);
  }
  return page;
}

void ChangeReader::OnApplied(std::vector<KeyChange> changes, bool leads) {
  if (!leads) return;
  for (KeyChange& change : changes) {
    const size_t bytes = MemoryOf(recent_.emplace_back(std::move(change)));
    recent_bytes_ += bytes;
    unreported_bytes_ += bytes;
  }
  if (!changes.empty()) {
    const bool may_wait = unreported_bytes_ < kMaxUnreportedBytes;
    if (!may_wait) unreported_bytes_ = 0;
    for (Parked& each : std::exchange(parked_, {})) {
      if (!Serve(each.read, each.reply, may_wait)) parked_.push_back(std::move(each));
    }
  }
  // Only now, so that a large batch does not send every parked read to the disk.
  for (; recent_bytes_ > kMaxRecentBytes * host_.scale.memory; recent_.pop_front())
    recent_bytes_ -= MemoryOf(recent_.front());
  if (extent().enabled && !awaiting_history_.empty()) AddConfirmed(std::exchange(awaiting_history_, {}), leads);
}

void ChangeReader::OnTimer(Instant now) {
  timer_set_ = false;
  EndWaits(now);
}

void ChangeReader::EndWaits(Instant now) {
  for (Parked& each : std::exchange(parked_, {})) {
    each.until <= now ? queue_.Add(std::move(each.read), std::move(each.reply)) : parked_.push_back(std::move(each));
  }
}

void ChangeReader::OnLeadershipLost() {
  EndWaits(Instant::Never());
  for (auto& [read, reply] : std::exchange(awaiting_history_, {})) queue_.Add(std::move(read), std::move(reply));
  recent_.clear();
  recent_bytes_ = 0;
}

bool ChangeReader::RenewHistory(raft::Raft& raft, Instant now) {
  if (!std::exchange(has_readers_, false) && awaiting_history_.empty()) return false;
  if (raft.role() != raft::Role::kLeader) return false;
  const uint64_t clock = host_.shard_clock->Now(now);
  const bool due = extent().enabled ? clock > extent().renewed_at + kRenewAfterMs : !awaiting_history_.empty();
  const bool in_flight = last_renewal_.term == raft.term() && state_.applied_index() < last_renewal_.index;
  if (!due || in_flight) return false;
  const raft::Proposed proposed = raft.Propose(EncodeRenewHistory(clock));
  if (proposed.refusal != raft::Refusal::kNone) return false;
  last_renewal_ = proposed;
  return true;
}

}  // namespace troupe::replica
