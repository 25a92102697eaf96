// The actor behind a durable topic. Its journal holds the messages, numbered as the topic numbers them, and its state
// is a TopicInfo. A deleted topic keeps its position, so a name never has two messages with the same number.
#ifndef TROUPE_KVSTORE_MESSAGING_TOPIC_ACTOR_H_
#define TROUPE_KVSTORE_MESSAGING_TOPIC_ACTOR_H_

#include "cluster/app/app.h"
#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe {

void AddTopicActor(App& app);

inline bool TopicExists(const messaging::v1::TopicInfo& state) { return state.max_messages() != 0; }

}  // namespace troupe

#endif  // TROUPE_KVSTORE_MESSAGING_TOPIC_ACTOR_H_
