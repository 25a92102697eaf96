#include "durable/actors/rows/actor_rows.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "durable/actors/actor_limits.h"

namespace troupe::durable {
namespace {

constexpr size_t kHexDigits = 16;
// No leader's shard clock is ever this far ahead of its successor's.
constexpr uint64_t kForeignClockMs = 3'600'000;

absl::Hex FixedHex(uint64_t number) { return absl::Hex(number, absl::kZeroPad16); }

std::string_view AfterTag(std::string_view key) {
  const size_t close = key.find('}');
  return close == std::string_view::npos ? "" : key.substr(close + 1);
}

}  // namespace

ActorKeys::ActorKeys(std::string_view actor) {
  tag_.reserve(actor.size() + 2);
  tag_ += '{';
  for (const char c : actor) {
    if (c == '%' || c == '{' || c == '}') {
      absl::StrAppend(&tag_, "%", absl::Hex(c));
    } else {
      tag_ += c;
    }
  }
  tag_ += '}';
}

std::string ActorKeys::Inbox(uint64_t sequence) const { return NumberedKey(InboxPrefix(), sequence); }
std::string ActorKeys::Outbox(uint64_t sequence) const { return NumberedKey(OutboxPrefix(), sequence); }
std::string ActorKeys::DeadLetter(uint64_t sequence) const { return NumberedKey(DeadLetterPrefix(), sequence); }
std::string ActorKeys::Event(uint64_t sequence) const { return NumberedKey(EventPrefix(), sequence); }
std::string ActorKeys::Data(uint64_t row) const { return NumberedKey(DataPrefix(), row); }

std::string ActorKeys::Timeout(const pb::RequestDeadline& deadline) const {
  return NumberedKey(NumberedKey(TimeoutPrefix(), static_cast<uint64_t>(deadline.time_ms())), deadline.request());
}

std::string ActorKeys::Receipt(const actor::v1::CallId& id) const {
  return absl::StrCat("t", tag_, "r", id.client(), FixedHex(id.sequence()));
}

std::string ActorKeys::Due(int64_t time_ms) const {
  return absl::StrCat(FixedHex(static_cast<uint64_t>(time_ms)), tag_);
}

std::string NumberedKey(const std::string& prefix, uint64_t sequence) {
  return absl::StrCat(prefix, FixedHex(sequence));
}

std::string HeadPrefix(const std::string& type) { return type.empty() ? "h{" : "h{" + type + ":"; }

std::string BacklogPrefix(const std::string& type) { return absl::StrCat(FixedHex(kDueForPlace), "{", type, ":"); }

std::optional<std::string> ActorOfKey(std::string_view key) {
  const size_t open = key.find('{'), close = key.find('}');
  if (close == std::string_view::npos || open >= close) return std::nullopt;
  return absl::StrReplaceAll(std::string(key.substr(open + 1, close - open - 1)),
                             {{"%25", "%"}, {"%7b", "{"}, {"%7d", "}"}});
}

std::string_view TypeOfKey(std::string_view key) {
  const size_t open = key.find('{'), colon = key.find(':');
  return colon == std::string_view::npos || open >= colon ? "" : key.substr(open + 1, colon - open - 1);
}

bool IsInboxKey(std::string_view key) { return key.starts_with(kQueueRows) && AfterTag(key).starts_with('i'); }

uint64_t SequenceOfKey(std::string_view key) {
  uint64_t sequence = 0;
  if (key.size() < kHexDigits) return 0;
  return absl::SimpleHexAtoi(std::string(key.substr(key.size() - kHexDigits)), &sequence) ? sequence : 0;
}

int64_t TimeOfDueKey(std::string_view key) {
  int64_t time_ms = 0;
  return absl::SimpleHexAtoi(std::string(key.substr(0, kHexDigits)), &time_ms) ? time_ms : 0;
}

Duration RetentionOfKey(std::string_view key) {
  if (AfterTag(key).starts_with('r')) return kReceiptRetention;
  if (AfterTag(key).starts_with('k')) return kIdempotencyRetention;
  return AfterTag(key).starts_with('m') ? kMarkRetention : absl::InfiniteDuration();
}

std::optional<std::string> SenderOfMarkKey(std::string_view key) {
  if (!AfterTag(key).starts_with('m')) return std::nullopt;
  return std::string(AfterTag(key).substr(1));
}

bool HoldsData(const pb::ActorHead& head) {
  return head.has_state() || head.has_run() || !head.reminders().empty() ||
         head.journal().last() > head.journal().deleted() || head.dead_letters() > 0 || head.inbox().size() > 0 ||
         head.outbox().size() > 0 || (head.outcomes().awaited() > 0 && CountsOutcomes(head));
}

bool IsFlooded(const pb::ActorHead& head, size_t queue_limit, bool for_response) {
  const size_t shares = for_response ? 2 : 1;
  return head.inbox().size() >= shares * kOverflowMessagesFactor * queue_limit ||
         head.overflow().bytes() >= shares * kOverflowBytesFactor * kMaxQueueBytes;
}

uint32_t CountOverdueReminders(const pb::ActorHead& head, int64_t now_ms) {
  uint32_t count = 0;
  for (const pb::ActorReminder& reminder : head.reminders()) count += reminder.due_ms() <= now_ms ? 1 : 0;
  return count;
}

bool HasStoredWork(const pb::ActorHead& head, int64_t now_ms) {
  if (head.run().deleting() || (head.run().due_ms() != 0 && head.run().due_ms() <= now_ms)) return true;
  return head.inbox().size() > 0 || head.outbox().size() > 0 || head.deleting() ||
         CountOverdueReminders(head, now_ms) > 0 || (head.has_requests() && head.requests().due_ms() <= now_ms);
}

pb::ActorStamp ActorTime::Stamp() const {
  pb::ActorStamp stamp;
  stamp.set_wall_ms(wall_ms);
  stamp.set_shard_ms(shard_ms);
  return stamp;
}

bool ActorTime::IsOlder(const pb::ActorStamp& stamp, Duration age) const {
  const int64_t age_ms = absl::ToInt64Milliseconds(age);
  if (wall_ms - stamp.wall_ms() <= age_ms) return false;
  return stamp.shard_ms() > shard_ms + kForeignClockMs || static_cast<int64_t>(shard_ms - stamp.shard_ms()) > age_ms;
}

}  // namespace troupe::durable
