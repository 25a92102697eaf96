// A topic's part of its feeds: the consumers that the cluster runs, and that pass messages on to durable actors.
//
// While a feed's consumer is behind, the topic has one request in flight to the feed's actor, and the feed is `busy`.
// That actor's sends commit together with its reply, and the reply moves the cursor. Requests and replies take effect
// once, so each message does too. The cursor is the only position, so lag, rewinding and deletion work as for any
// consumer. A rewind gives the feed a new `epoch`, which is the request's tag, so the reply in flight is then ignored.
//
// A recovery can lose a request or a reply, so a request has a timeout, and is then repeated. The feed's actor knows
// how far it has come in the epoch, and answers a repetition without sending the page again.
//
// Read next: feed_actor.h.
#ifndef TROUPE_DURABLE_MESSAGING_TOPIC_FEEDS_H_
#define TROUPE_DURABLE_MESSAGING_TOPIC_FEEDS_H_

#include "absl/status/statusor.h"
#include "durable/actors/turn_context.h"
#include "troupe/actor/v1/actor.pb.h"
#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe {

// Valid for one turn of the topic's actor.
class TopicFeeds {
 public:
  using Topic = messaging::v1::TopicInfo;

  // Each feed adds a request to the turn of an append.
  static constexpr int kMaxFeeds = 100;

  TopicFeeds(Topic& topic, TurnContext& context) : topic_(topic), context_(context) {}

  // `consumer` is one of the topic's. Returns whether the feed is new.
  absl::StatusOr<bool> Create(Topic::Consumer& consumer, const messaging::v1::CreateFeedRequest& request);
  // Call these two after such a change. They do nothing for a consumer without a feed.
  void OnAppended();
  void OnRewound(Topic::Consumer& consumer);
  // For the reply of a feed's actor, and for the reminder that follows an error in such a reply.
  void OnResponse(const actor::v1::Response& response);
  void ResumePaused();

 private:
  void BeginEpoch(Topic::Consumer& consumer);
  void RequestPageIfBehind(Topic::Consumer& consumer);

  Topic& topic_;
  TurnContext& context_;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_TOPIC_FEEDS_H_
