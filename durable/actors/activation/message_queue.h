// The rows of an actor's inbox or outbox, as far as its owner keeps them in memory: all but an inbox's overflow.
// Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_MESSAGE_QUEUE_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_MESSAGE_QUEUE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "actor/base/time.h"
#include "durable/actors/activation/actor_record.h"

namespace troupe::durable {

// The row of a queued message or a dead letter. A tracestate stays in memory, so that it adds nothing to a commit.
std::string StoredBytesOf(const pb::QueuedMessage& message);

class MessageQueue {
 public:
  enum class Side : uint8_t { kInbox, kOutbox };
  struct Item {
    pb::QueuedMessage message;
    uint64_t batch = 0;  // the one that writes its row
    size_t bytes = 0;
  };

  MessageQueue(ActorRecord& record, Side side) : record_(record), side_(side) {}
  MessageQueue(const MessageQueue&) = delete;
  MessageQueue& operator=(const MessageQueue&) = delete;
  ~MessageQueue() { gauge() -= static_cast<int64_t>(items_.size()); }

  void Load(std::vector<pb::QueuedMessage> messages);
  // Assigns the next sequence number.
  void Push(pb::QueuedMessage message);
  // The two halves of Push: one writes the row, and the other keeps the message in memory.
  void Store(pb::QueuedMessage& message);
  void Add(pb::QueuedMessage message, uint64_t batch = 0);
  void Erase(uint64_t sequence);

  // By sequence number.
  const std::map<uint64_t, Item>& items() const { return items_; }
  bool empty() const { return items_.empty(); }
  const pb::QueuedMessage& front() const { return items_.begin()->second.message; }
  size_t bytes() const { return bytes_; }
  bool full() const;
  // A quarter of the oldest message's age, so that a long outage causes few retries.
  Duration Backoff(const ActorTime& now, Duration longest) const;

  const pb::ActorQueue& status() const;
  pb::ActorQueue& mutable_status();

 private:
  std::string KeyOf(uint64_t sequence) const;
  std::atomic<int64_t>& gauge() const;

  ActorRecord& record_;
  const Side side_;
  std::map<uint64_t, Item> items_;
  size_t bytes_ = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_MESSAGE_QUEUE_H_
