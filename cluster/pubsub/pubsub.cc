#include "cluster/pubsub/pubsub.h"

#include <utility>
#include <vector>

#include "cluster/app/call_error.h"
#include "cluster/cluster.h"
#include "cluster/health/capacity.h"
#include "cluster/pubsub/broker.h"
#include "cluster/pubsub/request_checks.h"
#include "proto/call_status.h"

namespace troupe {
namespace {

using messaging::v1::SubscribeRequest;
using pubsub::SubscriptionFailure;

constexpr size_t kMaxPendingPublishBytes = 64 << 20;
constexpr size_t kMaxPendingAckBytes = 8 << 20;  // for each stream
constexpr size_t kBytesPerRequest = 1024;
constexpr size_t kBrokerMailbox = 8192;
constexpr Capacity kPendingPublications{.what = "pending publications",
                                        .remedy = "send fewer at once, or spread the clients over more nodes"};

// Returns null if `used` would exceed the limit.
pubsub::MemoryTicket ReserveFor(size_t request_bytes, const std::shared_ptr<std::atomic<size_t>>& used, size_t limit) {
  const size_t bytes = request_bytes + kBytesPerRequest;
  pubsub::MemoryTicket ticket(used.get(), [used, bytes](void*) { *used -= bytes; });
  return (*used += bytes) <= limit ? ticket : nullptr;
}

// `late` explains a timeout.
template <typename Message>
void AskBroker(const Address<pubsub::Broker>& broker, Message message, Duration timeout, const char* late,
               Done<typename Message::Result> done) {
  broker.Ask(std::move(message), timeout)
      .Then([late, done = std::move(done)](absl::StatusOr<typename Message::Result> result) mutable {
        if (result.ok() || CallErrorOf(result.status()).has_value()) return done(std::move(result));
        done(absl::IsDeadlineExceeded(result.status())
                 ? CallFailure(CallError::TIMEOUT, CallError::MAYBE_DELIVERED, late)
                 : ClassifyRouteError(result.status(), "this node's broker"));
      });
}

template <typename Message>
void SubmitToBroker(const Address<pubsub::Broker>& broker, Message message, size_t bytes,
                    const std::shared_ptr<std::atomic<size_t>>& used, Duration timeout, const char* late,
                    Done<typename Message::Result> done) {
  message.ticket = ReserveFor(bytes, used, kMaxPendingPublishBytes);
  kPendingPublications.Report(*used, kMaxPendingPublishBytes);
  if (message.ticket == nullptr) {
    return done(Undelivered(CallError::OVERLOADED, "too many publications are pending on this node; retry later"));
  }
  AskBroker(broker, std::move(message), timeout, late, std::move(done));
}

class SubscriptionSession final : public ClientSession<SubscribeRequest> {
 public:
  SubscriptionSession(Address<pubsub::Broker> broker, uint64_t stream, std::shared_ptr<ClientSink> sink)
      : broker_(std::move(broker)), stream_(stream), sink_(std::move(sink)) {}
  ~SubscriptionSession() override {
    if (joined_) broker_.Tell(pubsub::SubscriberLeft{stream_});
  }

  void Receive(SubscribeRequest request) override {
    if (failed_) return;
    const absl::Status status = Pass(std::move(request));
    failed_ = !status.ok();
    if (failed_) sink_->Finish(status);
  }

  bool Drain() override {
    return std::exchange(joined_, false) && broker_.Tell(pubsub::SubscriberLeft{stream_, sink_});
  }

 private:
  absl::Status Pass(SubscribeRequest request) {
    if (request.has_open() == joined_) {
      return SubscriptionFailure(CallError::MALFORMED,
                                 "the first request of a subscription, and no other, must have `open`");
    }
    if (request.has_open()) return Join(std::move(*request.mutable_open()));
    pubsub::MemoryTicket ticket = ReserveFor(request.ByteSizeLong(), ack_bytes_, kMaxPendingAckBytes);
    if (ticket == nullptr) {
      return SubscriptionFailure(CallError::OVERLOADED, "too many acknowledgements are pending; send them in batches");
    }
    broker_.Tell(pubsub::SubscriberAcked{stream_, std::move(request), std::move(ticket)});
    return absl::OkStatus();
  }

  absl::Status Join(pubsub::TopicFilter filter) {
    if (absl::Status valid = pubsub::Sanitize(filter); !valid.ok()) return valid;
    joined_ = broker_.Tell(pubsub::SubscriberJoined{stream_, std::move(filter), sink_});
    if (joined_) return absl::OkStatus();
    return SubscriptionFailure(CallError::HOST_UNAVAILABLE,
                               "this node's broker has stopped; subscribe on another node");
  }

  const Address<pubsub::Broker> broker_;
  const uint64_t stream_;
  const std::shared_ptr<ClientSink> sink_;
  const std::shared_ptr<std::atomic<size_t>> ack_bytes_ = std::make_shared<std::atomic<size_t>>(0);
  bool joined_ = false;
  bool failed_ = false;
};

}  // namespace

void PubSub::Expose(Cluster& cluster) { pubsub::Broker::Expose(cluster); }

// The broker does not restart, since other nodes would take it for the same one, with the same subscription IDs.
PubSub::PubSub(Cluster& cluster)
    : broker_(cluster.system().Spawn<pubsub::Broker>(
          SpawnOptions{.mailbox_capacity = kBrokerMailbox, .on_failure = OnFailure::kStop}, &cluster, stats_)) {
  // This cannot fail: no other actor has such a name.
  cluster.Register(pubsub::BrokerName(cluster.self().name), broker_).IgnoreError();
}

void PubSub::Publish(std::string_view request, Duration timeout, Done<messaging::v1::PublishResponse> done) {
  absl::StatusOr<std::vector<pubsub::TopicRun>> runs = pubsub::SanitizedRunsOf(request);
  if (!runs.ok()) return done(runs.status());
  constexpr size_t kRunOverhead = 160;  // if the topics alternate, each message is a run
  size_t bytes = kRunOverhead * runs->size();
  for (const pubsub::TopicRun& run : *runs) bytes += run.messages->bytes.size();
  SubmitToBroker(broker_, pubsub::PublishBatch{*std::move(runs)}, bytes, publish_bytes_, timeout,
                 "this node did not route the messages before the deadline", std::move(done));
}

void PubSub::PublishAcked(const messaging::v1::PublishAckedRequest& request, Duration timeout,
                          Done<messaging::v1::PublishAckedResponse> done) {
  pubsub::PublishWithAcks publish{request};
  if (const absl::Status valid = pubsub::Sanitize(publish.request); !valid.ok()) return done(valid);
  const size_t bytes = publish.request.ByteSizeLong();
  SubmitToBroker(broker_, std::move(publish), bytes, acked_bytes_, timeout,
                 "the message was not acknowledged before the deadline; check the subscribers, or allow more time",
                 std::move(done));
}

std::unique_ptr<ClientSession<SubscribeRequest>> PubSub::Subscribe(std::shared_ptr<ClientSink> sink) {
  return std::make_unique<SubscriptionSession>(broker_, ++last_stream_, std::move(sink));
}

void PubSub::ListSubscriptions(const messaging::v1::ListSubscriptionsRequest& request, Duration timeout,
                               Done<messaging::v1::ListSubscriptionsResponse> done) {
  AskBroker(broker_, pubsub::ListAllSubscriptions{timeout / 2, request.page_token()}, timeout,
            "this node did not list the subscriptions before the deadline", std::move(done));
}

}  // namespace troupe
