#include "durable/messaging/feed_actor.h"

#include <glog/logging.h>
#include <xxhash.h>

#include <algorithm>
#include <cstddef>
#include <string>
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
#include "durable/actors/wire_messages.h"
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
// The backlog may take one part in so many of the spare disk space. Its messages are in the shards' logs too, and those
// that were handled keep their space until a compaction.
constexpr uint64_t kSpareDiskParts = 8;
// Feeds of other topics, and those that are created a moment later, may find the same room in the backlog.
constexpr uint32_t kMinSharesOfRoom = 10;
constexpr Duration kBacklogRetryPause = absl::Milliseconds(500);
constexpr char kIdWithoutSubject[] = "_";
constexpr char kExpireFeedReminder[] = "expire";
constexpr char kStartRunMessage[] = "start";

bool StartsRuns(const pb::FeedPage& request) { return request.method().empty(); }

absl::Status CheckTarget(const pb::FeedPage& request, TurnServices& services) {
  if (!StartsRuns(request)) return services.CheckPublicMethod(request.actor_type(), request.method());
  absl::Status declared = services.CheckWorkflow(request.actor_type());
  if (declared.ok()) return declared;
  return {declared.code(), absl::StrCat(declared.message(), ", and a feed to an actor type needs a method")};
}

// A run that waits for a worker has one small message in its inbox. Its input is in its state, which nothing measures.
void AddInputsOfRuns(TypeBacklog& backlog, uint64_t input_bytes) {
  if (backlog.messages == UINT64_MAX) return;
  backlog.bytes += backlog.messages * input_bytes;
  backlog.stuck_bytes += backlog.stuck_messages * input_bytes;
}

// A restore keeps all parts of the ID, and a rewind changes the epoch. The time tells the record from one of another
// cluster that has the same number.
std::string IdOfRecord(const std::string& feed, uint64_t epoch, const messaging::v1::StoredMessage& record,
                       const std::string& target) {
  const std::string source = absl::StrCat(feed, " ", epoch, " ", record.time_ms());
  return durable::FormatMessageId(durable::ShortNameOf(target).value_or(target),
                                  XXH3_64bits(source.data(), source.size()), record.sequence());
}

pb::FedPage ContinueAt(const pb::FeedPage& request, uint64_t position) {
  pb::FedPage fed;
  fed.set_next(position);
  fed.set_next_sequence(SequenceAt(request.gaps(), position));
  return fed;
}

pb::QueuedMessage MessageForSubject(const std::string& feed, const pb::FeedPage& request,
                                    messaging::v1::StoredMessage stored) {
  pb::QueuedMessage message;
  actor::v1::Call& call = *message.mutable_call();
  call.set_actor(absl::StrCat(request.actor_type(), ":", stored.subject()));
  if (!CheckVirtualName(call.actor()).ok()) call.set_actor(absl::StrCat(request.actor_type(), ":", kIdWithoutSubject));
  call.set_message(StartsRuns(request) ? kStartRunMessage : request.method());
  if (request.epoch() != 0) message.set_id(IdOfRecord(feed, request.epoch(), stored, call.actor()));
  // The field for JSON holds only UTF-8, and the dead letter must keep the data.
  const bool is_text = IsUtf8(stored.data());
  if (!is_text || stored.data().empty() || !durable::CheckJson("the data", stored.data()).ok()) {
    message.set_error(
        absl::StrCat("the data of message ", stored.sequence(), " in the topic ", request.topic(), " is not JSON"));
  } else if (StartsRuns(request)) {
    stored.set_data(absl::StrCat(R"({"input":)", stored.data(), "}"));
  }
  (is_text ? call.mutable_json() : call.mutable_protobuf())->swap(*stored.mutable_data());
  return message;
}

class FeedActor : public DurableActor<pb::StoredFeed> {
 public:
  // An error pauses the feed, and is the reason that its topic shows.
  Task<pb::FedPage> Handle(pb::FeedPage request, Context& context) {
    if (request.epoch() == state().epoch()) {
      // A recovery may have taken messages from the topic that were sent already.
      const uint64_t reached = std::min(PositionOf(request.gaps(), state().next_sequence()), request.last() + 1);
      if (reached > request.next()) co_return ContinueAt(request, reached);
    }
    TurnServices& services = durable::PrivilegedTurn(context).services();
    if (absl::Status offered = CheckTarget(request, services); !offered.ok()) co_return offered;
    if (allowance_.messages == 0 || allowance_.bytes == 0 || context.Now() - counted_at_ > kMaxBacklogCountAge) {
      absl::StatusOr<TypeBacklog> backlog = co_await services.CountBacklog(request.actor_type());
      // This passes with the next election, so it is no reason to report the feed as paused.
      if (!backlog.ok()) co_return context.RetryLater(kBacklogRetryPause, durable::CauseOf(backlog.status()));
      if (StartsRuns(request)) AddInputsOfRuns(*backlog, state().record_bytes());
      allowance_ = {};
      counted_at_ = context.Now();
      const absl::StatusOr<FeedRoom> room = RoomForFeeds(request.actor_type(), *backlog);
      if (!room.ok()) co_return room.status();
      // All feeds of the topic may have found the same room just now.
      allowance_ = {std::min(room->messages, kMessagesPerBacklogCount),
                    room->bytes / std::max(request.feeds(), kMinSharesOfRoom)};
    }
    const size_t limit = std::min({kMaxFedMessages, allowance_.messages, request.last() + 1 - request.next()});
    const absl::StatusOr<EventPage> page =
        co_await services.ReadEvents(absl::StrCat(kTopicActorType, ":", request.topic()), request.next(), limit);
    if (!page.ok()) co_return page.status();
    co_return SendPage(request, *page, context);
  }

