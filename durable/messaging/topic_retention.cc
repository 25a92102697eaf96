#include "durable/messaging/topic_retention.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "durable/actors/number_gaps.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {
namespace {

constexpr uint64_t kMinTopicAgeMs = 1000;
// The messages that expire within this time share a commit.
constexpr int64_t kExpiryStepMs = 1000;

}  // namespace

void SetMaxMessages(messaging::v1::TopicInfo& topic, uint64_t requested, uint32_t cluster_version) {
  topic.set_max_messages(requested == 0 ? kDefaultRetainedMessages : requested);
  topic.set_chose_default_number(requested == kDefaultRetainedMessages && cluster_version >= kKeepUnreadVersion);
}

bool KeepsUnread(const messaging::v1::TopicInfo& topic, uint32_t cluster_version) {
  return cluster_version >= kKeepUnreadVersion && topic.max_messages() == kDefaultRetainedMessages &&
         !topic.chose_default_number();
}

const messaging::v1::TopicInfo::Consumer* ConsumerBeyondDefaultLimit(const messaging::v1::TopicInfo& topic,
                                                                     uint64_t added) {
  const auto slowest = std::ranges::min_element(topic.consumers(), {}, &messaging::v1::TopicInfo::Consumer::next);
  if (slowest == topic.consumers().end()) return nullptr;
  const uint64_t end = topic.last() + 1;
  const uint64_t oldest_unread = std::clamp(PositionOf(topic.gaps(), slowest->next()), topic.first(), end);
  return end + added - oldest_unread > kDefaultRetainedMessages ? &*slowest : nullptr;
}

absl::Status CheckMaxAge(uint64_t max_age_ms) {
  if (max_age_ms == 0 || (max_age_ms >= kMinTopicAgeMs && max_age_ms <= kMaxTtlMs)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("a topic's maximum age is from a second to 100 years, or 0 for none, not ", max_age_ms, " ms"));
}

std::optional<int64_t> ApplyRetention(messaging::v1::TopicInfo& topic, durable::TurnRows rows, int64_t now_ms) {
  const uint64_t end = topic.last() + 1;
  if (topic.max_messages() != 0 && end - topic.first() > topic.max_messages()) {
    topic.set_first(end - topic.max_messages());
  }
  MessageIndex index(*topic.mutable_index(), rows);
  if (index.end() <= topic.first()) index.Restart(topic.first());
  std::optional<int64_t> next;
  while (index.begin() < index.end()) {
    // Messages that are not counted yet can only add to the bytes.
    const bool excess = index.begin() < topic.first() || (topic.max_bytes() != 0 && index.bytes() > topic.max_bytes());
    if (!excess && topic.max_age_ms() == 0) break;
    const std::optional<MessageIndex::Entry> oldest = index.Front();
    if (!oldest.has_value()) {
      next = now_ms;
      break;
    }
    // A time is rounded down to a millisecond.
    const int64_t expires_ms = oldest->time_ms + static_cast<int64_t>(topic.max_age_ms()) + 1;
    if (!excess && expires_ms > now_ms) {
      next = std::max(expires_ms, now_ms + kExpiryStepMs);
      break;
    }
    index.Pop();
  }
  topic.set_first(std::max(topic.first(), index.begin()));
  const bool has_spent_rows = index.DeleteSpentRows();
  return has_spent_rows || index.end() < end ? now_ms : next;
}

messaging::v1::TopicInfo PublicTopicInfo(messaging::v1::TopicInfo topic, uint32_t cluster_version) {
  const messaging::v1::TopicInfo::Index& index = topic.index();
  if (index.begin() == topic.first() && index.end() == topic.last() + 1) topic.set_bytes(index.bytes());
  topic.set_first(SequenceAt(topic.gaps(), topic.first()));
  topic.set_last(SequenceAt(topic.gaps(), topic.last()));
  topic.set_keeps_unread(KeepsUnread(topic, cluster_version));
  topic.clear_chose_default_number();
  topic.clear_index();
  topic.clear_incarnation();
  topic.clear_last_feed_epoch();
  for (messaging::v1::TopicInfo::Consumer& consumer : *topic.mutable_consumers()) {
    if (!consumer.has_feed()) continue;
    consumer.mutable_feed()->clear_epoch();
    consumer.mutable_feed()->clear_busy();
  }
  return topic;
}

}  // namespace troupe
