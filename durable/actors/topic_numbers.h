// Converts between a topic's sequence numbers and the positions in its journal.
//
// Positions are consecutive. Sequence numbers are the same until the first append after a restore or a recovery, which
// leaves a gap so that no number of the earlier cluster is used again. In a stored TopicInfo, `first`, `last` and the
// index are positions. Cursors, and all that clients see, are sequence numbers.
#ifndef TROUPE_DURABLE_ACTORS_TOPIC_NUMBERS_H_
#define TROUPE_DURABLE_ACTORS_TOPIC_NUMBERS_H_

#include <google/protobuf/repeated_field.h>

#include <algorithm>
#include <cstdint>

#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe {

// A gap is added only together with the message that follows it.
using TopicGaps = google::protobuf::RepeatedPtrField<messaging::v1::TopicInfo::Gap>;

inline uint64_t SequenceAt(const TopicGaps& gaps, uint64_t position) {
  uint64_t sequence = position;
  for (const messaging::v1::TopicInfo::Gap& gap : gaps) {
    if (sequence >= gap.first()) sequence += gap.last() + 1 - gap.first();
  }
  return sequence;
}

// For a number in a gap, this is the position of the message after the gap.
inline uint64_t PositionOf(const TopicGaps& gaps, uint64_t sequence) {
  uint64_t position = sequence;
  for (const messaging::v1::TopicInfo::Gap& gap : gaps) {
    position -= std::clamp(sequence, gap.first(), gap.last() + 1) - gap.first();
  }
  return position;
}

// How many messages have had a number from `begin` up to, but not including, `end`.
inline uint64_t MessagesBetween(const TopicGaps& gaps, uint64_t begin, uint64_t end) {
  return begin < end ? PositionOf(gaps, end) - PositionOf(gaps, begin) : 0;
}

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_TOPIC_NUMBERS_H_
