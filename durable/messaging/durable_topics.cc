#include "durable/messaging/durable_topics.h"

#include <xxhash.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "actor/patterns/topic_pattern.h"
#include "cluster/app/actor_registry.h"
#include "cluster/app/call_error.h"
#include "cluster/tracing/trace_context.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/virtual_runtime.h"
#include "durable/messaging/feed_actor.h"
#include "durable/messaging/topic_actor.h"
#include "durable/messaging/topic_retention.h"
#include "kvstore/service/router.h"

namespace troupe {
namespace {

namespace api = messaging::v1;
namespace pb = internal::v1;

constexpr uint32_t kDefaultFetchedMessages = 100;
constexpr uint32_t kMaxFetchedMessages = 1000;
constexpr uint32_t kMaxFetchWaitMs = 20'000;
// Waiting and searching end after this share of a fetch's timeout, which leaves time for the reply.
constexpr double kFetchSearchShare = 0.8;
// A wait of this length outlasts any delay in the reports of commits, so it need not begin with a read.
constexpr Duration kLongFetchWait = absl::Seconds(5);
static_assert(kLongFetchWait > ChangeNotifier::kPollTimeout);
// Long waits end at multiples of this. The replies to many idle consumers then share turns and system calls.
constexpr int64_t kLongFetchWaitStepNs = 250'000'000;

// Builds the response to one fetch from pages of the journal.
class FetchProgress {
 public:
  explicit FetchProgress(const api::FetchRequest& request)
      : limit_(request.max_messages() == 0 ? kDefaultFetchedMessages
                                           : std::min(request.max_messages(), kMaxFetchedMessages)),
        from_cursor_(request.from() == 0) {
    if (request.has_if_cursor()) if_cursor_ = request.if_cursor();
    response_.set_next(request.from());
    // `#` also matches a message without a subject.
    if (!request.filter().empty() && request.filter() != "#") filter_.Insert(request.filter(), /*subscriber=*/1);
  }

  uint64_t next() const { return response_.next(); }
  uint64_t next_position() const { return PositionOf(gaps_, next()); }
  uint32_t rows_to_read() const { return filter_.empty() ? limit_ : kMaxFetchedMessages; }
  bool has_messages() const { return !response_.messages().empty(); }
  // Whether the response must not wait, because the cursor is not the caller's `if_cursor`.
  bool cursor_moved() const { return cursor_moved_; }
  api::FetchResponse TakeResponse() { return std::move(response_); }

  void Enter(const pb::FetchRange& range) {
    gaps_ = range.gaps();
    if (range.has_cursor()) {
      cursor_moved_ = if_cursor_.has_value() && *if_cursor_ != range.cursor();
      const bool rewound = range.cursor() < response_.cursor() || range.rewinds() != response_.rewinds();
      if (cursor_moved_ || (from_cursor_ && rewound)) response_.Clear();
      response_.set_cursor(range.cursor());
      if (range.has_rewinds()) response_.set_rewinds(range.rewinds());
    }
    if (next() == 0) response_.set_next(range.start());
    SkipTo(range.first());
  }

  // Events after `last` are ignored, since they may be from after a deletion of the topic.
  absl::Status AddPage(const EventPage& page, uint64_t last) {
    SkipTo(std::min(last + 1, SequenceAt(gaps_, page.events.empty() ? page.first : page.events.front().sequence())));
    for (const actor::v1::Event& event : page.events) {
      const uint64_t sequence = SequenceAt(gaps_, event.sequence());
      if (sequence > last || std::cmp_equal(response_.messages_size(), limit_)) break;
      api::StoredMessage message;
      if (!message.ParseFromString(event.protobuf())) {
        return absl::DataLossError(absl::StrCat("the message ", sequence, " cannot be parsed"));
      }
      response_.set_next(sequence + 1);
      if (!Matches(message.subject())) continue;
      message.set_sequence(sequence);
      message.set_time_ms(event.time_ms());
      *response_.add_messages() = std::move(message);
    }
    return absl::OkStatus();
  }

 private:
  void SkipTo(uint64_t first) {
    if (first <= next()) return;
    response_.set_skipped(response_.skipped() + UsedBetween(gaps_, next(), first));
    response_.set_next(first);
  }