  // Nothing tells this actor that its feed has ended.
  void Handle(pb::ExpireFeed expire, Context& context) {
    const absl::Time expires = absl::FromUnixMillis(state().sent_ms()) + kMarkRetention;
    if (context.Now() >= expires) return ClearState();
    context.RemindAt(kExpireFeedReminder, expires, expire);
  }

 private:
  absl::StatusOr<pb::FedPage> SendPage(const pb::FeedPage& request, const EventPage& page, Context& context) {
    // Retention may have deleted the next messages.
    uint64_t next = std::clamp(page.first, request.next(), request.last() + 1);
    if (next > request.next()) {
      static LogLimit limit;
      LOG_IF(WARNING, limit.NextWithoutTimer() != 0)
          << "retention has deleted " << next - request.next() << " messages before " << QuotedExcerpt(context.self())
          << " could deliver them; raise the topic's limits";
    }
    size_t sent = 0;
    size_t bytes = 0;
    for (const actor::v1::Event& event : page.events) {
      // Later events may be from after a deletion of the topic.
      if (event.sequence() > request.last()) break;
      const uint64_t sequence = SequenceAt(request.gaps(), event.sequence());
      messaging::v1::StoredMessage stored;
      if (!stored.ParseFromString(event.protobuf())) {
        return absl::DataLossError(absl::StrCat("message ", sequence, " cannot be parsed"));
      }
      stored.set_sequence(sequence);
      stored.set_time_ms(event.time_ms());
      pb::QueuedMessage message = MessageForSubject(context.self(), request, std::move(stored));
      const uint64_t size = message.ByteSizeLong();
      if (sent != 0 && bytes + size > kMaxFedBytes) break;
      ++sent;
      bytes += size;
      durable::PrivilegedTurn(context).Send(std::move(message));
      next = event.sequence() + 1;
      --allowance_.messages;
      allowance_.bytes -= std::min(allowance_.bytes, size);
    }
    pb::FedPage fed = ContinueAt(request, next);
    if (request.may_repeat()) RememberPage(request, fed, bytes / std::max<size_t>(sent, 1), context);
    return fed;
  }

  void RememberPage(const pb::FeedPage& request, const pb::FedPage& fed, uint64_t record_bytes, Context& context) {
    if (state().epoch() == 0) context.RemindAfter(kExpireFeedReminder, kMarkRetention, pb::ExpireFeed());
    pb::StoredFeed& feed = mutable_state();
    feed.set_epoch(request.epoch());
    feed.set_next_sequence(fed.next_sequence());
    feed.set_sent_ms(absl::ToUnixMillis(context.Now()));
    feed.set_record_bytes(std::max(record_bytes, feed.record_bytes() - feed.record_bytes() / 8));
  }

  // What it may send before it counts the backlog again. The last page may exceed the bytes.
  FeedRoom allowance_;
  absl::Time counted_at_;
};

}  // namespace

absl::StatusOr<FeedRoom> RoomForFeeds(const std::string& type, const TypeBacklog& backlog) {
  const auto too_large = [&](const auto&... size) {
    return absl::FailedPreconditionError(absl::StrCat("the actor type ", type, " has a backlog of ", size...));
  };
  const uint64_t ready_messages = backlog.messages - std::min(backlog.messages, backlog.stuck_messages);
  if (ready_messages >= kMaxFedBacklog) {
    return too_large(kMaxFedBacklog, " messages or more, or too many in one shard to count");
  }
  const uint64_t ready_bytes = backlog.bytes - std::min(backlog.bytes, backlog.stuck_bytes);
  if (ready_bytes >= kMaxFedBacklogBytes) return too_large(kMaxFedBacklogBytes >> 20, " MiB or more");
  // One page is always allowed, because a quorum may accept writes although one node's disk is full.
  const auto share_of = [](uint64_t spare) { return std::max<uint64_t>(spare / kSpareDiskParts, kMaxFedBytes); };
  const uint64_t most_ready_bytes = share_of(backlog.spare_disk_bytes);
  if (ready_bytes >= most_ready_bytes) {
    return too_large("1/", kSpareDiskParts, " or more of the spare disk space of the fullest node");
  }
  // A wait for stuck inboxes may last for ever, so only the space that all writes depend on is a reason for it.
  const uint64_t most_bytes = share_of(backlog.quorum_spare_disk_bytes);
  if (backlog.bytes >= most_bytes) {
    return too_large("1/", kSpareDiskParts,
                     " or more of the spare disk space, with inboxes that are stuck: repair those, or add space");
  }
  const uint64_t ready_room = std::min(kMaxFedBacklogBytes, most_ready_bytes) - ready_bytes;
  return FeedRoom{.messages = kMaxFedBacklog - ready_messages,
                  .bytes = std::min(ready_room, most_bytes - backlog.bytes)};
}

void AddFeedActor(App& app) {
  app.Virtual<FeedActor, Internal<pb::FeedPage>, Internal<pb::ExpireFeed>>(kFeedActorType,
                                                                           VirtualOptions{.dispatch = Dispatch()});
}

std::string FeedActorName(const std::string& topic, const std::string& consumer) {
  // No topic's name has a star.
  std::string name = absl::StrCat(kFeedActorType, ":", topic, "*", consumer);
  if (CheckVirtualName(name).ok()) return name;
  const XXH128_hash_t hash = XXH3_128bits(name.data(), name.size());
  return absl::StrCat(kFeedActorType, ":", absl::Hex(hash.high64), absl::Hex(hash.low64, absl::kZeroPad16));
}

}  // namespace troupe
