// The sizes and times of a topic's messages, so that retention need not read the messages. It is a queue of about two
// bytes for each. Both ends are in the topic's state, and the middle is in data rows, so few turns touch a row.
//
// It covers consecutive messages. It lags behind `first` while many are being dropped, and behind `last` while those of
// a topic that was stored before cluster version 11, and so without an index, are being counted.
#ifndef TROUPE_DURABLE_MESSAGING_MESSAGE_INDEX_H_
#define TROUPE_DURABLE_MESSAGING_MESSAGE_INDEX_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "durable/actors/turn_rows.h"
#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe {

// A view for one turn.
class MessageIndex {
 public:
  struct Entry {
    uint64_t bytes = 0;
    int64_t time_ms = 0;
  };

  // The sizes of the messages in consecutive entries, as the index stores them.
  static std::vector<uint64_t> SizesOf(const std::string& entries);

  MessageIndex(messaging::v1::TopicInfo::Index& stored, durable::TurnRows rows) : stored_(stored), rows_(rows) {}

  // The sequence number of the oldest entry, and the one after the newest.
  uint64_t begin() const { return stored_.begin(); }
  uint64_t end() const { return stored_.end(); }
  uint64_t bytes() const { return stored_.bytes(); }

  void Push(const Entry& entry);
  // None if it is empty, or if this turn can read no further. A damaged index drops its entries, so that they are
  // counted again.
  std::optional<Entry> Front();
  // Only after Front has given an entry.
  void Pop();
  // Drops all entries, and reads none.
  void Restart(uint64_t next);

  // Deletes some of the rows that are no longer needed, and returns whether any remain.
  bool DeleteSpentRows();

 private:
  bool Refill();

  messaging::v1::TopicInfo::Index& stored_;
  durable::TurnRows rows_;
  uint64_t rows_taken_ = 0;
  Entry front_;
  size_t front_length_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_MESSAGE_INDEX_H_
