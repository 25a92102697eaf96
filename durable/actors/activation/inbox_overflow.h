// The newest messages of an inbox that exceeds its limit. They stay on disk, and move into memory in pages. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_INBOX_OVERFLOW_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_INBOX_OVERFLOW_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "durable/actors/activation/actor_record.h"
#include "durable/actors/activation/message_queue.h"

namespace troupe::durable {

class InboxOverflow {
 public:
  struct Page {
    uint64_t from = 0;
    size_t limit = 0;
  };

  InboxOverflow(ActorRecord& record, MessageQueue& queue) : record_(record), queue_(queue) {}

  bool empty() const { return stored().messages() == 0; }
  // The sequence number of its oldest message.
  uint64_t first() const { return queue_.status().last() + 1 - stored().messages(); }
  void Push(pb::QueuedMessage message);

  bool HasTick(const std::string& reminder) const;
  // Its row is deleted when its page is loaded.
  void CancelTick(const std::string& reminder);

  // The page to read now, if any. The messages up to `committed` are on disk.
  std::optional<Page> NextPage(uint64_t committed);
  absl::Status OnPage(std::vector<pb::QueuedMessage> messages);
  bool reading() const { return reading_; }

 private:
  const pb::InboxOverflow& stored() const { return record_.head().overflow(); }

  ActorRecord& record_;
  MessageQueue& queue_;
  bool reading_ = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_INBOX_OVERFLOW_H_
