#include "durable/actors/owner/shard_census.h"

#include <xxhash.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "cluster/app/virtual_calls.h"
#include "durable/actors/reserved_types.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxWaitingActors = 20'000;
// Very many actors may wait for a rate limit, or be suspended. They get an entry only if they have so many messages.
constexpr uint32_t kLeastWaitingMessages = 10;
// Smaller inboxes get no entry, since their number of messages says enough about them.
constexpr uint64_t kLeastMeasuredInboxBytes = 512;
constexpr size_t kMaxMeasuredInboxesOfType = 20'000;

uint64_t HashOfActor(const std::string& actor) { return XXH3_64bits(actor.data(), actor.size()); }

template <typename Value>
Value& EntryOfType(std::map<std::string, Value, std::less<>>& by_type, std::string_view type) {
  const auto found = by_type.find(type);
  return found != by_type.end() ? found->second : by_type[std::string(type)];
}

int64_t ShardCensus::RowCounts::*CounterForKey(std::string_view key) {
  if (IsInboxKey(key)) return &ShardCensus::RowCounts::inbox;
  if (key.starts_with(kDeadLetterRows)) return &ShardCensus::RowCounts::dead_letters;
  return key.starts_with(kSuspensionRows) ? &ShardCensus::RowCounts::suspended : nullptr;
}

uint64_t NotNegative(int64_t count) { return static_cast<uint64_t>(std::max<int64_t>(count, 0)); }

// When the inbox's first message first failed or was put off. 0 if it has not, or if the inbox is blocked, which has a
// warning of its own.
int64_t RetryingSince(const pb::ActorQueue& inbox) {
  if (inbox.size() == 0 || inbox.blocked()) return 0;
  // The heads that release 0.6 has stored have only the second.
  return EarlierTime(inbox.retrying_since_ms(), inbox.failing_since_ms());
}

}  // namespace

uint32_t StuckMessages(const pb::ActorHead& head) {
  const pb::ActorQueue& inbox = head.inbox();
  if (inbox.blocked() || RetryingSince(inbox) != 0) return inbox.size();
  const bool waits = !inbox.booking().empty() || head.has_suspension();
  return waits && inbox.size() >= kLeastWaitingMessages ? inbox.size() : 0;
}

int64_t* ShardCensus::Rows::CounterOf(std::string_view key) {
  const auto counter = CounterForKey(key);
  return counter == nullptr ? nullptr : &(EntryOfType(by_type, TypeOfKey(key)).*counter);
}

void ShardCensus::Rows::AddScanned(const KeyRecord& row) {
  if (int64_t* const counter = CounterOf(row.key)) ++*counter;
  std::optional<std::string> actor = IsInboxKey(row.key) ? ActorOfKey(row.key) : std::nullopt;
  if (!actor.has_value()) return;
  if (inbox_bytes.empty() || inbox_bytes.back().first != *actor) {
    if (!inbox_bytes.empty() && inbox_bytes.back().second < kLeastMeasuredInboxBytes) inbox_bytes.pop_back();
    inbox_bytes.emplace_back(*std::move(actor), 0);
    rows_of_last_inbox = 0;
  }
  inbox_bytes.back().second += row.record.value.size() + row.left_out_bytes;
  ++rows_of_last_inbox;
}

void ShardCensus::Rows::AddRestOfLastInbox(const pb::ActorHead& head) {
  auto& [actor, bytes] = inbox_bytes.back();
  const uint32_t size = head.inbox().size();
  EntryOfType(by_type, TypeOfActor(actor)).inbox += int64_t{size} - static_cast<int64_t>(rows_of_last_inbox);
  // A head has only the size of the overflow. The scanned rows stand for the messages before that.
  const uint64_t before_overflow = size - std::min(size, head.overflow().messages());
  bytes = bytes / rows_of_last_inbox * before_overflow + head.overflow().bytes();
}

ShardCensus::Waiting ShardCensus::Waiting::Of(const pb::ActorHead& head, int64_t now_ms, size_t queue_limit) {
  Waiting waiting{CountOverdueReminders(head, now_ms), head.inbox().blocked(), IsFlooded(head, queue_limit)};
  waiting.retrying_since_ms = RetryingSince(head.inbox());
  waiting.stuck_messages = StuckMessages(head);
  for (const pb::ActorReminder& reminder : head.reminders()) {
    if (!IsUnschedulable(reminder)) continue;
    ++waiting.unschedulable_reminders;
    waiting.reminder_error = reminder.postponement().error();
  }
  return waiting;
}

bool ShardCensus::Counts(std::string_view key) { return CounterForKey(key) != nullptr; }

