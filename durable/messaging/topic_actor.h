// The actor behind a durable topic. Its journal holds the messages, and its state is a TopicInfo. A deleted topic keeps
// its position, so a name never has two messages with the same number.
//
// The journal's numbers are the topic's positions, as are `first`, `last` and the index in the stored TopicInfo.
// Cursors, and all that clients see, are sequence numbers, which may have gaps. Read next: topic_retention.h,
// topic_feeds.h, durable/actors/number_gaps.h, durable/actors/rows/tombstones.h.
#ifndef TROUPE_DURABLE_MESSAGING_TOPIC_ACTOR_H_
#define TROUPE_DURABLE_MESSAGING_TOPIC_ACTOR_H_

#include <cstdint>
#include <string>

#include "cluster/app/app.h"
#include "durable/actors/number_gaps.h"
#include "troupe/internal/v1/messaging_actors.pb.h"
#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe {

void AddTopicActor(App& app);

inline bool TopicExists(const messaging::v1::TopicInfo& state) { return state.max_messages() != 0; }

// 0 if the consumer has none.
inline uint64_t CursorOf(const internal::v1::ProbedVersion& topic, const std::string& consumer) {
  const auto found = topic.cursors().find(consumer);
  return found == topic.cursors().end() ? 0 : found->second;
}

// All three are sequence numbers.
inline internal::v1::FetchRange RangeOfFetch(uint64_t first, uint64_t last, uint64_t cursor, const NumberGaps& gaps) {
  internal::v1::FetchRange range;
  range.set_start(cursor == 0 ? first : cursor);
  range.set_first(first);
  range.set_last(last);
  range.set_cursor(cursor);
  *range.mutable_gaps() = gaps;
  return range;
}

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_TOPIC_ACTOR_H_
