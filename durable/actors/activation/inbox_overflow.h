// The messages of an inbox that its next turns do not need: those beyond kLoadedInboxBytes, or beyond its limit of
// messages. They stay on disk, and move into memory in pages. Pure.
//
// A tick among them runs only if an index still has its sequence number under its reminder's name, so cancelling it
// needs no read. The head holds that index as far as it has space, and each further entry is a row.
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
  InboxOverflow(ActorRecord& record, MessageQueue& queue) : record_(record), queue_(queue) {}

  bool empty() const { return stored().messages() == 0; }
  // The sequence number of its oldest message.
  uint64_t first() const { return SequenceInOverflow(record_.head(), 0); }
  void Push(pb::QueuedMessage message);
  // The inbox passes over these numbers for its next message.
  void NoteGap(uint64_t first, uint64_t last);

  // Knows only the ticks in the head, which include those of all repeating reminders.
  bool HasTick(const std::string& reminder) const;
  // Whether ticks wait for which the head had no space.
  bool HasTickRows() const;
  // Its row is deleted when its page is loaded.
  void CancelTick(const std::string& reminder);

  // The page to read now, if any. The messages up to `committed` are on disk.
  std::optional<PageRead> NextPage(uint64_t committed);
  absl::Status OnPage(std::vector<pb::QueuedMessage> messages);
  // Moves the page into memory, as far as the rows of its ticks are read and the open batch has space.
  void Advance();
  bool reading() const { return reading_; }

 private:
  const pb::InboxOverflow& stored() const { return record_.head().overflow(); }
  // The sequence number under this key of the head's index; 0 if there is none.
  uint64_t Indexed(uint64_t key) const;
  // Removes a tick from the index, and returns whether it was there. Gives nothing while it waits for a row.
  std::optional<bool> TakeTick(const pb::QueuedMessage& tick);

  ActorRecord& record_;
  MessageQueue& queue_;
  std::vector<pb::QueuedMessage> page_;  // the newest first
  std::vector<std::string> fetched_;     // the keys of the rows that it needs
  bool reading_ = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_INBOX_OVERFLOW_H_
