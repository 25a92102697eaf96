// The keys of durable actors' rows. Their values are in actor_rows.proto. An actor's name is the hash tag of all its
// rows, with %, { and } escaped as in a URL. Numbers have 16 hex digits.
//
//   SystemKind::kActor     h{NAME}               ActorHead
//                          q{NAME}iSEQUENCE      QueuedMessage in the inbox
//                          q{NAME}oSEQUENCE      QueuedMessage in the outbox
//                          r{NAME}REMINDER       a decimal sequence number: see ../activation/inbox_overflow.h
//                          w{NAME}TIMESEQUENCE   QueuedMessage: see ../activation/timed_requests.h
//                          x{NAME}SEQUENCE       QueuedMessage, as a dead letter
//                          s{NAME}               empty: the head has a suspension
//                          e{NAME}SEQUENCE       troupe.actor.v1.Event, or several: see journal_rows.h
//                          d{NAME}NUMBER         a data row: see ../turn_rows.h
//                          g{TAG}                the deleted topics and pools of TAG's bucket: see tombstones.h
//                          t{NAME}rCLIENTSEQ     ExpiringRow: a receipt that did not fit into the head
//                          t{NAME}kKEY           ExpiringRow: the receipt of an idempotency key
//                          t{NAME}mSENDER        ExpiringRow: a sender's mark
//                          restore               TrackActorRestoreResponse: the latest restore; not in backups
//   SystemKind::kActorDue  TIME{NAME}            empty: the actor has work at that time
//
// TAG is the smallest decimal number whose slot is in the bucket. For a user without the admin role, KEY is a SHA-256
// hash of the key and the user's name. A worker's state is JSON with the type name "json"; the states of sagas and
// projections are in patterns.proto. The events of a workflow's run are the pages of its history.
//
// A row that the previous release would misread must wait for a new cluster version, and so for a new backup format.
#ifndef TROUPE_DURABLE_ACTORS_ROWS_ACTOR_ROWS_H_
#define TROUPE_DURABLE_ACTORS_ROWS_ACTOR_ROWS_H_

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "actor/base/time.h"
#include "durable/actors/number_gaps.h"
#include "troupe/internal/v1/actor_rows.pb.h"

namespace troupe::durable {

namespace pb = troupe::internal::v1;

// The due time of work that can be done at once, whatever the clock says.
inline constexpr int64_t kDueNow = 1;
// The same for an actor that needs only a place at a host. These rows are its type's backlog.
inline constexpr int64_t kDueForPlace = 2;

class ActorKeys {
 public:
  explicit ActorKeys(std::string_view actor);

  const std::string& tag() const { return tag_; }
  std::string Head() const { return "h" + tag_; }
  std::string QueuePrefix() const { return "q" + tag_; }
  std::string InboxPrefix() const { return QueuePrefix() + "i"; }
  std::string OutboxPrefix() const { return QueuePrefix() + "o"; }
  std::string Suspension() const { return "s" + tag_; }
  std::string DeadLetterPrefix() const { return "x" + tag_; }
  std::string EventPrefix() const { return "e" + tag_; }
  std::string DataPrefix() const { return "d" + tag_; }
  std::string TimeoutPrefix() const { return "w" + tag_; }
  std::string Inbox(uint64_t sequence) const;
  std::string Outbox(uint64_t sequence) const;
  std::string DeadLetter(uint64_t sequence) const;
  std::string Event(uint64_t sequence) const;
  std::string Data(uint64_t row) const;
  std::string Timeout(const pb::RequestDeadline& deadline) const;
  std::string Receipt(const actor::v1::CallId& id) const;
  std::string Idempotency(const std::string& key) const { return "t" + tag_ + "k" + key; }
  std::string Mark(const std::string& sender) const { return "t" + tag_ + "m" + sender; }
  std::string Tick(const std::string& reminder) const { return "r" + tag_ + reminder; }
  std::string Due(int64_t time_ms) const;