bool ShardCensus::OnRowWritten(const KeyWrite& write) {
  MutexLock lock(mutex_);
  int64_t& counter = *state_.rows.CounterOf(write.key);
  counter += write.value.has_value() ? 1 : -1;
  state_.rows.revision = std::max(state_.rows.revision, write.revision);
  ++state_.rows.writes;
  // Only the row of a suspension may be written while it exists.
  const bool doubtful = counter < 0 || write.revision <= scanned_revision_ || write.key.starts_with(kSuspensionRows);
  return (doubtful || state_.rows.capped) && !std::exchange(state_.inexact, true);
}

bool ShardCensus::SetWaiting(const std::string& actor, Waiting waiting) {
  const uint64_t hash = HashOfActor(actor);
  MutexLock lock(mutex_);
  WaitingOfType& type = EntryOfType(waiting_, TypeOfActor(actor));
  if (waiting.flooded || type.flooded == actor) type.flooded = waiting.flooded ? actor : "";
  if (const auto before = type.by_actor.extract(hash)) {
    type.overdue_reminders -= before.mapped().overdue_reminders;
    type.blocked -= before.mapped().blocked ? 1 : 0;
    type.stuck_messages -= before.mapped().stuck_messages;
    type.unschedulable_reminders -= before.mapped().unschedulable_reminders;
    --waiting_actors_;
  }
  // A rate-limited backlog is retried as a whole. Its type takes at most half of the entries that the others leave, so
  // that their trouble is still reported.
  const size_t kept_free = waiting.retrying_since_ms != 0 && !waiting.flooded ? type.by_actor.size() : 0;
  if (waiting.any() && waiting_actors_ + kept_free >= kMaxWaitingActors * scale_.memory) {
    waiting_capped_ = true;
  } else if (waiting.any()) {
    type.by_actor.emplace(hash,
                          WaitingCounts{waiting.overdue_reminders, waiting.blocked, waiting.unschedulable_reminders,
                                        waiting.retrying_since_ms, waiting.stuck_messages});
    type.overdue_reminders += waiting.overdue_reminders;
    type.blocked += waiting.blocked ? 1 : 0;
    type.stuck_messages += waiting.stuck_messages;
    type.unschedulable_reminders += waiting.unschedulable_reminders;
    if (waiting.unschedulable_reminders > 0) type.reminder_error = waiting.reminder_error;
    ++waiting_actors_;
  }
  if (waiting_actors_ > 0) return true;
  waiting_.clear();
  waiting_capped_ = false;
  return false;
}

void ShardCensus::SetInboxBytes(const std::string& actor, uint64_t bytes) {
  MutexLock lock(mutex_);
  NoteInbox(actor, bytes);
}

void ShardCensus::NoteInbox(const std::string& actor, uint64_t bytes) {
  const bool is_measured = bytes >= kLeastMeasuredInboxBytes;
  if (!is_measured && !inboxes_.contains(TypeOfActor(actor))) return;
  const uint64_t hash = HashOfActor(actor);
  InboxesOfType& type = EntryOfType(inboxes_, TypeOfActor(actor));
  if (const auto before = type.bytes_by_actor.extract(hash)) type.bytes -= before.mapped();
  if (!is_measured || type.bytes_by_actor.size() >= kMaxMeasuredInboxesOfType * scale_.requests) return;
  type.bytes_by_actor.emplace(hash, bytes);
  type.bytes += bytes;
}

void ShardCensus::SetFeedBytes(const std::string& feed, std::string_view target_type, uint64_t bytes) {
  MutexLock lock(mutex_);
  feeds_.erase(feed);
  if (bytes != 0) feeds_.emplace(feed, FeedOutbox{std::string(target_type), bytes});
}

uint64_t ShardCensus::StuckBytes(const std::string& type, const WaitingOfType& waiting) const {
  const auto inboxes = inboxes_.find(type);
  if (inboxes == inboxes_.end()) return 0;
  uint64_t bytes = 0;
  for (const auto& [hash, actor] : waiting.by_actor) {
    if (actor.stuck_messages == 0) continue;
    const auto inbox = inboxes->second.bytes_by_actor.find(hash);
    if (inbox != inboxes->second.bytes_by_actor.end()) bytes += inbox->second;
  }
  return bytes;
}

ShardCensus::State ShardCensus::state() const {
  MutexLock lock(mutex_);
  return state_;
}

