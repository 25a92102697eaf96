#include "durable/messaging/topic_feeds.h"

#include <algorithm>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "durable/actors/number_gaps.h"
#include "durable/actors/turn_services.h"
#include "durable/messaging/feed_actor.h"
#include "kvstore/keyspace/cluster_version.h"
#include "troupe/internal/v1/messaging_actors.pb.h"

namespace troupe {
namespace {

constexpr char kResumeFeedsReminder[] = "feeds";
constexpr Duration kFeedRetryPause = absl::Seconds(2);
constexpr Duration kFeedPageTimeout = absl::Minutes(1);

}  // namespace

absl::StatusOr<bool> TopicFeeds::Create(Topic::Consumer& consumer, const messaging::v1::CreateFeedRequest& request) {
  if (consumer.has_feed()) {
    const Topic::Feed& feed = consumer.feed();
    if (feed.actor_type() == request.actor_type() && feed.method() == request.method()) return false;
    const std::string target =
        feed.method().empty() ? "the workflow " : absl::StrCat("the method ", QuotedExcerpt(feed.method()), " of ");
    return absl::AlreadyExistsError(absl::StrCat("the consumer ", QuotedExcerpt(consumer.name()), " already feeds ",
                                                 target, feed.actor_type(),
                                                 ": delete that consumer, or use another name"));
  }
  if (std::ranges::count_if(topic_.consumers(), &Topic::Consumer::has_feed) >= kMaxFeeds) {
    return absl::OutOfRangeError(
        absl::StrCat("a topic has at most ", kMaxFeeds, " feeds: delete the consumers of those that are unused"));
  }
  consumer.mutable_feed()->set_actor_type(request.actor_type());
  consumer.mutable_feed()->set_method(request.method());
  BeginEpoch(consumer);
  return true;
}

void TopicFeeds::OnAppended() {
  for (Topic::Consumer& consumer : *topic_.mutable_consumers()) {
    if (consumer.feed().paused().empty()) RequestPageIfBehind(consumer);
  }
}

void TopicFeeds::OnRewound(Topic::Consumer& consumer) {
  if (consumer.has_feed()) BeginEpoch(consumer);
}

void TopicFeeds::OnResponse(const actor::v1::Response& response) {
  for (Topic::Consumer& consumer : *topic_.mutable_consumers()) {
    if (!consumer.has_feed() || consumer.feed().epoch() != response.tag()) continue;
    Topic::Feed& feed = *consumer.mutable_feed();
    feed.set_busy(false);
    internal::v1::FedPage fed;
    if (response.code() != 0 || !fed.ParseFromString(response.reply().protobuf())) {
      feed.set_paused(response.error().empty() ? "its last attempt has failed" : response.error());
      return context_.RemindAfter(kResumeFeedsReminder, kFeedRetryPause, internal::v1::ResumeFeeds());
    }
    feed.clear_paused();
    consumer.set_next(fed.next_sequence() != 0 ? fed.next_sequence() : SequenceAt(topic_.gaps(), fed.next()));
    RequestPageIfBehind(consumer);
  }
}

void TopicFeeds::ResumePaused() {
  for (Topic::Consumer& consumer : *topic_.mutable_consumers()) RequestPageIfBehind(consumer);
}

void TopicFeeds::BeginEpoch(Topic::Consumer& consumer) {
  // The state is lost some time after the topic's deletion, and the version may go back with a restore.
  topic_.set_last_feed_epoch(std::max(topic_.last_feed_epoch() + 1, context_.version()));
  consumer.mutable_feed()->set_epoch(topic_.last_feed_epoch());
  consumer.mutable_feed()->set_busy(false);
  RequestPageIfBehind(consumer);
}

void TopicFeeds::RequestPageIfBehind(Topic::Consumer& consumer) {
  if (!consumer.has_feed() || consumer.feed().busy()) return;
  Topic::Feed& feed = *consumer.mutable_feed();
  const uint64_t next = PositionOf(topic_.gaps(), consumer.next());
  if (next > topic_.last()) return feed.clear_paused();
  internal::v1::FeedPage page;
  page.set_topic(topic_.topic());
  page.set_next(next);
  *page.mutable_gaps() = topic_.gaps();
  page.set_last(topic_.last());
  page.set_actor_type(feed.actor_type());
  page.set_method(feed.method());
  page.set_feeds(static_cast<uint32_t>(std::ranges::count_if(topic_.consumers(), &Topic::Consumer::has_feed)));
  page.set_epoch(feed.epoch());
  // Below this version, a recovery would use sequence numbers again, and a feed's actor may forget its position.
  page.set_may_repeat(durable::PrivilegedTurn(context_).services().ClusterVersion() >= kNumberFloorVersion);
  const std::string actor = FeedActorName(topic_.topic(), consumer.name());
  if (page.may_repeat()) {
    context_.Request(actor, page, feed.epoch(), kFeedPageTimeout);
  } else {
    context_.Request(actor, page, feed.epoch());
  }
  feed.set_busy(true);
}

}  // namespace troupe
