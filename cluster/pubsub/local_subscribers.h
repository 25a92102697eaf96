// The subscriptions of one node's clients: their queues, and the deliveries that they have yet to acknowledge.
#ifndef TROUPE_CLUSTER_PUBSUB_LOCAL_SUBSCRIBERS_H_
#define TROUPE_CLUSTER_PUBSUB_LOCAL_SUBSCRIBERS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "cluster/pubsub/broker_link.h"
#include "cluster/pubsub/interest_table.h"
#include "cluster/pubsub/message_run.h"
#include "cluster/pubsub/pubsub_stats.h"
#include "cluster/pubsub/subscriber_queue.h"
#include "cluster/streams/client_stream.h"

namespace troupe::pubsub {

// A receipt, and the node whose publisher waits for it.
using AddressedReceipt = std::pair<std::string, BrokerFrame::Receipt>;

// Subscriptions that have ended are ignored wherever they are named.
class LocalSubscribers {
 public:
  static constexpr size_t kMaxUnacknowledged = 4096;  // for each subscription
  static constexpr int kMaxListed = 1000;

  explicit LocalSubscribers(PubSubStats& stats) : stats_(stats) {}

  // `id` must be greater than all before it.
  void Add(uint64_t id, TopicFilter filter, std::shared_ptr<ClientSink> sink, std::function<void()> on_read);
  void Open(uint64_t id) { subscribers_.at(id).queue.Open(); }
  void Drain(uint64_t id);
  void Remove(uint64_t id);
  void FinishAll(const absl::Status& status);

  // Queues the messages or the gap notice that come from the node `origin`. A run must be valid.
  void Deliver(const std::string& origin, BrokerFrame::Delivery delivery);
  // `addressed` names the subscriptions.
  void DeliverRun(const BrokerFrame::Delivery& addressed, const SharedRun& run);
  // Queues a gap notice of unknown size for the open subscriptions that are `affected`.
  void ReportLoss(absl::FunctionRef<bool(uint64_t)> affected);
  void Acknowledge(uint64_t id, const messaging::v1::SubscribeRequest::Ack& ack);
  void Resume(uint64_t id);

  // Sends what was queued since the last call, as far as the clients keep up.
  void Flush();
  void ReportCapacities() const;
  std::vector<AddressedReceipt> TakeReceipts() { return std::exchange(receipts_, {}); }

  size_t size() const { return subscribers_.size(); }
  std::vector<uint64_t> ids() const;
  BrokerFrame::Interest InterestOf(uint64_t id) const;
  messaging::v1::ListSubscriptionsResponse List(const std::string& node, const std::string& page_token) const;

 private:
  struct LocalSubscriber {
    LocalSubscriber(TopicFilter wanted, std::shared_ptr<ClientSink> sink, std::function<void()> on_read,
                    PubSubStats& stats)
        : filter(std::move(wanted)), queue(std::move(sink), std::move(on_read), stats) {}

    TopicFilter filter;
    SubscriberQueue queue;
    std::map<uint64_t, AddressedReceipt> unacknowledged;  // by token
  };

  LocalSubscriber* Find(uint64_t id);
  void DeliverAcked(AddressedReceipt receipt, uint64_t token, const SharedRun& message);
  void Settle(AddressedReceipt receipt, std::string error);

  PubSubStats& stats_;
  std::map<uint64_t, LocalSubscriber> subscribers_;
  std::set<uint64_t> unflushed_;
  std::vector<AddressedReceipt> receipts_;
  uint64_t last_token_ = 0;
};

}  // namespace troupe::pubsub

#endif  // TROUPE_CLUSTER_PUBSUB_LOCAL_SUBSCRIBERS_H_
