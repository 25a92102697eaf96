// The actor that runs a feed. For each request of its topic, it reads a page of messages, and sends each to the durable
// actor of its subject, or starts that subject's run with it. It has an outbox of its own, so a slow target does not
// delay appends. Read first: topic_feeds.h.
#ifndef TROUPE_DURABLE_MESSAGING_FEED_ACTOR_H_
#define TROUPE_DURABLE_MESSAGING_FEED_ACTOR_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "cluster/app/app.h"

namespace troupe {

struct TypeBacklog;

// Messages between actors overflow to disk. Without these limits on its type's backlog, a feed would copy a whole topic
// into inboxes, and show no lag. They leave out stuck inboxes, so that one failing subject does not stop the others.
inline constexpr uint64_t kMaxFedBacklog = 100'000;
inline constexpr uint64_t kMaxFedBacklogBytes = 256 << 20;

// What feeds may add to a backlog. Neither number is 0.
struct FeedRoom {
  uint64_t messages = 0;
  uint64_t bytes = 0;
};
// The error says why the feeds of `type` must wait.
absl::StatusOr<FeedRoom> RoomForFeeds(const std::string& type, const TypeBacklog& backlog);

void AddFeedActor(App& app);

// Handlers see this name as their sender. It is stored in inboxes, so this mapping must not change.
std::string FeedActorName(const std::string& topic, const std::string& consumer);

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_FEED_ACTOR_H_
