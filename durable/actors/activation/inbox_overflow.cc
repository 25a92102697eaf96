#include "durable/actors/activation/inbox_overflow.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "durable/actors/actor_limits.h"
#include "durable/actors/number_gaps.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxTicksInHead = 2 * kMaxQueueMessages;
// Under this key, the head's index has the last tick that got a row.
constexpr uint64_t kLastTickRow = 0;

uint64_t TickKeyOf(const std::string& reminder) { return XXH3_64bits(reminder.data(), reminder.size()); }

}  // namespace

void InboxOverflow::NoteGap(uint64_t first, uint64_t last) {
  if (!empty()) AddGap(*record_.mutable_head().mutable_overflow()->mutable_gaps(), first, last);
}

void InboxOverflow::Push(pb::QueuedMessage message) {
  message.mutable_call()->clear_tracestate();  // it is not stored
  queue_.Store(message);
  pb::InboxOverflow& overflow = *record_.mutable_head().mutable_overflow();
  overflow.set_messages(overflow.messages() + 1);
  overflow.set_bytes(overflow.bytes() + message.ByteSizeLong());
  const std::string& name = message.reminder();
  if (name.empty()) return;
  const auto repeats = [&](const pb::ActorReminder& each) { return each.name() == name && Repeats(each); };
  const bool in_head =
      overflow.ticks().size() < kMaxTicksInHead || std::ranges::any_of(record_.head().reminders(), repeats);
  (*overflow.mutable_ticks())[in_head ? TickKeyOf(name) : kLastTickRow] = message.sequence();
  if (!in_head) record_.Put(record_.keys().Tick(name), std::to_string(message.sequence()));
}

uint64_t InboxOverflow::Indexed(uint64_t key) const {
  return stored().ticks().contains(key) ? stored().ticks().at(key) : 0;
}

bool InboxOverflow::HasTick(const std::string& reminder) const { return Indexed(TickKeyOf(reminder)) != 0; }

bool InboxOverflow::HasTickRows() const { return first() <= Indexed(kLastTickRow); }

void InboxOverflow::CancelTick(const std::string& reminder) {
  if (HasTick(reminder)) record_.mutable_head().mutable_overflow()->mutable_ticks()->erase(TickKeyOf(reminder));
  if (HasTickRows()) record_.Delete(record_.keys().Tick(reminder));
}

std::optional<bool> InboxOverflow::TakeTick(const pb::QueuedMessage& tick) {
  if (const uint64_t key = TickKeyOf(tick.reminder()); Indexed(key) == tick.sequence()) {
    record_.mutable_head().mutable_overflow()->mutable_ticks()->erase(key);
    return true;
  }
  if (tick.sequence() > Indexed(kLastTickRow)) return false;
  const std::string& key = fetched_.emplace_back(record_.keys().Tick(tick.reminder()));
  const ActorRecord::Row* const row = record_.Fetch(key, record_.commits().version());
  if (row == nullptr) return std::nullopt;
  const bool live = *row == std::to_string(tick.sequence());
  if (live) record_.Delete(key);
  return live;
}

std::optional<PageRead> InboxOverflow::NextPage(uint64_t committed) {
  if (empty() || reading_ || first() > committed || record_.shortage().total) return std::nullopt;
  const size_t half = (record_.settings().queue_limit + 1) / 2;
  if (queue_.items().size() >= half || queue_.bytes() >= kLoadedInboxBytes / 2) return std::nullopt;
  reading_ = true;
  const uint64_t on_disk = UsedBetween(stored().gaps(), first(), committed + 1);
  return PageRead{record_.keys().InboxPrefix(), first(), std::min<size_t>(half, on_disk), kLoadedInboxBytes};
}

absl::Status InboxOverflow::OnPage(std::vector<pb::QueuedMessage> messages) {
  const auto mismatch = [this] {
    return absl::AbortedError("the inbox of " + record_.name() + " does not match its head");
  };
  if (messages.empty() || messages.size() > stored().messages()) return mismatch();
  uint64_t next = first();
  for (const pb::QueuedMessage& message : messages) {
    if (message.sequence() != next) return mismatch();
    next = SequenceAfter(stored().gaps(), next);
    if (message.reminder().empty() || message.sequence() > Indexed(kLastTickRow)) continue;
    // All rows are read at once.
    record_.Fetch(fetched_.emplace_back(record_.keys().Tick(message.reminder())), record_.commits().version());
  }
  page_ = std::move(messages);
  std::ranges::reverse(page_);
  return absl::OkStatus();
}

void InboxOverflow::Advance() {
  if (page_.empty()) return;
  for (; !page_.empty(); page_.pop_back()) {
    pb::QueuedMessage& message = page_.back();
    if ((!message.reminder().empty() || message.response()) && record_.commits().full()) return;
    const std::optional<bool> live = message.reminder().empty() ? true : TakeTick(message);
    if (!live.has_value()) return;
    const uint64_t sequence = message.sequence();
    pb::InboxOverflow& overflow = *record_.mutable_head().mutable_overflow();
    overflow.set_messages(overflow.messages() - 1);
    overflow.set_bytes(overflow.bytes() - std::min<uint64_t>(overflow.bytes(), message.ByteSizeLong()));
    const bool cancelled = EndsWithActor(message) && sequence <= overflow.cancelled_through();
    queue_.Add(std::move(message));
    if (!*live || cancelled) queue_.Erase(sequence);
  }
  page_.shrink_to_fit();
  for (const std::string& key : std::exchange(fetched_, {})) record_.Forget(key);
  reading_ = false;
  if (empty()) record_.mutable_head().clear_overflow();
}

}  // namespace troupe::durable
