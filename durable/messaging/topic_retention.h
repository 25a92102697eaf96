// Decides which messages a topic keeps. It moves the topic's `first`, and the journal's truncation follows that.
// Read next: message_index.h.
#ifndef TROUPE_DURABLE_MESSAGING_TOPIC_RETENTION_H_
#define TROUPE_DURABLE_MESSAGING_TOPIC_RETENTION_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "durable/messaging/message_index.h"
#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe {

inline constexpr uint64_t kDefaultRetainedMessages = 1'000'000;

// `requested` is 0 for the default limit.
void SetMaxMessages(messaging::v1::TopicInfo& topic, uint64_t requested, uint32_t cluster_version);
// Whether the topic has the default limit, which deletes only what every consumer has passed.
bool KeepsUnread(const messaging::v1::TopicInfo& topic, uint32_t cluster_version);
// The slowest consumer, if the default limit would delete a message that it has not passed once `added` more are
// appended. Otherwise null.
const messaging::v1::TopicInfo::Consumer* ConsumerBeyondDefaultLimit(const messaging::v1::TopicInfo& topic,
                                                                     uint64_t added);

// 0 is valid, and means no limit.
absl::Status CheckMaxAge(uint64_t max_age_ms);

// What a message counts towards `max_bytes`.
inline uint64_t RetainedBytesOf(const messaging::v1::StoredMessage& message) {
  return message.data().size() + message.subject().size();
}

// Drops a bounded number of the messages that are beyond the limits. The topic must have an index. Returns when to call
// it again, if ever: `now_ms` if there is more to do.
std::optional<int64_t> ApplyRetention(messaging::v1::TopicInfo& topic, durable::TurnRows rows, int64_t now_ms);

// A stored state as clients get it.
messaging::v1::TopicInfo PublicTopicInfo(messaging::v1::TopicInfo topic, uint32_t cluster_version);

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_TOPIC_RETENTION_H_