 private:
  std::string tag_;
};

std::string NumberedKey(const std::string& prefix, uint64_t sequence);
// The heads of a type's actors; those of all actors if the type is empty.
std::string HeadPrefix(const std::string& type);
// The rows of the due index at kDueForPlace.
std::string BacklogPrefix(const std::string& type);
inline constexpr char kExpiringPrefix[] = "t{";
inline constexpr char kQueueRows[] = "q{";
inline constexpr char kSuspensionRows[] = "s{";
inline constexpr char kDeadLetterRows[] = "x{";
// The rows of actors that may need an operator's attention.
inline constexpr std::array<const char*, 3> kCountedRows = {kQueueRows, kSuspensionRows, kDeadLetterRows};

// The actor that any of the above keys belongs to; none if the key is malformed.
std::optional<std::string> ActorOfKey(std::string_view key);
// The type of that actor; empty if the key is malformed.
std::string_view TypeOfKey(std::string_view key);
bool IsInboxKey(std::string_view key);
// These give 0 if the key is malformed.
uint64_t SequenceOfKey(std::string_view key);
int64_t TimeOfDueKey(std::string_view key);
// For the key of an ExpiringRow: how long it is kept, and its sender if it is a mark.
Duration RetentionOfKey(std::string_view key);
std::optional<std::string> SenderOfMarkKey(std::string_view key);

// False for a head that is kept only for its receipts, its open requests, or the numbers of a deleted journal.
bool HoldsData(const pb::ActorHead& head);
// False for a stored head that release 0.5 has changed since the counts were written, as it may have accepted an
// outcome without counting it.
inline bool CountsOutcomes(const pb::ActorHead& head) { return head.outcomes().inbox_last() == head.inbox().last(); }
// Whether replacing or cancelling its reminder removes the message from the inbox.
inline bool IsRevocableTick(const pb::QueuedMessage& message) {
  return !message.reminder().empty() && !message.replayed();
}
// Whether an actor that deletes itself loses the message.
inline bool EndsWithActor(const pb::QueuedMessage& message) { return IsRevocableTick(message) || message.response(); }
inline bool IsWithdrawalOf(const pb::QueuedMessage& withdrawal, const pb::QueuedMessage& request) {
  return request.has_tag() && request.sender() == withdrawal.sender() &&
         request.context_json() == withdrawal.context_json();
}
// The number of the message at this index of the inbox's overflow, which counts from 0 and may be beyond its end.
inline uint64_t SequenceInOverflow(const pb::ActorHead& head, uint64_t index) {
  const NumberGaps& gaps = head.overflow().gaps();
  return SequenceAt(gaps, PositionOf(gaps, head.inbox().last() + 1) - head.overflow().messages() + index);
}
// The oldest event that is kept, or the number after the last event if none is.
inline uint64_t FirstEvent(const pb::ActorJournal& journal) {
  return SequenceAfter(journal.gaps(), journal.truncated());
}
inline bool IsPurging(const pb::ActorJournal& journal) { return journal.purged() < journal.deleted(); }
// Whether the inbox refuses further messages from other actors.
bool IsFlooded(const pb::ActorHead& head, size_t queue_limit, bool for_response = false);
uint32_t CountOverdueReminders(const pb::ActorHead& head, int64_t now_ms);
// Whether the actor has messages to handle or to deliver, or is being deleted.
bool HasStoredWork(const pb::ActorHead& head, int64_t now_ms);
inline bool Repeats(const pb::ActorReminder& reminder) {
  return reminder.interval_ms() > 0 || !reminder.cron().empty();
}
inline bool IsUnschedulable(const pb::ActorReminder& reminder) {
  return reminder.has_postponement() && reminder.postponement().until_ms() == reminder.due_ms();
}

// 0 stands for never.
inline int64_t EarlierTime(int64_t a, int64_t b) { return a == 0 || b == 0 ? a + b : std::min(a, b); }

struct ActorTime {
  int64_t wall_ms = 0;
  uint64_t shard_ms = 0;

  int64_t After(Duration delay) const { return wall_ms + absl::ToInt64Milliseconds(delay); }
  // For the time of a retry. One that is more than an hour ahead was set by a wrong clock.
  bool IsWaitingFor(int64_t retry_ms) const { return wall_ms < retry_ms && retry_ms <= After(absl::Hours(1)); }

  pb::ActorStamp Stamp() const;
  // Whether both clocks agree that more than `age` has passed. The stamp of a restored row comes from another cluster's
  // shard clock; while that is far ahead, the wall clock decides alone.
  bool IsOlder(const pb::ActorStamp& stamp, Duration age) const;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ROWS_ACTOR_ROWS_H_
