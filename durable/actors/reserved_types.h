// The actor types that hold durable topics and state pools. Every node hosts them. They have their own services and
// permissions, so VirtualActorService does not show them.
#ifndef TROUPE_DURABLE_ACTORS_RESERVED_TYPES_H_
#define TROUPE_DURABLE_ACTORS_RESERVED_TYPES_H_

#include <cstddef>
#include <string_view>

namespace troupe {

inline constexpr char kTopicActorType[] = "troupe.topic";
inline constexpr char kStatePoolActorType[] = "troupe.state";
// A value of 2 MiB with its version.
inline constexpr size_t kMaxStatePoolReplyBytes = (2 << 20) + 64;
inline constexpr size_t kMaxPoolQuota = 64 << 20;
inline constexpr int kMaxTopicConsumers = 1000;

inline bool IsReservedActorType(std::string_view type) {
  return type == kTopicActorType || type == kStatePoolActorType;
}

// Whether this message of a reserved type is handled on a full disk. These free space or let consumers go on, although
// the state may grow by a few bytes.
inline bool MayUseDiskReserve(std::string_view type, std::string_view message) {
  return IsReservedActorType(type) &&
         (message == "troupe.messaging.v1.DeleteTopicRequest" || message == "troupe.internal.v1.PurgeTopic" ||
          message == "troupe.messaging.v1.UpdateTopicRequest" || message == "troupe.internal.v1.PurgePool" ||
          message == "troupe.messaging.v1.CommitCursorRequest" ||
          message == "troupe.messaging.v1.DeleteConsumerRequest" ||
          message == "troupe.messaging.v1.DeleteStatePoolRequest");
}

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_RESERVED_TYPES_H_
