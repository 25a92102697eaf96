#include "cluster/pubsub/local_subscribers.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/health/capacity.h"
#include "cluster/pubsub/pubsub.h"

namespace troupe::pubsub {
namespace {

constexpr Capacity kSubscriptionBytes{.what = "queued messages of a subscription",
                                      .of = "subscription",
                                      .remedy = "make its subscriber read faster, or share the work in a queue group"};
constexpr Capacity kAllSubscriptionBytes{.what = "queued messages of all subscriptions",
                                         .remedy = "make the subscribers read faster, or spread them over more nodes"};
constexpr Capacity kUnacknowledged{.what = "unacknowledged deliveries",
                                   .of = "subscription",
                                   .remedy = "make the subscriber acknowledge each message that asks for it"};

}  // namespace

void LocalSubscribers::Add(uint64_t id, TopicFilter filter, std::shared_ptr<ClientSink> sink,
                           std::function<void()> on_read) {
  subscribers_.try_emplace(id, std::move(filter), std::move(sink), std::move(on_read), stats_);
}

void LocalSubscribers::Drain(uint64_t id) {
  if (LocalSubscriber* subscriber = Find(id)) subscriber->queue.Drain();
}

void LocalSubscribers::Remove(uint64_t id) {
  LocalSubscriber* subscriber = Find(id);
  if (subscriber == nullptr) return;
  for (auto& [token, receipt] : subscriber->unacknowledged) Settle(std::move(receipt), "a subscriber disconnected");
  subscribers_.erase(id);
}

void LocalSubscribers::FinishAll(const absl::Status& status) {
  for (auto& [id, subscriber] : subscribers_) subscriber.queue.Finish(status);
}

void LocalSubscribers::Deliver(const std::string& origin, BrokerFrame::Delivery delivery) {
  if (delivery.publication() != 0) {
    // Each subscriber has its own table of tokens, so all can share one token and one copy of the message.
    delivery.mutable_message()->set_ack_token(++last_token_);
    const SharedRun shared = RunOf(delivery.message());
    for (const uint64_t id : delivery.subscriptions()) {
      BrokerFrame::Receipt receipt;
      receipt.set_publication(delivery.publication());
      receipt.set_subscription(id);
      DeliverAcked({origin, std::move(receipt)}, last_token_, shared);
    }
    return;
  }
  if (delivery.has_message()) return DeliverRun(delivery, RunOf(delivery.message()));
  if (delivery.run_length() > 0) {
    MessageRun run{std::move(*delivery.mutable_run()), delivery.run_length()};
    return DeliverRun(delivery, std::make_shared<const MessageRun>(std::move(run)));
  }
  for (const uint64_t id : delivery.subscriptions()) {
    LocalSubscriber* subscriber = Find(id);
    if (subscriber == nullptr) continue;
    unflushed_.insert(id);
    subscriber->queue.PushGap(delivery.dropped());
  }
}

void LocalSubscribers::DeliverRun(const BrokerFrame::Delivery& addressed, const SharedRun& run) {
  for (const uint64_t id : addressed.subscriptions()) {
    LocalSubscriber* subscriber = Find(id);
    if (subscriber == nullptr) continue;
    unflushed_.insert(id);
    if (const uint64_t dropped = subscriber->queue.PushOrDrop(run); dropped > 0) {
      stats_.dropped_for_subscribers += dropped;
      // Large messages stop fitting below the level that warns.
      kSubscriptionBytes.ReportRefusal(subscriber->filter.pattern());
    }
  }
}

void LocalSubscribers::DeliverAcked(AddressedReceipt receipt, uint64_t token, const SharedRun& message) {
  const uint64_t id = receipt.second.subscription();
  LocalSubscriber* subscriber = Find(id);
  if (subscriber == nullptr) return Settle(std::move(receipt), "a subscriber disconnected");
  if (!subscriber->queue.Push(message)) {
    return Settle(std::move(receipt), "a subscriber's queue is full");
  }
  unflushed_.insert(id);
  auto& unacknowledged = subscriber->unacknowledged;
  unacknowledged.emplace(token, std::move(receipt));
  if (unacknowledged.size() <= kMaxUnacknowledged) return;
  Settle(std::move(unacknowledged.begin()->second), "a subscriber has too many unacknowledged messages");
  unacknowledged.erase(unacknowledged.begin());
}

void LocalSubscribers::ReportLoss(absl::FunctionRef<bool(uint64_t)> affected) {
  for (auto& [id, subscriber] : subscribers_) {
    if (!subscriber.queue.opened() || !affected(id)) continue;
    subscriber.queue.PushGap(0);
    unflushed_.insert(id);
  }
}

void LocalSubscribers::Acknowledge(uint64_t id, const messaging::v1::SubscribeRequest::Ack& ack) {
  LocalSubscriber* subscriber = Find(id);
  if (subscriber == nullptr) return;
  auto entry = subscriber->unacknowledged.extract(ack.token());
  if (entry.empty()) return;
  Settle(std::move(entry.mapped()),
         ack.error().empty() ? "" : absl::StrCat(kSubscriberRejected, " with ", QuotedExcerpt(ack.error())));
}

void LocalSubscribers::Settle(AddressedReceipt receipt, std::string error) {
  receipt.second.set_error(std::move(error));
  receipts_.push_back(std::move(receipt));
}

void LocalSubscribers::Resume(uint64_t id) {
  if (LocalSubscriber* subscriber = Find(id)) subscriber->queue.Resume();
}

void LocalSubscribers::Flush() {
  for (const uint64_t id : std::exchange(unflushed_, {})) {
    if (LocalSubscriber* subscriber = Find(id)) subscriber->queue.Flush();
  }
}

void LocalSubscribers::ReportCapacities() const {
  kAllSubscriptionBytes.Report(stats_.queued_bytes, SubscriberQueue::kMaxNodeBytes);
  for (const auto& [id, subscriber] : subscribers_) {
    kSubscriptionBytes.Report(subscriber.queue.bytes(), SubscriberQueue::kMaxBytes, subscriber.filter.pattern());
    kUnacknowledged.Report(subscriber.unacknowledged.size(), kMaxUnacknowledged, subscriber.filter.pattern());
  }
}

LocalSubscribers::LocalSubscriber* LocalSubscribers::Find(uint64_t id) {
  const auto found = subscribers_.find(id);
  return found == subscribers_.end() ? nullptr : &found->second;
}

std::vector<uint64_t> LocalSubscribers::ids() const {
  std::vector<uint64_t> ids;
  ids.reserve(subscribers_.size());
  for (const auto& [id, subscriber] : subscribers_) ids.push_back(id);
  return ids;
}

BrokerFrame::Interest LocalSubscribers::InterestOf(uint64_t id) const {
  const LocalSubscriber& subscriber = subscribers_.at(id);
  BrokerFrame::Interest interest;
  interest.set_subscription(id);
  *interest.mutable_filter() = subscriber.filter;
  interest.set_opened(subscriber.queue.opened());
  return interest;
}

messaging::v1::ListSubscriptionsResponse LocalSubscribers::List(const std::string& node,
                                                                const std::string& page_token) const {
  messaging::v1::ListSubscriptionsResponse response;
  response.set_total(subscribers_.size());
  uint64_t first = 0;
  if (!absl::SimpleAtoi(page_token, &first)) first = 0;
  for (auto next = subscribers_.lower_bound(first); next != subscribers_.end(); ++next) {
    const auto& [id, subscriber] = *next;
    if (response.subscriptions_size() == kMaxListed) {
      response.set_next_page_token(absl::StrCat(id));
      break;
    }
    auto& listed = *response.add_subscriptions();
    listed.set_node(node);
    listed.set_pattern(subscriber.filter.pattern());
    listed.set_group(subscriber.filter.group());
    listed.set_client(subscriber.filter.client());
    subscriber.queue.Describe(listed);
  }
  return response;
}

}  // namespace troupe::pubsub
