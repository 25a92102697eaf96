#include "kvstore/watch/shard_feed.h"

#include <utility>

namespace troupe {
namespace {

constexpr uint64_t kIdlePollMs = 4000;
// Changes that the filter skips advance the position only when the poll ends, and they use up the history meanwhile.
constexpr uint64_t kBusyPollMs = 500;
// Each widening leaves an abandoned poll at the leader. These two bound their number.
constexpr Duration kNarrowEvery = absl::Milliseconds(kIdlePollMs);
constexpr int kMaxWidenings = 8;
// A quarter of what a shard's history retains.
constexpr size_t kHistoryBytesPerMark = 2 << 20;
// A page does not say how large the skipped changes were, but the leader ends a poll early after kMaxUnreportedBytes.
constexpr size_t kAssumedChangeBytes = 128;

}  // namespace

void ShardFeed::AddWatcher(WatcherId id, const KeyFilter& filter, Instant now) {
  if (watchers_++ == 0 && !polls_ && !reads_position_) {
    position_ = 0;
    answered_at_ = now;
    error_ = absl::OkStatus();
    backing_off_ = false;
    awaiting_read_.clear();
    narrow_at_ = now;
  }
  awaiting_read_.push_back(id);
  KeyFilter wider = UnionOfFilters(filter_, filter);
  if (wider == filter_) return;
  const bool abandons_poll = std::exchange(polls_, false);
  filter_ = abandons_poll && ++widenings_ > kMaxWidenings ? KeyFilter() : std::move(wider);
}

ShardFeed ShardFeed::ForChild() const {
  ShardFeed child;
  child.position_ = position_;
  child.answered_at_ = answered_at_;
  child.error_ = error_;
  child.shard_is_busy_ = true;  // its first poll must end soon, since `answered_at_` may be seconds ago
  child.bytes_since_mark_ = bytes_since_mark_;
  child.marked_at_ = marked_at_;
  child.stale_before_ = stale_before_;
  return child;
}

void ShardFeed::InheritWatcher(WatcherId id, bool waits) {
  ++watchers_;
  if (waits) awaiting_read_.push_back(id);
}

bool ShardFeed::StartPositionRead() {
  if (watchers_ == 0 || backing_off_ || reads_position_ || (position_ != 0 && awaiting_read_.empty())) return false;
  reads_position_ = true;
  served_by_read_ = std::exchange(awaiting_read_, {});
  return true;
}

std::vector<WatcherId> ShardFeed::OnPosition(uint64_t position, Instant now) {
  reads_position_ = false;
  if (position_ == 0) Advance(position, now);
  return std::exchange(served_by_read_, {});
}

void ShardFeed::OnPositionFailed(const absl::Status& error, absl::FunctionRef<bool(WatcherId)> exists) {
  reads_position_ = false;
  backing_off_ = true;
  if (position_ == 0) error_ = error;
  for (const WatcherId id : std::exchange(served_by_read_, {})) awaiting_read_.push_back(id);
  std::erase_if(awaiting_read_, [&](WatcherId id) { return !exists(id); });
}

std::optional<ShardFeed::Poll> ShardFeed::StartPoll(Instant now, absl::FunctionRef<KeyFilter()> needed) {
  if (watchers_ == 0 || backing_off_ || polls_ || position_ == 0) return std::nullopt;
  if (now >= narrow_at_) {
    filter_ = needed();
    narrow_at_ = now + kNarrowEvery;
    widenings_ = 0;
  }
  polls_ = true;
  // After a failure the poll does not wait, so that recovery is noticed at once.
  const uint64_t wait_ms = !error_.ok() ? 0 : shard_is_busy_ ? kBusyPollMs : kIdlePollMs;
  poll_waits_until_ = now + absl::Milliseconds(wait_ms);
  return Poll{++poll_number_, {.filter = filter_, .after = position_, .wait_ms = wait_ms}};
}

bool ShardFeed::EndPoll(uint64_t number) { return number == poll_number_ && std::exchange(polls_, false); }

size_t ShardFeed::EstimateHistoryBytes(const ChangePage& page, Instant now) const {
  if (page.changes.empty() && page.position != position_ && now < poll_waits_until_) return kMaxUnreportedBytes;
  size_t bytes = (page.position - position_) * kAssumedChangeBytes;
  for (const KeyChange& change : page.changes) bytes += change.key.size() + change.value.size();
  return bytes;
}

void ShardFeed::OnPage(const ChangePage& page, Instant now) {
  bytes_since_mark_ += EstimateHistoryBytes(page, now);
  if (bytes_since_mark_ >= kHistoryBytesPerMark) {
    bytes_since_mark_ = 0;
    stale_before_ = std::exchange(marked_at_, now);
  }
  Advance(page.position, now);
}

void ShardFeed::Advance(uint64_t position, Instant now) {
  shard_is_busy_ = position_ != 0 && position != position_;
  position_ = position;
  answered_at_ = now;
  error_ = absl::OkStatus();
}

void ShardFeed::OnPollFailed(const absl::Status& error) {
  error_ = error;
  backing_off_ = true;
}

}  // namespace troupe