void ShardCensus::OnCounted(const Rows& before, const Rows& scanned) {
  MutexLock lock(mutex_);
  for (const auto& [rows, sign] : {std::pair(&before, -1), std::pair(&scanned, 1)}) {
    for (const auto& [type, counts] : rows->by_type) {
      RowCounts& current = state_.rows.by_type[type];
      current.inbox += sign * counts.inbox;
      current.dead_letters += sign * counts.dead_letters;
      current.suspended += sign * counts.suspended;
    }
  }
  for (auto& [type, counts] : state_.rows.by_type) {
    const auto found = scanned.by_type.find(type);
    counts.inbox_capped = found != scanned.by_type.end() && found->second.inbox_capped;
  }
  // This drops what the owner has noted during the scans. Those commits make the count inexact, so it is repeated.
  inboxes_.clear();
  for (const auto& [actor, bytes] : scanned.inbox_bytes) NoteInbox(actor, bytes);
  scanned_revision_ = scanned.revision;
  state_.rows.capped = scanned.capped;
  state_.counted = true;
  state_.inexact = state_.rows.writes != before.writes;
}

pb::ShardCounts ShardCensus::Report(absl::Time now) const {
  const auto has_retried_long = [cutoff_ms = absl::ToUnixMillis(now - kReportedRetryAge)](const auto& actor) {
    return actor.second.retrying_since_ms != 0 && actor.second.retrying_since_ms <= cutoff_ms;
  };
  std::map<std::string, pb::TypeCounts> types;
  pb::ShardCounts report;
  report.set_shard(shard_);
  report.set_term(term_);
  {
    MutexLock lock(mutex_);
    report.set_counted(state_.counted);
    report.set_complete(state_.counted && !state_.rows.capped && !waiting_capped_);
    for (const auto& [type, rows] : state_.rows.by_type) {
      pb::TypeCounts& counts = types[type];
      counts.set_backlog(NotNegative(rows.inbox));
      counts.set_backlog_capped(rows.inbox_capped);
      counts.set_dead_letters(NotNegative(rows.dead_letters));
      counts.set_suspended(NotNegative(rows.suspended));
    }
    for (const auto& [type, inboxes] : inboxes_) types[type].set_backlog_bytes(inboxes.bytes);
    for (const auto& [feed, outbox] : feeds_) {
      pb::TypeCounts& counts = types[outbox.target_type];
      counts.set_backlog_bytes(counts.backlog_bytes() + outbox.bytes);
    }
    for (const auto& [type, waiting] : waiting_) {
      pb::TypeCounts& counts = types[type];
      counts.set_stuck_bytes(StuckBytes(type, waiting));
      counts.set_stuck_backlog(waiting.stuck_messages);
      counts.set_backlog(counts.backlog() + waiting.overdue_reminders);
      counts.set_flooded(waiting.flooded);
      counts.set_blocked(waiting.blocked);
      counts.set_retrying(static_cast<uint64_t>(std::ranges::count_if(waiting.by_actor, has_retried_long)));
      counts.set_unschedulable_reminders(waiting.unschedulable_reminders);
      if (waiting.unschedulable_reminders > 0) counts.set_reminder_error(waiting.reminder_error);
    }
  }
  for (auto& [type, counts] : types) {
    const uint64_t sum = counts.backlog() + counts.backlog_bytes() + counts.dead_letters() + counts.suspended() +
                         counts.unschedulable_reminders();
    if (IsReservedActorType(type) || sum == 0) continue;
    counts.set_type(type);
    *report.add_types() = std::move(counts);
  }
  return report;
}

void AddShardCounts(const pb::ShardCounts& shard, std::map<std::string, pb::TypeCounts>& by_type) {
  for (const pb::TypeCounts& part : shard.types()) {
    pb::TypeCounts& sum = by_type[part.type()];
    sum.set_backlog(sum.backlog() + part.backlog());
    sum.set_backlog_capped(sum.backlog_capped() || part.backlog_capped());
    sum.set_backlog_bytes(sum.backlog_bytes() + part.backlog_bytes());
    sum.set_stuck_bytes(sum.stuck_bytes() + part.stuck_bytes());
    sum.set_stuck_backlog(sum.stuck_backlog() + part.stuck_backlog());
    sum.set_dead_letters(sum.dead_letters() + part.dead_letters());
    sum.set_suspended(sum.suspended() + part.suspended());
    if (sum.flooded().empty()) sum.set_flooded(part.flooded());
    sum.set_blocked(sum.blocked() + part.blocked());
    sum.set_retrying(sum.retrying() + part.retrying());
    sum.set_unschedulable_reminders(sum.unschedulable_reminders() + part.unschedulable_reminders());
    if (sum.reminder_error().empty()) sum.set_reminder_error(part.reminder_error());
  }
}

}  // namespace troupe::durable
