// The actor types that hold durable topics and state pools. Every node hosts them. They have their own services and
// permissions, so VirtualActorService does not show them.
#ifndef TROUPE_KVSTORE_ACTORS_RESERVED_TYPES_H_
#define TROUPE_KVSTORE_ACTORS_RESERVED_TYPES_H_

#include <string_view>

namespace troupe {

inline constexpr char kTopicActorType[] = "troupe.topic";
inline constexpr char kStatePoolActorType[] = "troupe.state";

inline bool IsReservedActorType(std::string_view type) {
  return type == kTopicActorType || type == kStatePoolActorType;
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ACTORS_RESERVED_TYPES_H_
