#include "durable/messaging/topic_actor.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "actor/patterns/topic_pattern.h"
#include "cluster/app/call_error.h"
#include "durable/actors/event_sourced_actor.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/turn_rows.h"
#include "durable/actors/turn_services.h"
#include "durable/messaging/backing_messages.h"
#include "durable/messaging/message_index.h"
#include "durable/messaging/topic_feeds.h"
#include "durable/messaging/topic_retention.h"
#include "kvstore/keyspace/cluster_version.h"

namespace troupe {
namespace {

namespace api = messaging::v1;
namespace pb = internal::v1;

// Fewer than a snapshot truncates, so retention keeps up.
constexpr int kMaxAppendedMessages = 100;
constexpr size_t kMaxAppendedBytes = 512 << 10;
constexpr size_t kMaxConsumerNameBytes = 128;

constexpr char kPurgeReminder[] = "purge";
constexpr Duration kPurgePause = absl::Milliseconds(20);
constexpr Duration kPurgeRetryPause = absl::Seconds(1);
// A reminder that is so late may have become a dead letter.
constexpr int64_t kLostPurgeMs = 60'000;
// The pages of the journal that one turn counts. Appends wait meanwhile, so the count gains on them.
constexpr int kCountedPages = 8;

absl::Status CheckConsumerName(const std::string& name) {
  if (!name.empty() && name.size() <= kMaxConsumerNameBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("a consumer's name has 1 to ", kMaxConsumerNameBytes, " bytes"));
}

absl::Status CheckAppend(const api::AppendRequest& request) {
  if (request.messages().empty() || request.messages_size() > kMaxAppendedMessages) {
    return absl::InvalidArgumentError(
        absl::StrCat("an append needs 1 to ", kMaxAppendedMessages, " messages, not ", request.messages_size()));
  }
  size_t bytes = 0;
  for (const api::StoredMessage& message : request.messages()) {
    bytes += message.data().size();
    if (message.subject().empty()) continue;
    if (const absl::Status valid = ValidateTopic(message.subject()); !valid.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("invalid subject ", QuotedExcerpt(message.subject()), ": ", valid.message()));
    }
  }
  if (bytes <= kMaxAppendedBytes) return absl::OkStatus();
  return absl::OutOfRangeError(absl::StrCat("the messages have ", bytes, " bytes of data, and the limit is ",
                                            kMaxAppendedBytes, ": append fewer or smaller ones"));
}

class TopicActor : public EventSourcedActor<TopicActor, api::TopicInfo, api::StoredMessage, api::DeleteTopicRequest> {
 public:
  static void Apply(api::TopicInfo& topic, const api::StoredMessage&) {
    topic.set_last(topic.last() + 1);
    if (topic.last() - topic.first() >= topic.max_messages()) topic.set_first(topic.first() + 1);
  }

  // A journal always keeps its latest event. This one takes the place of the last message.
  static void Apply(api::TopicInfo& topic, const api::DeleteTopicRequest&) {
    topic.set_last(topic.last() + 1);
    topic.set_first(topic.last() + 1);
    topic.clear_max_messages();
    topic.clear_max_age_ms();
    topic.clear_max_bytes();
    topic.clear_consumers();
  }

  // Each commit writes the state anyway. With a snapshot in each, the stored state is current.
  JournalOptions Journal() const override {
    return {.snapshot_every = 1, .keep_events = std::max<uint64_t>(1, state().last() + 1 - state().first())};
  }

  absl::StatusOr<api::CreateTopicResponse> Handle(const api::CreateTopicRequest& request, Context& context) {
    if (absl::Status valid = CheckMaxAge(request.max_age_ms()); !valid.ok()) return valid;
    api::CreateTopicResponse response;
    if (TopicExists(state())) return response;
    api::TopicInfo& topic = mutable_state();
    topic.set_topic(context.id());
    topic.set_incarnation(topic.last());
    SetMaxMessages(topic, request.max_messages(), MapOf(context).version());
    topic.set_max_age_ms(request.max_age_ms());
    topic.set_max_bytes(request.max_bytes());
    topic.set_first(topic.last() + 1);
    IndexFor(context).Restart(topic.first());
    response.set_created(true);
    return response;
  }

