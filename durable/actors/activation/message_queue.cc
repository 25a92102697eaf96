#include "durable/actors/activation/message_queue.h"

#include <algorithm>
#include <utility>

#include "durable/actors/actor_limits.h"

namespace troupe::durable {

std::string StoredBytesOf(const pb::QueuedMessage& message) {
  if (message.call().tracestate().empty()) return message.SerializeAsString();
  pb::QueuedMessage stored = message;
  stored.mutable_call()->clear_tracestate();
  return stored.SerializeAsString();
}

void MessageQueue::Load(std::vector<pb::QueuedMessage> messages) {
  for (pb::QueuedMessage& message : messages) Add(std::move(message), /*batch=*/0);
}

void MessageQueue::Push(pb::QueuedMessage message) {
  Store(message);
  Add(std::move(message), record_.commits().open_batch());
}

void MessageQueue::Store(pb::QueuedMessage& message) {
  pb::ActorQueue& queue = mutable_status();
  queue.set_last(queue.last() + 1);
  queue.set_size(queue.size() + 1);
  message.set_sequence(queue.last());
  record_.Put(KeyOf(queue.last()), StoredBytesOf(message));
}

void MessageQueue::Add(pb::QueuedMessage message, uint64_t batch) {
  const uint64_t sequence = message.sequence();
  const size_t bytes = message.ByteSizeLong();
  items_.emplace_hint(items_.end(), sequence, Item{std::move(message), batch, bytes});
  bytes_ += bytes;
  ++gauge();
}

void MessageQueue::Erase(uint64_t sequence) {
  const auto item = items_.extract(sequence);
  bytes_ -= item.mapped().bytes;
  --gauge();
  mutable_status().set_size(status().size() - 1);
  if (item.mapped().batch == record_.commits().open_batch()) {
    record_.commits().Unwrite({KeyOf(sequence), SystemKind::kActor});
  } else {
    record_.Delete(KeyOf(sequence));
  }
}

bool MessageQueue::full() const { return items_.size() >= record_.settings().queue_limit || bytes_ >= kMaxQueueBytes; }

Duration MessageQueue::Backoff(const ActorTime& now, Duration longest) const {
  constexpr Duration kShortest = absl::Milliseconds(100);
  return std::clamp(absl::Milliseconds(now.wall_ms - front().sent_ms()) / 4, kShortest, longest);
}

const pb::ActorQueue& MessageQueue::status() const {
  return side_ == Side::kInbox ? record_.head().inbox() : record_.head().outbox();
}

pb::ActorQueue& MessageQueue::mutable_status() {
  return side_ == Side::kInbox ? *record_.mutable_head().mutable_inbox() : *record_.mutable_head().mutable_outbox();
}

std::string MessageQueue::KeyOf(uint64_t sequence) const {
  return side_ == Side::kInbox ? record_.keys().Inbox(sequence) : record_.keys().Outbox(sequence);
}

std::atomic<int64_t>& MessageQueue::gauge() const {
  return side_ == Side::kInbox ? record_.stats().inbox_messages : record_.stats().outbox_messages;
}

}  // namespace troupe::durable
