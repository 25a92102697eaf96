// The actor types behind durable topics, feeds, state pools and rate limits. Every node hosts them. They have their own
// RPCs and permissions, so they cannot be called or inspected as actors.
#ifndef TROUPE_DURABLE_ACTORS_RESERVED_TYPES_H_
#define TROUPE_DURABLE_ACTORS_RESERVED_TYPES_H_

#include <cstddef>
#include <string_view>

namespace troupe {

inline constexpr char kTopicActorType[] = "troupe.topic";
inline constexpr char kStatePoolActorType[] = "troupe.state";
inline constexpr char kFeedActorType[] = "troupe.feed";
inline constexpr char kLimiterActorType[] = "troupe.limiter";
// A value of 2 MiB with its version.
inline constexpr size_t kMaxStatePoolReplyBytes = (2 << 20) + 64;
inline constexpr size_t kMaxPoolQuota = 64 << 20;
inline constexpr int kMaxTopicConsumers = 1000;

// Follows an actor's or a type's name in an error.
inline constexpr char kReservedTypeRemedy[] =
    " is a durable topic or a state pool, or runs a feed or a rate limit; use the service for those";

// Whether a deleted actor of this type leaves its last number behind. See durable/actors/rows/tombstones.h.
inline bool LeavesTombstone(std::string_view type) { return type == kTopicActorType || type == kStatePoolActorType; }

inline bool IsReservedActorType(std::string_view type) {
  return LeavesTombstone(type) || type == kFeedActorType || type == kLimiterActorType;
}

// Whether this message of a reserved type is handled on a full disk. These free space or let consumers and jobs go on,
// although the state may grow by a few bytes.
inline bool MayUseDiskReserve(std::string_view type, std::string_view message) {
  return IsReservedActorType(type) &&
         (message == "troupe.messaging.v1.DeleteTopicRequest" || message == "troupe.internal.v1.PurgeTopic" ||
          message == "troupe.messaging.v1.UpdateTopicRequest" || message == "troupe.internal.v1.PurgePool" ||
          message == "troupe.messaging.v1.CommitCursorRequest" ||
          message == "troupe.messaging.v1.DeleteConsumerRequest" ||
          message == "troupe.messaging.v1.DeleteStatePoolRequest" || message == "troupe.actor.v1.ThrottleRequest" ||
          // A topic's purge would wait behind these two in its inbox. They send at most one small request for each
          // feed.
          message == "troupe.actor.v1.Response" || message == "troupe.internal.v1.ResumeFeeds");
}

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_RESERVED_TYPES_H_