  absl::StatusOr<api::TopicInfo> Handle(const api::UpdateTopicRequest& request, Context& context) {
    if (absl::Status valid = CheckMaxAge(request.max_age_ms()); !valid.ok()) return valid;
    if (!TopicExists(state())) return Missing(context);
    api::TopicInfo& topic = mutable_state();
    if (request.has_max_messages()) SetMaxMessages(topic, request.max_messages(), MapOf(context).version());
    if (const api::TopicInfo::Consumer* behind = ConsumerInTheWay(/*added=*/0, context)) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the default limit of ", kDefaultRetainedMessages, " messages would delete some that the consumer ",
          QuotedExcerpt(behind->name()), " has not read: let it catch up, or set a number as the limit"));
    }
    if (request.has_max_age_ms()) topic.set_max_age_ms(request.max_age_ms());
    if (request.has_max_bytes()) topic.set_max_bytes(request.max_bytes());
    if (!topic.has_index()) IndexFor(context).Restart(topic.first());
    Retain(context);
    return PublicTopicInfo(topic, MapOf(context).version());
  }

  api::DeleteTopicResponse Handle(const api::DeleteTopicRequest&, Context& context) {
    api::DeleteTopicResponse response;
    if (!TopicExists(state())) return response;
    Emit(context, api::DeleteTopicRequest());
    if (state().has_index()) IndexFor(context).Restart(state().first());
    PurgeBy(context, context.Now() + kPurgePause);
    response.set_deleted(true);
    return response;
  }

  // A snapshot truncates only so many events, so this takes snapshots until the journal is short enough.
  Task<> Handle(pb::PurgeTopic, Context& context) {
    absl::StatusOr<EventPage> journal;
    for (int page = 0; page < kCountedPages; ++page) {
      journal = co_await context.ReadEvents(context.self(), FirstUncounted());
      if (!journal.ok() || !Count(*journal, context) || FirstUncounted() > last_event()) break;
    }
    if (state().has_index()) mutable_state().mutable_index()->clear_due_ms();
    if (!journal.ok()) {
      PurgeBy(context, context.Now() + kPurgeRetryPause);
      co_return;
    }
    Retain(context);
    if (journal->first + Journal().keep_events > last_event()) co_return;
    BeginChange();
    if (journal->first + Journal().keep_events + kMaxAppendedMessages <= last_event()) {
      PurgeBy(context, context.Now() + kPurgePause);
    }
  }

  absl::StatusOr<api::AppendResponse> Handle(api::AppendRequest request, Context& context) {
    if (absl::Status valid = CheckAppend(request); !valid.ok()) return valid;
    if (!TopicExists(state())) return Missing(context);
    uint64_t bytes = 0;
    for (const api::StoredMessage& message : request.messages()) bytes += RetainedBytesOf(message);
    if (state().max_bytes() != 0 && bytes > state().max_bytes()) {
      return absl::OutOfRangeError(absl::StrCat("the messages have ", bytes, " bytes, and the topic keeps at most ",
                                                state().max_bytes(), ": append less, or raise its limit"));
    }
    if (const api::TopicInfo::Consumer* behind = ConsumerInTheWay(request.messages().size(), context)) {
      return absl::ResourceExhaustedError(absl::StrCat(
          "the topic keeps ", kDefaultRetainedMessages, " messages, and the consumer ", QuotedExcerpt(behind->name()),
          " has not read the oldest: let it catch up, remove it with `troupe topic delete-consumer`, or set a limit "
          "with `troupe topic update --max-messages`, which also deletes unread messages"));
    }
    SkipNumbersUpTo(MapOf(context).number_floor());
    api::AppendResponse response;
    response.set_sequence(SequenceAt(state().gaps(), state().last() + 1));
    if (state().index().end() == state().last() + 1) {
      MessageIndex index = IndexFor(context);
      const int64_t now_ms = absl::ToUnixMillis(context.Now());
      for (const api::StoredMessage& message : request.messages()) index.Push({RetainedBytesOf(message), now_ms});
    }
    api::StoredMessage stored;
    for (api::StoredMessage& message : *request.mutable_messages()) {
      stored.set_subject(message.subject());
      stored.mutable_data()->swap(*message.mutable_data());
      Emit(context, stored);
    }
    Retain(context);
    FeedsFor(context).OnAppended();
    return response;
  }

  absl::StatusOr<api::AppendResponse> Handle(pb::KeyedAppend append, Context& context) {
    // The topic was deleted during the call.
    if (append.incarnation() != state().incarnation()) return Missing(context);
    return Handle(std::move(*append.mutable_request()), context);
  }

  absl::StatusOr<api::CommitCursorResponse> Handle(const api::CommitCursorRequest& request, Context& context) {
    if (absl::Status valid = CheckConsumerName(request.consumer()); !valid.ok()) return valid;
    if (!TopicExists(state())) return Missing(context);
    api::CommitCursorResponse response;
    const api::TopicInfo::Consumer& stored = FindConsumer(request.consumer());
    if (stored.has_feed() && !request.rewind()) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the consumer ", QuotedExcerpt(request.consumer()),
          " is a feed, which would skip what a client commits: read under another name, or use `troupe topic seek`"));
    }
    response.set_cursor(stored.next());
    if (request.has_if_cursor() && request.if_cursor() != stored.next()) return response;
    if (request.has_if_rewinds() && request.if_rewinds() != stored.rewinds()) return response;
    // A reader may have come further in an earlier cluster. The next message will be above the floor, so it misses
    // none.
    if (request.next() > std::max(LastSequence(), MapOf(context).number_floor()) + 1) {
      return absl::OutOfRangeError(absl::StrCat(
          "the cursor ", request.next(), " is beyond the end of the topic: commit at most ", LastSequence() + 1));
    }
    const uint64_t next = request.next() == 0 ? FirstSequence() : request.next();
    const absl::StatusOr<int> index = FindOrAddConsumer(request.consumer());
    if (!index.ok()) return index.status();
    if (request.rewind() || next > response.cursor()) {
      api::TopicInfo::Consumer& consumer = *mutable_state().mutable_consumers(*index);
      consumer.set_next(next);
      if (request.rewind()) consumer.set_rewinds(consumer.rewinds() + 1);
      FeedsFor(context).OnRewound(consumer);
      response.set_cursor(next);
    }
    return response;
  }

  absl::StatusOr<api::CreateFeedResponse> Handle(const api::CreateFeedRequest& request, Context& context) {
    if (absl::Status valid = CheckConsumerName(request.consumer()); !valid.ok()) return valid;
    if (!TopicExists(state())) return Missing(context);
    if (request.method().empty()) {
      absl::Status allowed = RequireVersion(MapOf(context).version(), kWorkflowVersion, "a feed to a workflow");
      if (!allowed.ok()) return allowed;
    }
    const absl::StatusOr<int> index = FindOrAddConsumer(request.consumer());
    if (!index.ok()) return index.status();
    api::TopicInfo::Consumer& consumer = *mutable_state().mutable_consumers(*index);
    if (consumer.next() == 0) consumer.set_next(FirstSequence());
    const absl::StatusOr<bool> created = FeedsFor(context).Create(consumer, request);
    if (!created.ok()) return created.status();
    api::CreateFeedResponse response;
    response.set_created(*created);
    return response;
  }

  // These two may arrive after the topic's deletion, and must not store a state then.
  void Handle(const actor::v1::Response& response, Context& context) {
    if (TopicExists(state())) FeedsFor(context).OnResponse(response);
  }

  void Handle(pb::ResumeFeeds, Context& context) {
    if (TopicExists(state())) FeedsFor(context).ResumePaused();
  }

  absl::StatusOr<api::DeleteConsumerResponse> Handle(const api::DeleteConsumerRequest& request, Context& context) {
    if (!TopicExists(state())) return Missing(context);
    const int index = IndexOf(request.consumer());
    api::DeleteConsumerResponse response;
    response.set_deleted(index < state().consumers_size());
    if (response.deleted()) mutable_state().mutable_consumers()->DeleteSubrange(index, 1);
    return response;
  }

  absl::StatusOr<api::TopicInfo> Handle(const api::DescribeTopicRequest&, const Context& context) const {
    if (!TopicExists(state())) return Missing(context);
    return PublicTopicInfo(state(), MapOf(context).version());
  }

  absl::StatusOr<pb::FetchRange> Handle(const pb::LocateFetch& request, const Context& context) const {
    if (!TopicExists(state())) return Missing(context);
    const api::TopicInfo::Consumer& consumer = FindConsumer(request.consumer());
    pb::FetchRange range = RangeOfFetch(FirstSequence(), LastSequence(), consumer.next(), state().gaps());
    range.set_rewinds(consumer.rewinds());
    range.set_incarnation(state().incarnation());
    return range;
  }

  pb::ProbedVersion Handle(const pb::ProbeVersion&, const Context&) const {
    pb::ProbedVersion probed;
    probed.set_version(LastSequence());
    *probed.mutable_gaps() = state().gaps();
    if (TopicExists(state())) probed.set_first(FirstSequence());
    for (const auto& consumer : state().consumers()) (*probed.mutable_cursors())[consumer.name()] = consumer.next();
    return probed;
  }

 private:
  static absl::Status Missing(const Context& context) {
    return absl::NotFoundError(
        absl::StrCat("there is no durable topic ", QuotedExcerpt(context.id()), ": create it first"));
  }

  static const pb::MapExcerpt& MapOf(const Context& context) { return durable::PrivilegedTurn::MapOf(context); }

  uint64_t FirstSequence() const { return SequenceAt(state().gaps(), state().first()); }
  uint64_t LastSequence() const { return SequenceAt(state().gaps(), state().last()); }

  // A message must be appended in the same turn.
  void SkipNumbersUpTo(uint64_t floor) {
    const uint64_t last = LastSequence();
    if (last < floor) AddGap(*mutable_state().mutable_gaps(), last + 1, floor);
  }

  // The consumer for whose sake the topic must not take `added` more messages, or null.
  const api::TopicInfo::Consumer* ConsumerInTheWay(int added, const Context& context) const {
    if (!KeepsUnread(state(), MapOf(context).version())) return nullptr;
    return ConsumerBeyondDefaultLimit(state(), static_cast<uint64_t>(added));
  }

  // Settings and cursors are stored as snapshots, because an event would use up a sequence number.
  api::TopicInfo& mutable_state() {
    BeginChange();
    return state_;
  }

  MessageIndex IndexFor(const Context& context) {
    return {*mutable_state().mutable_index(), durable::TurnRows(context)};
  }

  TopicFeeds FeedsFor(Context& context) { return {mutable_state(), context}; }

  // The next message to add to the index.
  uint64_t FirstUncounted() const {
    return state().has_index() ? std::max(state().index().end(), state().first()) : state().last() + 1;
  }

  // Returns false if the page had nothing to add.
  bool Count(const EventPage& page, const Context& context) {
    if (page.events.empty() || page.events.front().sequence() != FirstUncounted()) return false;
    MessageIndex index = IndexFor(context);
    if (index.end() < state().first()) index.Restart(state().first());
    api::StoredMessage message;
    for (const actor::v1::Event& event : page.events) {
      index.Push({message.ParseFromString(event.protobuf()) ? RetainedBytesOf(message) : 0, event.time_ms()});
    }
    return true;
  }

  // Applies the limits, and leaves to the reminder what one turn cannot do.
  void Retain(Context& context) {
    if (!state().has_index()) return;
    const uint64_t first = state().first();
    const int64_t now_ms = absl::ToUnixMillis(context.Now());
    std::optional<int64_t> next_ms = ApplyRetention(mutable_state(), durable::TurnRows(context), now_ms);
    // This turn's snapshot may not truncate them all.
    if (state().first() - first > kMaxAppendedMessages) next_ms = now_ms;
    if (next_ms.has_value()) PurgeBy(context, std::max(absl::FromUnixMillis(*next_ms), context.Now() + kPurgePause));
  }

  // Never puts the reminder off.
  void PurgeBy(Context& context, absl::Time time) {
    if (state().has_index()) {
      const int64_t due_ms = state().index().due_ms();
      const bool pending = due_ms != 0 && due_ms + kLostPurgeMs > absl::ToUnixMillis(context.Now());
      if (pending && due_ms <= absl::ToUnixMillis(time)) return;
      mutable_state().mutable_index()->set_due_ms(absl::ToUnixMillis(time));
    }
    context.RemindAt(kPurgeReminder, time, pb::PurgeTopic());
  }

  // The number of consumers, if there is none with this name.
  int IndexOf(const std::string& consumer) const {
    const auto& consumers = state().consumers();
    return static_cast<int>(std::ranges::find(consumers, consumer, &api::TopicInfo::Consumer::name) -
                            consumers.begin());
  }

  // Gives its index. A new consumer has no cursor yet.
  absl::StatusOr<int> FindOrAddConsumer(const std::string& name) {
    const int index = IndexOf(name);
    if (index == kMaxTopicConsumers) {
      return absl::OutOfRangeError(
          absl::StrCat("a topic has at most ", kMaxTopicConsumers, " consumers: delete those that are unused"));
    }
    if (index == state().consumers_size()) mutable_state().add_consumers()->set_name(name);
    return index;
  }

  // An empty one if it has no cursor.
  const api::TopicInfo::Consumer& FindConsumer(const std::string& name) const {
    const int index = IndexOf(name);
    return index < state().consumers_size() ? state().consumers(index) : api::TopicInfo::Consumer::default_instance();
  }
};

}  // namespace

void AddTopicActor(App& app) {
  app.Virtual<TopicActor, Internal<api::CreateTopicRequest>, Internal<api::UpdateTopicRequest>,
              Internal<api::DeleteTopicRequest>, Internal<pb::PurgeTopic>, Internal<api::AppendRequest>,
              Internal<pb::KeyedAppend>, Internal<api::CommitCursorRequest>, Internal<api::DeleteConsumerRequest>,
              Internal<api::DescribeTopicRequest>, Internal<pb::LocateFetch>, Internal<pb::ProbeVersion>,
              Internal<api::CreateFeedRequest>, Internal<actor::v1::Response>, Internal<pb::ResumeFeeds>>(
      kTopicActorType, VirtualOptions{.dispatch = Dispatch()});
}

}  // namespace troupe
