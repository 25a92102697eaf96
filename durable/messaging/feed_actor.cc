#include "durable/messaging/feed_actor.h"

#include <glog/logging.h>
#include <xxhash.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "actor/base/log_limit.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/remote/wire_format.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/durable_actor.h"
#include "durable/actors/json_messages.h"
#include "durable/actors/number_gaps.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/turn_services.h"
#include "durable/messaging/backing_messages.h"

namespace troupe {
namespace {

namespace pb = internal::v1;

constexpr size_t kMaxFedMessages = kMaxTurnRows;
// The first message of a page may exceed this, by its names.
constexpr size_t kMaxFedBytes = kMaxQueuedPayloadBytes;
// Other feeds and clients add to the backlog too, so it is counted again after this many messages or this time.
constexpr uint64_t kMessagesPerBacklogCount = 10'000;
constexpr Duration kMaxBacklogCountAge = absl::Seconds(10);
constexpr Duration kBacklogRetryPause = absl::Milliseconds(500);
constexpr char kIdWithoutSubject[] = "_";

pb::QueuedMessage MessageForSubject(const pb::FeedPage& request, uint64_t sequence,
                                    messaging::v1::StoredMessage stored) {
  pb::QueuedMessage message;
  actor::v1::Call& call = *message.mutable_call();
  call.set_actor(absl::StrCat(request.actor_type(), ":", stored.subject()));
  if (!CheckVirtualName(call.actor()).ok()) call.set_actor(absl::StrCat(request.actor_type(), ":", kIdWithoutSubject));
  call.set_message(request.method());
  // The field for JSON holds only UTF-8, and the dead letter must keep the data.
  const bool is_text = IsUtf8(stored.data());
  if (!is_text || stored.data().empty() || !durable::CheckJson("the data", stored.data()).ok()) {
    message.set_error(
        absl::StrCat("the data of message ", sequence, " in the topic ", request.topic(), " is not JSON"));
  }
  (is_text ? call.mutable_json() : call.mutable_protobuf())->swap(*stored.mutable_data());
  return message;
}

// The state's type is a placeholder, since the state never changes.
class FeedActor : public DurableActor<pb::FedPage> {
 public:
  // An error pauses the feed, and is the reason that its topic shows.
  Task<pb::FedPage> Handle(pb::FeedPage request, Context& context) {
    TurnServices& services = durable::PrivilegedTurn(context).services();
    if (absl::Status offered = services.CheckPublicMethod(request.actor_type(), request.method()); !offered.ok()) {
      co_return offered;
    }
    if (allowance_ == 0 || context.Now() - counted_at_ > kMaxBacklogCountAge) {
      const absl::StatusOr<uint64_t> backlog = co_await services.CountBacklog(request.actor_type());
      // This passes with the next election, so it is no reason to report the feed as paused.
      if (!backlog.ok()) co_return context.RetryLater(kBacklogRetryPause, durable::CauseOf(backlog.status()));
      allowance_ = 0;
      counted_at_ = context.Now();
      if (*backlog >= kMaxFedBacklog) {
        co_return absl::FailedPreconditionError(absl::StrCat("the actor type ", request.actor_type(),
                                                             " has a backlog of ", kMaxFedBacklog,
                                                             " messages or more, or too many in one shard to count"));
      }
      allowance_ = std::min(kMaxFedBacklog - *backlog, kMessagesPerBacklogCount);
    }
    const size_t limit = std::min({kMaxFedMessages, allowance_, request.last() + 1 - request.next()});
    const absl::StatusOr<EventPage> page =
        co_await services.ReadEvents(absl::StrCat(kTopicActorType, ":", request.topic()), request.next(), limit);
    if (!page.ok()) co_return page.status();
    co_return SendPage(request, *page, context);
  }

 private:
  absl::StatusOr<pb::FedPage> SendPage(const pb::FeedPage& request, const EventPage& page, Context& context) {
    pb::FedPage fed;
    // Retention may have deleted the next messages.
    fed.set_next(std::clamp(page.first, request.next(), request.last() + 1));
    if (fed.next() > request.next()) {
      static LogLimit limit;
      LOG_IF(WARNING, limit.NextWithoutTimer() != 0)
          << "retention has deleted " << fed.next() - request.next() << " messages before "
          << QuotedExcerpt(context.self()) << " could deliver them; raise the topic's limits";
    }
    size_t bytes = 0;
    for (const actor::v1::Event& event : page.events) {
      // Later events may be from after a deletion of the topic.
      if (event.sequence() > request.last()) break;
      const uint64_t sequence = SequenceAt(request.gaps(), event.sequence());
      messaging::v1::StoredMessage stored;
      if (!stored.ParseFromString(event.protobuf())) {
        return absl::DataLossError(absl::StrCat("message ", sequence, " cannot be parsed"));
      }
      pb::QueuedMessage message = MessageForSubject(request, sequence, std::move(stored));
      const bool is_first = bytes == 0;
      bytes += message.ByteSizeLong();
      fed.set_next(event.sequence());
      if (!is_first && bytes > kMaxFedBytes) break;
      durable::PrivilegedTurn(context).Send(std::move(message));
      fed.set_next(event.sequence() + 1);
      --allowance_;
    }
    return fed;
  }

  // How many messages it may send before it counts the backlog again.
  uint64_t allowance_ = 0;
  absl::Time counted_at_;
};

}  // namespace

void AddFeedActor(App& app) {
  app.Virtual<FeedActor, Internal<pb::FeedPage>>(kFeedActorType, VirtualOptions{.dispatch = Dispatch()});
}

std::string FeedActorName(const std::string& topic, const std::string& consumer) {
  // No topic's name has a star.
  std::string name = absl::StrCat(kFeedActorType, ":", topic, "*", consumer);
  if (CheckVirtualName(name).ok()) return name;
  const XXH128_hash_t hash = XXH3_128bits(name.data(), name.size());
  return absl::StrCat(kFeedActorType, ":", absl::Hex(hash.high64), absl::Hex(hash.low64, absl::kZeroPad16));
}

}  // namespace troupe
