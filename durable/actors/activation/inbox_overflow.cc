#include "durable/actors/activation/inbox_overflow.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "durable/actors/actor_limits.h"

namespace troupe::durable {
namespace {

uint64_t TickKeyOf(const std::string& reminder) { return XXH3_64bits(reminder.data(), reminder.size()); }

}  // namespace

void InboxOverflow::Push(pb::QueuedMessage message) {
  message.mutable_call()->clear_tracestate();  // it is not stored
  queue_.Store(message);
  pb::InboxOverflow& overflow = *record_.mutable_head().mutable_overflow();
  overflow.set_messages(overflow.messages() + 1);
  overflow.set_bytes(overflow.bytes() + message.ByteSizeLong());
  if (!message.reminder().empty()) (*overflow.mutable_ticks())[TickKeyOf(message.reminder())] = message.sequence();
}

bool InboxOverflow::HasTick(const std::string& reminder) const {
  return stored().ticks().contains(TickKeyOf(reminder));
}

void InboxOverflow::CancelTick(const std::string& reminder) {
  if (HasTick(reminder)) record_.mutable_head().mutable_overflow()->mutable_ticks()->erase(TickKeyOf(reminder));
}

std::optional<InboxOverflow::Page> InboxOverflow::NextPage(uint64_t committed) {
  if (empty() || reading_ || first() > committed || record_.shortage().total) return std::nullopt;
  const size_t half = (record_.settings().queue_limit + 1) / 2;
  if (queue_.items().size() >= half || queue_.bytes() >= kMaxQueueBytes / 2) return std::nullopt;
  reading_ = true;
  return Page{first(), std::min<size_t>(half, committed - first() + 1)};
}

absl::Status InboxOverflow::OnPage(std::vector<pb::QueuedMessage> messages) {
  reading_ = false;
  const auto mismatch = [this] {
    return absl::AbortedError("the inbox of " + record_.name() + " does not match its head");
  };
  if (messages.empty()) return mismatch();
  for (pb::QueuedMessage& message : messages) {
    const uint64_t sequence = message.sequence();
    if (empty() || sequence != first()) return mismatch();
    const uint64_t tick = TickKeyOf(message.reminder());
    const bool live_tick = stored().ticks().contains(tick) && stored().ticks().at(tick) == sequence;
    const bool cancelled = !message.reminder().empty() && !live_tick;
    if (cancelled && record_.commits().full()) break;
    pb::InboxOverflow& overflow = *record_.mutable_head().mutable_overflow();
    if (live_tick) overflow.mutable_ticks()->erase(tick);
    overflow.set_messages(overflow.messages() - 1);
    overflow.set_bytes(overflow.bytes() - std::min<uint64_t>(overflow.bytes(), message.ByteSizeLong()));
    queue_.Add(std::move(message));
    if (cancelled) queue_.Erase(sequence);
  }
  if (empty()) record_.mutable_head().clear_overflow();
  return absl::OkStatus();
}

}  // namespace troupe::durable
