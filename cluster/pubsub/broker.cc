#include "cluster/pubsub/broker.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "actor/base/random.h"
#include "cluster/app/call_error.h"
#include "cluster/health/capacity.h"
#include "cluster/pubsub/request_checks.h"
#include "cluster/remote/wire_format.h"

namespace troupe {

template <>
struct WireFormat<pubsub::FrameFromBroker> {
  using Proto = pubsub::BrokerFrame;
  static constexpr std::string_view kName = "pubsub.Frame";
  static Proto ToProto(pubsub::FrameFromBroker message) { return std::move(message.frame); }
  static absl::StatusOr<pubsub::FrameFromBroker> FromProto(Proto frame) {
    for (const Proto::Delivery& delivery : frame.deliveries()) {
      if (!pubsub::IsValidRun(delivery.run(), delivery.run_length())) {
        return absl::InvalidArgumentError("the frame has a malformed run of messages");
      }
    }
    return pubsub::FrameFromBroker{std::move(frame)};
  }
};

template <>
struct WireFormat<pubsub::ListLocalSubscriptions> {
  using Proto = messaging::v1::ListSubscriptionsRequest;
  static constexpr std::string_view kName = "pubsub.List";
  static Proto ToProto(const pubsub::ListLocalSubscriptions& list) {
    Proto out;
    out.set_page_token(list.page_token);
    return out;
  }
  static absl::StatusOr<pubsub::ListLocalSubscriptions> FromProto(const Proto& proto) {
    return pubsub::ListLocalSubscriptions{proto.page_token()};
  }
};

namespace pubsub {
namespace {

using messaging::v1::ListSubscriptionsResponse;

constexpr Duration kBrokerTick = absl::Milliseconds(200);
constexpr Duration kFrameTimeout = absl::Seconds(5);
// An idle link is probed, to find out whether the receiver has forgotten this node's subscriptions.
constexpr Duration kProbePeriod = absl::Seconds(2);
// How long a new subscription waits for other brokers, and how long a new member may take to show that it runs one.
constexpr Duration kSyncTimeout = absl::Seconds(3);
constexpr Capacity kLinkBytes{.what = "publications that wait for another node",
                              .of = "the link to",
                              .remedy = "check the network and the load of that node, or publish less"};

// A delivery for each node, which so far has only its subscriptions.
std::map<std::string, BrokerFrame::Delivery> AddressByNode(const std::vector<const TopicInterest*>& recipients) {
  std::map<std::string, BrokerFrame::Delivery> deliveries;
  for (const TopicInterest* recipient : recipients)
    deliveries[recipient->key.node].add_subscriptions(recipient->key.id);
  return deliveries;
}

}  // namespace

std::string BrokerName(const std::string& node) { return "broker@" + node; }

void Broker::Expose(Cluster& cluster) { cluster.Expose<Broker, FrameFromBroker, ListLocalSubscriptions>(); }

// Publications are numbered from a random start, so that a late receipt for an earlier run matches none.
Broker::Broker(Cluster* cluster, std::shared_ptr<PubSubStats> stats)
    : cluster_(*cluster),
      node_(cluster->self().name),
      stats_(std::move(stats)),
      subscribers_(*stats_),
      last_publication_(Random(cluster->system().executor().Seed()).Next() >> 1) {}

void Broker::Started(Context& context) { context.Every(kBrokerTick, BrokerTick()); }

void Broker::Stopping(Context&) {
  subscribers_.FinishAll(
      SubscriptionFailure(CallError::HOST_UNAVAILABLE, "the node is stopping; subscribe on another one"));
}

void Broker::Handle(BrokerTick, Context& context) {
  RefreshPeers(context);
  for (auto& [node, peer] : peers_) {
    if (subscribers_.size() > 0 && context.Now() >= peer.last_sent + kProbePeriod) peer.out.Probe();
    kLinkBytes.Report(peer.out.queued_bytes(), OutboundLink::kMaxQueuedBytes, node);
  }
  subscribers_.ReportCapacities();
  std::erase_if(publications_, [](const auto& entry) { return !entry.second.reply.awaited(); });
  context.UnstashAll();
  Flush(context);
}

void Broker::Flush(Context& context) {
  for (auto& [node, receipt] : subscribers_.TakeReceipts()) {
    if (node == node_) {
      OnReceipt(node, receipt, context);
    } else if (const auto peer = peers_.find(node); peer != peers_.end()) {
      peer->second.out.PushReceipt(std::move(receipt));
    }
  }
  OpenSubscriptions(context.Now());
  subscribers_.Flush();
  for (auto& [node, peer] : peers_) SendFrame(peer, context);
}

// Other brokers

void Broker::RefreshPeers(Context& context) {
  std::map<std::string, swim::Member> members;
  for (const swim::Member& member : cluster_.Members()) {
    if (member.node.name != node_ && member.state != swim::State::kLeft) members.emplace(member.node.name, member);
  }
  for (auto next = peers_.begin(); next != peers_.end();) {
    auto& [node, peer] = *next;
    const auto member = members.find(node);
    const bool gone = member == members.end() || member->second.node.run() != peer.run;
    if (peer.alive && (gone || !swim::IsActive(member->second.state))) LoseContact(peer, context);
    if (gone) interests_.RemoveNode(node);
    next = gone ? peers_.erase(next) : std::next(next);
  }
  for (const auto& [node, member] : members) {
    if (!swim::IsActive(member.state)) continue;
    if (!peers_.contains(node)) peers_.emplace(node, PeerBroker{member.node.run(), NewLink(/*after_loss=*/false)});
    PeerBroker& peer = peers_.at(node);
    if (std::exchange(peer.alive, true)) continue;
    peer.alive_since = context.Now();
    peer.out.Probe();
  }
}

OutboundLink Broker::NewLink(bool after_loss) {
  OutboundLink link(cluster_.self(), ++last_link_, after_loss);
  for (const uint64_t id : subscribers_.ids()) link.Announce(subscribers_.InterestOf(id));
  return link;
}

void Broker::LoseContact(PeerBroker& peer, Context& context) {
  peer.alive = false;
  peer.responsive = false;
  stats_->dropped_for_links += peer.out.Shed();
  // The node may have accepted messages that it can no longer forward.
  subscribers_.ReportLoss([&](uint64_t id) { return peer.out.Knows(id); });
  FailAttemptsOn(peer.run.name, context);
}

void Broker::SendFrame(PeerBroker& peer, Context& context) {
  if (!peer.alive || peer.in_flight || context.Now() < peer.retry_at) return;
  const BrokerFrame* frame = peer.out.Frame();
  if (frame == nullptr) return;
  const std::string name = BrokerName(peer.run.name);
  const absl::StatusOr<Address<Broker>> broker = cluster_.Lookup<Broker>(name);
  // Subscription IDs mean something else to another run.
  const std::optional<Directory::Holder> holder = cluster_.Find(name);
  if (!broker.ok() || !holder.has_value() || holder->node.run() != peer.run) {
    peer.responsive = false;
    peer.retry_at = context.Now() + kBrokerTick / 2;
    return;
  }
  peer.in_flight = true;
  peer.last_sent = context.Now();
  context.Then(broker->Ask(FrameFromBroker{*frame}, kFrameTimeout),
               [this, context, node = peer.run.name, link = peer.out.id()](absl::StatusOr<BrokerReply> reply) mutable {
                 OnFrameAnswered(node, link, reply, context);
               });
}

void Broker::OnFrameAnswered(const std::string& node, uint64_t link, const absl::StatusOr<BrokerReply>& reply,
                             Context& context) {
  const auto found = peers_.find(node);
  if (found == peers_.end() || found->second.out.id() != link) return;
  PeerBroker& peer = found->second;
  peer.in_flight = false;
  peer.responsive = reply.ok() && peer.alive;
  if (!reply.ok()) {
    peer.retry_at = context.Now() + kBrokerTick / 2;
  } else if (reply->unknown_link()) {
    stats_->dropped_for_links += peer.out.Shed();
    peer.out = NewLink(/*after_loss=*/true);
    FailAttemptsOn(node, context);
  } else {
    peer.out.Confirm();
  }
  Flush(context);
}

absl::StatusOr<BrokerReply> Broker::Handle(FrameFromBroker message, Context& context) {
  BrokerFrame& frame = message.frame;
  const NodeRun run{frame.node(), frame.node_id(), frame.generation()};
  const auto known = [&] { return peers_.contains(run.name) && peers_.at(run.name).run == run; };
  if (!known() || !peers_.at(run.name).alive) RefreshPeers(context);
  if (!known()) return absl::UnavailableError("the sender is not a known member yet");
  PeerBroker& peer = peers_.at(run.name);
  peer.retry_at = context.Now();

  const InboundLink::Verdict verdict = peer.in.Accept(frame);
  if (verdict == InboundLink::Verdict::kFirst) {
    interests_.RemoveNode(run.name);
    if (frame.after_loss()) {
      subscribers_.ReportLoss([](uint64_t) { return true; });
      FailAttemptsOn(run.name, context);
    }
    context.UnstashAll();
  }
  if (verdict == InboundLink::Verdict::kFirst || verdict == InboundLink::Verdict::kNext) {
    for (const BrokerFrame::Receipt& receipt : frame.receipts()) OnReceipt(run.name, receipt, context);
    for (BrokerFrame::Interest& interest : *frame.mutable_interests()) Learn(peer, interest);
    for (BrokerFrame::Delivery& delivery : *frame.mutable_deliveries()) {
      subscribers_.Deliver(run.name, std::move(delivery));
    }
  }
  Flush(context);
  BrokerReply reply;
  reply.set_unknown_link(verdict == InboundLink::Verdict::kUnknown);
  reply.set_accepts_runs(true);
  return reply;
}

void Broker::Learn(PeerBroker& peer, BrokerFrame::Interest& interest) {
  const SubscriptionKey key{peer.run.name, interest.subscription()};
  if (!interest.has_filter()) return interests_.Remove(key);
  if (!Sanitize(*interest.mutable_filter()).ok()) return;
  interests_.Add(key, interest.filter());
  if (interest.opened() && has_published_) peer.out.PushGap(key.id, 0);
}

// Publishing

// A node that has just started first learns the others' subscriptions.
bool Broker::MayPublish(Context& context) {
  if (has_published_) return true;
  RefreshPeers(context);
  has_published_ = std::ranges::none_of(peers_, [&](const auto& entry) {
    const PeerBroker& peer = entry.second;
    return peer.alive && !peer.in.started() && context.Now() < peer.alive_since + kSyncTimeout;
  });
  return has_published_;
}

bool Broker::Responsive(const std::string& node) const { return node == node_ || peers_.at(node).responsive; }

void Broker::Route(const SharedRun& run, const std::vector<const TopicInterest*>& recipients) {
  for (const auto& [node, addressed] : AddressByNode(recipients)) {
    if (node == node_) {
      subscribers_.DeliverRun(addressed, run);
    } else if (PeerBroker& peer = peers_.at(node); peer.alive) {
      stats_->dropped_for_links += peer.out.PushRun(addressed, *run);
    } else {
      for (const uint64_t id : addressed.subscriptions()) peer.out.PushGap(id, run->length);
      stats_->dropped_for_links += uint64_t{run->length} * addressed.subscriptions_size();
    }
  }
}

std::vector<SubscriptionKey> Broker::RouteAcked(const TopicMessage& message,
                                                const std::vector<const TopicInterest*>& recipients,
                                                uint64_t publication) {
  std::vector<SubscriptionKey> missed;
  for (auto& [node, delivery] : AddressByNode(recipients)) {
    *delivery.mutable_message() = message;
    delivery.set_publication(publication);
    if (node == node_) {
      subscribers_.Deliver(node, std::move(delivery));
    } else if (PeerBroker& peer = peers_.at(node); !peer.alive || !peer.out.Push(delivery)) {
      for (const uint64_t id : delivery.subscriptions()) missed.push_back({node, id});
    }
  }
  return missed;
}

void Broker::Handle(PublishBatch publish, Reply<PublishBatch::Result> reply, Context& context) {
  if (!MayPublish(context)) return context.Stash(std::move(publish), std::move(reply)).IgnoreError();
  const auto preferred = [this](const TopicInterest& interest) { return Responsive(interest.key.node); };
  for (const TopicRun& run : publish.runs) {
    TopicAudience audience = interests_.Match(run.topic, run.to, preferred);
    if (audience.has_groups()) {
      SplitRun(*run.messages, [&](std::string_view single) {
        Route(std::make_shared<const MessageRun>(MessageRun{std::string(single), 1}), audience.Choose());
      });
    } else {
      Route(run.messages, audience.Choose());
    }
    stats_->published += run.messages->length;
  }
  Flush(context);
  reply(PublishBatch::Result());
}

void Broker::Handle(PublishWithAcks publish, Reply<PublishWithAcks::Result> reply, Context& context) {
  if (!MayPublish(context)) return context.Stash(std::move(publish), std::move(reply)).IgnoreError();
  const uint64_t id = ++last_publication_;
  TopicMessage& message = *publish.request.mutable_message();
  if (message.id().empty()) message.set_id(absl::StrCat(absl::Hex(id, absl::kZeroPad16)));
  publications_.emplace(id, PendingPublication{AckedPublication(std::move(publish.request)), std::move(reply),
                                               std::move(publish.ticket)});
  ++stats_->published;
  Attempt(id, context);
}

void Broker::Handle(RetryPublication retry, Context& context) {
  const auto found = publications_.find(retry.id);
  if (found != publications_.end() && found->second.reply.awaited()) Attempt(retry.id, context);
}

void Broker::Attempt(uint64_t id, Context& context) {
  AckedPublication& publication = publications_.at(id).attempts;
  const TopicMessage& message = publication.message();
  const auto preferred = [&](const TopicInterest& interest) {
    return Responsive(interest.key.node) && !publication.Failed(interest.key);
  };
  std::vector<const TopicInterest*> recipients = interests_.Match(message.topic(), message.to(), preferred).Choose();
  std::erase_if(recipients, [this](const TopicInterest* recipient) {
    return recipient->key.node != node_ && !peers_.at(recipient->key.node).alive;
  });
  recipients = publication.BeginAttempt(std::move(recipients));
  bool ended = recipients.empty();
  for (const SubscriptionKey& missed : RouteAcked(message, recipients, id)) {
    ended = publication.Settle(missed, "too much is queued for node " + missed.node);
  }
  if (ended) EndAttempt(id, context);
  Flush(context);
}

void Broker::OnReceipt(const std::string& node, const BrokerFrame::Receipt& receipt, Context& context) {
  const auto found = publications_.find(receipt.publication());
  if (found != publications_.end() && found->second.attempts.Settle({node, receipt.subscription()}, receipt.error())) {
    EndAttempt(receipt.publication(), context);
  }
}

void Broker::FailAttemptsOn(const std::string& node, Context& context) {
  for (auto next = publications_.begin(); next != publications_.end();) {
    auto& [id, publication] = *next++;
    if (publication.attempts.FailNode(node)) EndAttempt(id, context);
  }
}

void Broker::EndAttempt(uint64_t id, Context& context) {
  PendingPublication& publication = publications_.at(id);
  if (auto result = publication.attempts.Result()) {
    publication.reply(*std::move(result));
    publications_.erase(id);
  } else {
    context.After(publication.attempts.Backoff(), RetryPublication{id});
  }
}

// Subscriptions

void Broker::Handle(SubscriberJoined joined, Context& context) {
  if (subscribers_.size() >= kMaxSubscriptions) {
    return joined.sink->Finish(SubscriptionFailure(
        CallError::OVERLOADED, absl::StrCat("this node has ", kMaxSubscriptions, " subscriptions; use another one")));
  }
  RefreshPeers(context);
  const uint64_t id = ++last_subscription_;
  subscription_of_stream_[joined.stream] = id;
  interests_.Add({node_, id}, joined.filter);
  subscribers_.Add(id, std::move(joined.filter), std::move(joined.sink),
                   [self = context.self(), id] { self.Tell(SubscriberCaughtUp{id}); });
  opening_[id] = context.Now() + kSyncTimeout;
  for (auto& [node, peer] : peers_) peer.out.Announce(subscribers_.InterestOf(id));
  Flush(context);
}

void Broker::OpenSubscriptions(Instant now) {
  for (; !opening_.empty(); opening_.erase(opening_.begin())) {
    const uint64_t id = opening_.begin()->first;
    const auto awaited = [&](const auto& entry) {
      const PeerBroker& peer = entry.second;
      return peer.alive && !peer.out.Knows(id) && (peer.responsive || now < peer.alive_since + kSyncTimeout);
    };
    if (now < opening_.begin()->second && std::ranges::any_of(peers_, awaited)) return;
    subscribers_.Open(id);
    // The brokers that learn of it late then send a gap notice.
    for (auto& [node, peer] : peers_) {
      if (!peer.out.Knows(id)) peer.out.Announce(subscribers_.InterestOf(id));
    }
  }
}

void Broker::Handle(SubscriberAcked acked, Context& context) {
  const auto found = subscription_of_stream_.find(acked.stream);
  if (found == subscription_of_stream_.end()) return;
  for (const auto& ack : acked.request.acks()) subscribers_.Acknowledge(found->second, ack);
  Flush(context);
}

void Broker::Handle(SubscriberLeft left, Context& context) {
  constexpr Duration kWithdrawalTime = absl::Milliseconds(500);
  const auto entry = subscription_of_stream_.find(left.stream);
  if (entry == subscription_of_stream_.end()) {
    if (left.draining != nullptr) left.draining->Finish(absl::OkStatus());
    return;
  }
  const uint64_t id = entry->second;
  opening_.erase(id);
  interests_.Remove({node_, id});
  for (auto& [node, peer] : peers_) peer.out.Withdraw(id);
  if (left.draining != nullptr && !peers_.empty() && !std::exchange(left.withdrawn, true)) {
    context.After(kWithdrawalTime, std::move(left));
    return Flush(context);
  }
  if (left.draining != nullptr) subscribers_.Drain(id);
  subscribers_.Remove(id);
  subscription_of_stream_.erase(entry);
  Flush(context);
}

void Broker::Handle(SubscriberCaughtUp caught_up, Context&) { subscribers_.Resume(caught_up.subscription); }

ListSubscriptionsResponse Broker::Handle(ListLocalSubscriptions list, Context&) {
  return subscribers_.List(node_, list.page_token);
}

Task<ListSubscriptionsResponse> Broker::Handle(ListAllSubscriptions list, Context&) {
  std::map<std::string, std::string> tokens;
  for (const absl::string_view part : absl::StrSplit(list.page_token, ',', absl::SkipEmpty())) {
    const std::pair<std::string, std::string> token = absl::StrSplit(part, absl::MaxSplits('=', 1));
    if (token.second.empty()) co_return absl::InvalidArgumentError("page_token was not issued by this cluster");
    tokens.insert(token);
  }
  std::vector<std::pair<std::string, Future<ListSubscriptionsResponse>>> parts;
  for (const swim::Member& member : cluster_.Members()) {
    if (!list.page_token.empty() && !tokens.contains(member.node.name)) continue;
    const absl::StatusOr<Address<Broker>> broker = cluster_.Lookup<Broker>(BrokerName(member.node.name));
    if (member.state == swim::State::kLeft || absl::IsNotFound(broker.status())) continue;
    parts.emplace_back(member.node.name,
                       broker.ok() ? broker->Ask(ListLocalSubscriptions{tokens[member.node.name]}, list.timeout)
                                   : ResolvedFuture<ListSubscriptionsResponse>(broker.status()));
  }
  ListSubscriptionsResponse response;
  std::map<std::string, std::string> next_tokens;
  for (auto& [node, pending] : parts) {
    const absl::StatusOr<ListSubscriptionsResponse> part = co_await std::move(pending);
    if (part.ok()) {
      response.mutable_subscriptions()->MergeFrom(part->subscriptions());
      response.set_total(response.total() + part->total());
      if (!part->next_page_token().empty()) next_tokens[node] = part->next_page_token();
    } else {
      response.add_unreachable_nodes(node);
    }
  }
  response.set_next_page_token(absl::StrJoin(next_tokens, ",", absl::PairFormatter("=")));
  co_return response;
}

}  // namespace pubsub
}  // namespace troupe