  bool Matches(const std::string& subject) const {
    return filter_.empty() || (ValidateTopic(subject).ok() && !filter_.Match(subject).empty());
  }

  const uint32_t limit_;
  const bool from_cursor_;
  std::optional<uint64_t> if_cursor_;
  bool cursor_moved_ = false;
  TopicTrie filter_;
  NumberGaps gaps_;
  api::FetchResponse response_;
};

// A TraceScope must not last across a co_await.
Future<pb::FetchRange> LocateInTopic(const BackingActors& topics, const api::FetchRequest& request,
                                     const std::string& traceparent, Instant deadline) {
  pb::LocateFetch locate;
  locate.set_consumer(request.consumer());
  const TraceScope scope(traceparent);
  return topics.Ask(request.topic(), locate, deadline - topics.executor().Now());
}

Future<void> AwaitTopicChange(const BackingActors& topics, const api::FetchRequest& request,
                              const pb::FetchRange& range, Instant until) {
  AwaitNewVersion await{.name = request.topic(), .seen = range.last(), .consumer = request.consumer()};
  if (range.has_cursor()) await.cursor = range.cursor();
  return topics.AwaitChange(std::move(await), until);
}

// Waits without a read, if this node already follows the topic and knows of nothing to fetch. Succeeds with an empty
// response if that has lasted until the end. After any error, the caller must read.
Task<api::FetchResponse> AwaitIdleTopic(const BackingActors& topics, const api::FetchRequest& request, Instant until) {
  const RecallProbe::Result probed = (co_await topics.Recall(request.topic())).value_or(nullptr);
  if (probed == nullptr || !probed->has_first()) co_return absl::AbortedError("");
  const pb::FetchRange range =
      RangeOfFetch(probed->first(), probed->version(), CursorOf(*probed, request.consumer()), probed->gaps());
  FetchProgress progress(request);
  progress.Enter(range);
  if (progress.next() <= range.last() || progress.cursor_moved()) co_return absl::AbortedError("");
  const absl::Status changed = co_await AwaitTopicChange(topics, request, range, until);
  if (!absl::IsDeadlineExceeded(changed)) co_return absl::AbortedError("");
  co_return progress.TakeResponse();
}

Task<api::FetchResponse> FetchFromTopic(BackingActors topics, api::FetchRequest request, std::string traceparent,
                                        Instant deadline) {
  const Instant began = topics.executor().Now();
  const Instant search_until = began + kFetchSearchShare * (deadline - began);
  Instant wait_until = std::min(search_until, began + absl::Milliseconds(std::min(request.wait_ms(), kMaxFetchWaitMs)));
  if (wait_until - began >= kLongFetchWait) {
    const int64_t steps = (wait_until.nanos() + kLongFetchWaitStepNs - 1) / kLongFetchWaitStepNs;
    wait_until = std::min(search_until, Instant::FromNanos(steps * kLongFetchWaitStepNs));
    absl::StatusOr<api::FetchResponse> empty = co_await AwaitIdleTopic(topics, request, wait_until);
    if (empty.ok()) co_return *std::move(empty);
  }
  FetchProgress progress(request);
  while (true) {
    const absl::StatusOr<pb::FetchRange> range = co_await LocateInTopic(topics, request, traceparent, deadline);
    if (!range.ok()) co_return range.status();
    progress.Enter(*range);
    while (progress.next() <= range->last()) {
      const absl::StatusOr<EventPage> page =
          co_await topics.ReadJournal(request.topic(), progress.next_position(), progress.rows_to_read(), deadline);
      if (!page.ok()) co_return page.status();
      if (absl::Status added = progress.AddPage(*page, range->last()); !added.ok()) co_return added;
      if (progress.has_messages() || topics.executor().Now() >= search_until) co_return progress.TakeResponse();
    }
    if (progress.cursor_moved()) co_return progress.TakeResponse();
    const absl::Status changed = co_await AwaitTopicChange(topics, request, *range, wait_until);
    if (absl::IsDeadlineExceeded(changed)) co_return progress.TakeResponse();
    if (!changed.ok()) co_return changed;
  }
}

// The receipts of idempotency keys outlive a deletion, so each incarnation of a topic has keys of its own. The result
// is stored, so this mapping must not change.
std::string KeyInIncarnation(const std::string& key, uint64_t incarnation) {
  const XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
  return absl::StrCat(incarnation, ":", absl::Hex(hash.high64), absl::Hex(hash.low64, absl::kZeroPad16));
}

void AppendToIncarnation(const BackingActors& topics, api::AppendRequest request, uint64_t incarnation,
                         Duration timeout, Done<api::AppendResponse> done) {
  actor::v1::Call call;
  if (request.has_request_id()) *call.mutable_request_id() = request.request_id();
  call.set_idempotency_key(KeyInIncarnation(request.idempotency_key(), incarnation));
  pb::KeyedAppend append;
  append.set_incarnation(incarnation);
  append.mutable_request()->mutable_messages()->Swap(request.mutable_messages());
  auto explain = [done = std::move(done)](absl::StatusOr<api::AppendResponse> response) mutable {
    const CallError error = CallErrorOf(response.status()).value_or(CallError());
    if (error.reason() == CallError::DUPLICATE && error.delivery() == CallError::NOT_DELIVERED) {
      response = Undelivered(CallError::DUPLICATE,
                             "this idempotency key was used for other messages: repeat those, or use a new key");
    }
    done(std::move(response));
  };
  topics.Write(request.topic(), append, timeout, std::move(explain), std::move(call));
}

// False for a type that is known only by its stored actors, as after a restore, because those may be runs.
bool IsPlainActorType(const std::string& type, const durable::HostDirectory& hosts) {
  if (hosts.FindLocal(type) != nullptr) return true;
  const std::optional<pb::TypeDeclaration> declared = hosts.catalog().Get(type);
  return declared.has_value() && declared->workflow_keep_ms() == 0 && !declared->messages().empty();
}

// An unknown type is accepted, so that a program can create its feed before its worker has connected.
absl::Status CheckFeedTarget(const api::CreateFeedRequest& request, const durable::HostDirectory& hosts) {
  const std::string& type = request.actor_type();
  if (const absl::Status valid = ActorRegistry::CheckName(type); !valid.ok()) {
    return MalformedRequest(absl::StrCat("a feed needs an actor type, without an ID: ", valid.message()));
  }
  if (IsReservedActorType(type)) return MalformedRequest(type + kReservedTypeRemedy);
  if (!hosts.IsDurable(type).value_or(true)) {
    return MalformedRequest(absl::StrCat("the actor type ", type, " is not durable, so a feed cannot send to it"));
  }
  if (request.method().empty() && IsPlainActorType(type, hosts)) {
    return MalformedRequest(absl::StrCat("the actor type ", type, " is not a workflow, so its feed needs a method"));
  }
  if (request.method().size() <= kMaxMethodNameBytes) return absl::OkStatus();
  return MalformedRequest(absl::StrCat("a feed's method has a name of at most ", kMaxMethodNameBytes, " bytes"));
}

bool IsDeletedTopic(const std::string& state) {
  api::TopicInfo topic;
  return topic.ParseFromString(state) && !TopicExists(topic);
}

Task<api::ListTopicsResponse> ListTopicsFrom(BackingActors topics, std::string token, Instant deadline) {
  const absl::StatusOr<BackingPage> page =
      co_await topics.List(std::move(token), &IsDeletedTopic, api::TopicInfo::kMaxMessagesFieldNumber, deadline);
  if (!page.ok()) co_return page.status();
  api::ListTopicsResponse response;
  response.set_next_page_token(page->next_token);
  const uint32_t version = topics.router().routes().shared_map()->version;
  for (const auto& [name, state] : page->states) {
    api::TopicInfo topic;
    if (!topic.ParseFromString(state)) co_return absl::DataLossError("cannot parse the topic " + QuotedExcerpt(name));
    *response.add_topics() = PublicTopicInfo(std::move(topic), version);
  }
  co_return response;
}

}  // namespace

void DurableTopics::AddActorType(App& app) {
  AddTopicActor(app);
  AddFeedActor(app);
}

DurableTopics::DurableTopics(const BackingNode& node) : topics_(node, kTopicActorType) {}

void DurableTopics::CreateTopic(const api::CreateTopicRequest& request, Duration timeout,
                                Done<api::CreateTopicResponse> done) const {
  topics_.Ask(request.topic(), request, timeout).Then(std::move(done));
}

void DurableTopics::UpdateTopic(const api::UpdateTopicRequest& request, Duration timeout,
                                Done<api::TopicInfo> done) const {
  topics_.Ask(request.topic(), request, timeout).Then(std::move(done));
}

void DurableTopics::DeleteTopic(const api::DeleteTopicRequest& request, Duration timeout,
                                Done<api::DeleteTopicResponse> done) const {
  topics_.Write(request.topic(), request, timeout, std::move(done));
}

void DurableTopics::DescribeTopic(const api::DescribeTopicRequest& request, Duration timeout,
                                  Done<api::TopicInfo> done) const {
  topics_.Ask(request.topic(), request, timeout).Then(std::move(done));
}

void DurableTopics::ListTopics(const api::ListTopicsRequest& request, Duration timeout,
                               Done<api::ListTopicsResponse> done) const {
  const Instant deadline = topics_.executor().Now() + timeout;
  topics_.Run(ListTopicsFrom(topics_, request.page_token(), deadline), deadline, std::move(done));
}

void DurableTopics::Append(const api::AppendRequest& request, Duration timeout, Done<api::AppendResponse> done) const {
  if (!request.idempotency_key().empty()) return AppendOnce(request, timeout, std::move(done));
  topics_.Write(request.topic(), request, timeout, std::move(done));
}

void DurableTopics::AppendOnce(const api::AppendRequest& request, Duration timeout,
                               Done<api::AppendResponse> done) const {
  if (request.idempotency_key().empty() || request.idempotency_key().size() > kMaxIdempotencyKeyBytes) {
    return done(MalformedRequest(absl::StrCat("an idempotency key has 1 to ", kMaxIdempotencyKeyBytes, " bytes")));
  }
  const Instant deadline = topics_.executor().Now() + timeout;
  topics_.Ask(request.topic(), pb::LocateFetch(), timeout)
      .Then([topics = topics_, append = request, deadline, traceparent = std::string(TraceScope::Current()),
             done = std::move(done)](const absl::StatusOr<pb::FetchRange>& range) mutable {
        if (!range.ok()) return done(range.status());
        const TraceScope scope(traceparent);
        AppendToIncarnation(topics, std::move(append), range->incarnation(), deadline - topics.executor().Now(),
                            std::move(done));
      });
}

void DurableTopics::Fetch(const api::FetchRequest& request, Duration timeout, Done<api::FetchResponse> done) const {
  if (const absl::Status valid = ValidatePattern(request.filter()); !valid.ok() && !request.filter().empty()) {
    return done(
        MalformedRequest(absl::StrCat("invalid filter ", QuotedExcerpt(request.filter()), ": ", valid.message())));
  }
  const Instant deadline = topics_.executor().Now() + timeout;
  topics_.Run(FetchFromTopic(topics_, request, std::string(TraceScope::Current()), deadline), deadline,
              std::move(done));
}

void DurableTopics::CommitCursor(const api::CommitCursorRequest& request, Duration timeout,
                                 Done<api::CommitCursorResponse> done) const {
  topics_.Ask(request.topic(), request, timeout).Then(std::move(done));
}

void DurableTopics::DeleteConsumer(const api::DeleteConsumerRequest& request, Duration timeout,
                                   Done<api::DeleteConsumerResponse> done) const {
  topics_.Ask(request.topic(), request, timeout).Then(std::move(done));
}

void DurableTopics::CreateFeed(const api::CreateFeedRequest& request, Duration timeout,
                               Done<api::CreateFeedResponse> done) const {
  if (const absl::Status valid = CheckFeedTarget(request, topics_.runtime().hosts()); !valid.ok()) return done(valid);
  topics_.Ask(request.topic(), request, timeout).Then(std::move(done));
}

}  // namespace troupe
