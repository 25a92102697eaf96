// The actor that runs a feed. For each request of its topic, it reads a page of messages, and sends each to the durable
// actor of its subject. It stores no state. It has an outbox of its own, so a slow target does not delay appends.
// Read first: topic_feeds.h.
#ifndef TROUPE_DURABLE_MESSAGING_FEED_ACTOR_H_
#define TROUPE_DURABLE_MESSAGING_FEED_ACTOR_H_

#include <cstdint>
#include <string>

#include "cluster/app/app.h"

namespace troupe {

// Messages between actors overflow to disk. Without this limit on its type's backlog, a feed would copy a whole topic
// into inboxes, and show no lag.
inline constexpr uint64_t kMaxFedBacklog = 100'000;

void AddFeedActor(App& app);

// Handlers see this name as their sender. It is stored in inboxes, so this mapping must not change.
std::string FeedActorName(const std::string& topic, const std::string& consumer);

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_FEED_ACTOR_H_
