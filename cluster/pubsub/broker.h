// The actor that routes one node's publications and serves its subscriptions. It is registered as `broker@NODE`.
//
// Every broker knows all subscriptions of the cluster. The publisher's broker matches a message, picks the members of
// queue groups, and sends one copy to each node with recipients, along with their IDs. It does so once for consecutive
// messages with the same topic (message_run.h).
#ifndef TROUPE_CLUSTER_PUBSUB_BROKER_H_
#define TROUPE_CLUSTER_PUBSUB_BROKER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/actor.h"
#include "actor/base/time.h"
#include "cluster/cluster.h"
#include "cluster/pubsub/acked_publication.h"
#include "cluster/pubsub/broker_link.h"
#include "cluster/pubsub/interest_table.h"
#include "cluster/pubsub/local_subscribers.h"
#include "cluster/pubsub/message_run.h"
#include "cluster/pubsub/pubsub_stats.h"
#include "cluster/pubsub/request_checks.h"
#include "cluster/streams/client_stream.h"

namespace troupe::pubsub {

// Counts against a limit on memory until it is released.
using MemoryTicket = std::shared_ptr<void>;

struct PublishBatch {
  using Result = messaging::v1::PublishResponse;
  std::vector<TopicRun> runs;
  MemoryTicket ticket;
};
struct PublishWithAcks {
  using Result = messaging::v1::PublishAckedResponse;
  messaging::v1::PublishAckedRequest request;
  MemoryTicket ticket;
};

// The events of a subscription are control messages, so that none is refused or overtakes another. `stream` identifies
// the client's stream.
struct SubscriberJoined {
  static constexpr bool kControl = true;
  uint64_t stream;
  TopicFilter filter;
  std::shared_ptr<ClientSink> sink;
};
struct SubscriberAcked {
  static constexpr bool kControl = true;
  uint64_t stream;
  messaging::v1::SubscribeRequest request;
  MemoryTicket ticket;
};
struct SubscriberLeft {
  static constexpr bool kControl = true;
  uint64_t stream;
  // If set, the client still reads. It gets what is queued or on its way from other nodes, and then OK.
  std::shared_ptr<ClientSink> draining = nullptr;
  bool withdrawn = false;  // the other nodes have had time to stop sending
};
struct SubscriberCaughtUp {
  static constexpr bool kControl = true;
  uint64_t subscription;
};

struct FrameFromBroker {
  using Result = BrokerReply;
  BrokerFrame frame;
};
struct ListLocalSubscriptions {
  using Result = messaging::v1::ListSubscriptionsResponse;
  std::string page_token = {};  // of this node's previous page
};
struct ListAllSubscriptions {
  using Result = messaging::v1::ListSubscriptionsResponse;
  Duration timeout;             // for each node
  std::string page_token = {};  // the token of each node that has more, as in "n1=1017,n3=1204"
};

struct BrokerTick {};
struct RetryPublication {
  uint64_t id;
};

std::string BrokerName(const std::string& node);

class Broker : public Actor<Broker> {
 public:
  static constexpr bool kReentrant = true;
  static constexpr size_t kMaxSubscriptions = 16'384;

  static void Expose(Cluster& cluster);

  Broker(Cluster* cluster, std::shared_ptr<PubSubStats> stats);

  void Started(Context& context);
  void Stopping(Context& context);

  void Handle(PublishBatch publish, Reply<PublishBatch::Result> reply, Context& context);
  void Handle(PublishWithAcks publish, Reply<PublishWithAcks::Result> reply, Context& context);
  void Handle(RetryPublication retry, Context& context);
  void Handle(SubscriberJoined joined, Context& context);
  void Handle(SubscriberAcked acked, Context& context);
  void Handle(SubscriberLeft left, Context& context);
  void Handle(SubscriberCaughtUp caught_up, Context& context);
  absl::StatusOr<BrokerReply> Handle(FrameFromBroker message, Context& context);
  void Handle(BrokerTick, Context& context);
  ListLocalSubscriptions::Result Handle(ListLocalSubscriptions, Context& context);
  Task<ListAllSubscriptions::Result> Handle(ListAllSubscriptions list, Context& context);

 private:
  // One run of another node. It is kept while the node counts as dead, since it may only be partitioned.
  struct PeerBroker {
    NodeRun run;
    OutboundLink out;
    InboundLink in = {};
    bool alive = false;
    Instant alive_since = {};
    bool responsive = false;  // it answered the last frame
    bool in_flight = false;
    Instant retry_at = {};
    Instant last_sent = {};
  };
  struct PendingPublication {
    AckedPublication attempts;
    Reply<PublishWithAcks::Result> reply;
    MemoryTicket ticket;
  };

  void RefreshPeers(Context& context);
  OutboundLink NewLink(bool after_loss);
  void LoseContact(PeerBroker& peer, Context& context);
  void SendFrame(PeerBroker& peer, Context& context);
  void OnFrameAnswered(const std::string& node, uint64_t link, const absl::StatusOr<BrokerReply>& reply,
                       Context& context);
  void Learn(PeerBroker& peer, BrokerFrame::Interest& interest);

  bool MayPublish(Context& context);
  bool Responsive(const std::string& node) const;
  void Route(const SharedRun& run, const std::vector<const TopicInterest*>& recipients);
  // Returns the recipients for which there was no room.
  std::vector<SubscriptionKey> RouteAcked(const TopicMessage& message,
                                          const std::vector<const TopicInterest*>& recipients, uint64_t publication);

  void Attempt(uint64_t id, Context& context);
  void OnReceipt(const std::string& node, const BrokerFrame::Receipt& receipt, Context& context);
  void FailAttemptsOn(const std::string& node, Context& context);
  void EndAttempt(uint64_t id, Context& context);

  void OpenSubscriptions(Instant now);
  // Ends each turn: sends what it has queued.
  void Flush(Context& context);

  Cluster& cluster_;
  const std::string node_;
  const std::shared_ptr<PubSubStats> stats_;
  InterestTable interests_;
  LocalSubscribers subscribers_;
  std::map<uint64_t, uint64_t> subscription_of_stream_;
  std::map<uint64_t, Instant> opening_;  // with their deadlines
  std::map<std::string, PeerBroker> peers_;
  std::map<uint64_t, PendingPublication> publications_;
  uint64_t last_subscription_ = 0;
  uint64_t last_link_ = 0;
  uint64_t last_publication_;
  bool has_published_ = false;
};

}  // namespace troupe::pubsub

#endif  // TROUPE_CLUSTER_PUBSUB_BROKER_H_
