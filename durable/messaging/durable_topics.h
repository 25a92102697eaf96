// The logic of DurableTopicService, below gRPC. Read next: topic_actor.h, backing_actors.h.
#ifndef TROUPE_DURABLE_MESSAGING_DURABLE_TOPICS_H_
#define TROUPE_DURABLE_MESSAGING_DURABLE_TOPICS_H_

#include "actor/base/time.h"
#include "cluster/operators/done.h"
#include "durable/messaging/backing_actors.h"
#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe {

class App;

// Thread-safe, and no call blocks. It must not outlive the node, but may be destroyed while calls are in flight.
class DurableTopics {
 public:
  // Call it on the App of every node.
  static void AddActorType(App& app);

  explicit DurableTopics(const BackingNode& node);

  void CreateTopic(const messaging::v1::CreateTopicRequest& request, Duration timeout,
                   Done<messaging::v1::CreateTopicResponse> done) const;
  void UpdateTopic(const messaging::v1::UpdateTopicRequest& request, Duration timeout,
                   Done<messaging::v1::TopicInfo> done) const;
  void DeleteTopic(const messaging::v1::DeleteTopicRequest& request, Duration timeout,
                   Done<messaging::v1::DeleteTopicResponse> done) const;
  void DescribeTopic(const messaging::v1::DescribeTopicRequest& request, Duration timeout,
                     Done<messaging::v1::TopicInfo> done) const;
  void ListTopics(const messaging::v1::ListTopicsRequest& request, Duration timeout,
                  Done<messaging::v1::ListTopicsResponse> done) const;
  void Append(const messaging::v1::AppendRequest& request, Duration timeout,
              Done<messaging::v1::AppendResponse> done) const;
  void AppendOnce(const messaging::v1::AppendRequest& request, Duration timeout,
                  Done<messaging::v1::AppendResponse> done) const;
  // The wait ends early enough to reply within `timeout`.
  void Fetch(const messaging::v1::FetchRequest& request, Duration timeout,
             Done<messaging::v1::FetchResponse> done) const;
  void CommitCursor(const messaging::v1::CommitCursorRequest& request, Duration timeout,
                    Done<messaging::v1::CommitCursorResponse> done) const;
  void DeleteConsumer(const messaging::v1::DeleteConsumerRequest& request, Duration timeout,
                      Done<messaging::v1::DeleteConsumerResponse> done) const;
  void CreateFeed(const messaging::v1::CreateFeedRequest& request, Duration timeout,
                  Done<messaging::v1::CreateFeedResponse> done) const;

 private:
  const BackingActors topics_;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_DURABLE_TOPICS_H_
