#include "durable/actors/inspect/actor_inspector.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/actor_registry.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/inspect/type_reporter.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/virtual_runtime.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/service/router.h"

namespace troupe {
namespace {

namespace api = actor::v1;
namespace pb = durable::pb;
using Messages = std::vector<pb::QueuedMessage>;

constexpr size_t kDefaultEntries = 100;
constexpr size_t kMaxEntries = 1000;
// These keep a response below the 4 MiB that gRPC clients accept. A page's first entry may be larger than its limit.
constexpr size_t kMaxPageBytes = 256 << 10;
constexpr size_t kMaxJsonBytes = 2 << 20;
// A node that hangs, or a host whose handler does, delays a response only this long.
constexpr Duration kMaxHostWait = absl::Seconds(2);
// A request's steps end before its caller's deadline, so that the caller learns which one failed.
constexpr double kStepsShare = 0.9;

// What the coroutines of one request share. Each has its own copy.
struct Inspection {
  Cluster& cluster;
  Router& router;
  VirtualRuntime& runtime;
  Instant deadline;

  Duration TimeLeft() const { return deadline - cluster.system().executor().Now(); }
  Duration HostTimeout() const { return std::min(TimeLeft() / 2, kMaxHostWait); }
  absl::Status CheckVersion() const { return router.CheckClusterVersion(kActorsVersion, "virtual actors"); }
  absl::Status CheckActor(const std::string& name) const {
    if (!IsVirtualName(name)) {
      return absl::InvalidArgumentError(
          absl::StrCat(QuotedExcerpt(name), " is not the name of a virtual actor; use TYPE:ID, such as counter:a"));
    }
    if (IsReservedActorType(TypeOfActor(name))) {
      return absl::InvalidArgumentError(
          absl::StrCat(QuotedExcerpt(name), " is a durable topic or a state pool; use the service for those"));
    }
    const absl::Status valid = CheckVirtualName(name);
    return valid.ok() ? CheckVersion() : absl::InvalidArgumentError(durable::CauseOf(valid));
  }
};

size_t EntriesOf(uint32_t page_size) {
  return page_size == 0 ? kDefaultEntries : std::min<size_t>(page_size, kMaxEntries);
}

template <typename Row>
void TrimToPageBytes(std::vector<Row>& rows) {
  size_t kept = 0;
  for (size_t bytes = 0; kept < rows.size(); ++kept) {
    bytes += rows[kept].ByteSizeLong();
    if (kept > 0 && bytes > kMaxPageBytes) break;
  }
  rows.resize(kept);
}

// For a StoredState or an Event.
template <typename Stored>
api::StoredPayload PayloadOf(const Stored& stored) {
  api::StoredPayload payload;
  payload.set_type(stored.type());
  payload.set_schema_version(stored.version());
  payload.set_size_bytes(static_cast<uint32_t>(stored.protobuf().size()));
  payload.set_protobuf(stored.protobuf());
  return payload;
}

api::StoredPayload PayloadOf(const api::Call& call) {
  api::StoredPayload payload;
  payload.set_type(call.message());
  payload.set_size_bytes(static_cast<uint32_t>(call.protobuf().size() + call.json().size()));
  payload.set_protobuf(call.protobuf());
  payload.set_json(call.json());
  return payload;
}

pb::HostQuery QueryFor(const std::string& name, const std::vector<api::StoredPayload*>& payloads) {
  pb::HostQuery query;
  query.set_actor(name);
  for (const api::StoredPayload* payload : payloads) {
    pb::HostQuery::Payload& render = *query.add_render();
    render.set_type(payload->type());
    render.set_protobuf(payload->protobuf());
  }
  return query;
}

void SetJson(const pb::HostReport& report, const std::vector<api::StoredPayload*>& payloads) {
  size_t room = kMaxJsonBytes;
  for (int i = 0; i < report.json_size() && static_cast<size_t>(i) < payloads.size(); ++i) {
    if (report.json(i).size() > room) continue;
    room -= report.json(i).size();
    payloads[i]->set_json(report.json(i));
  }
}

// Leaves the payloads as they are if no host answers.
Task<> AddJson(Inspection inspection, std::string name, std::vector<api::StoredPayload*> payloads) {
  if (payloads.empty()) co_return;
  Future<pb::HostReport> pending = inspection.runtime.hosts().Query(QueryFor(name, payloads), inspection.HostTimeout());
  const absl::StatusOr<pb::HostReport> report = co_await std::move(pending);
  if (report.ok()) SetJson(*report, payloads);
}

// Tells a misspelled type from an actor that has stored nothing. Stored rows stay visible after their type is gone.
absl::Status CheckTypeKnown(const Inspection& inspection, const std::string& name) {
  const absl::Status known = inspection.runtime.hosts().IsDurable(TypeOfActor(name)).status();
  return known.ok() ? known : absl::Status(known.code(), durable::CauseOf(known));
}

Task<api::ListTypesResponse> Inspect(Inspection inspection, api::ListTypesRequest) {
  return durable::TypeReporter::AskAll(inspection.cluster, inspection.HostTimeout());
}

// A token ends with the last name that was read. That of a topic or pool is replaced by one after all of its type.
std::string SkipReservedType(const std::string& token) {
  const size_t name = token.find('/') + 1;
  const size_t colon = token.find(':');
  if (colon == std::string::npos || !IsReservedActorType(token.substr(name, colon - name))) return token;
  return token.substr(0, colon) + ';';
}

Task<api::ListVirtualActorsResponse> Inspect(Inspection inspection, api::ListVirtualActorsRequest request) {
  if (!request.type().empty() && !ActorRegistry::CheckName(request.type()).ok()) {
    co_return absl::InvalidArgumentError(
        absl::StrCat(QuotedExcerpt(request.type()), " is not a type; give the part of a name before its colon"));
  }
  std::string token;
  if (!absl::WebSafeBase64Unescape(request.page_token(), &token)) {
    co_return absl::InvalidArgumentError("page_token is not the next_page_token of an earlier response");
  }
  if (absl::Status ready = inspection.CheckVersion(); !ready.ok()) co_return ready;
  absl::StatusOr<ActorNamePage> page = co_await durable::ListActors(
      inspection.router, request.type(), token, EntriesOf(request.page_size()), inspection.deadline);
  if (!page.ok()) co_return page.status();
  api::ListVirtualActorsResponse response;
  for (std::string& name : page->actors) {
    if (!IsReservedActorType(TypeOfActor(name))) response.add_actors(std::move(name));
  }
  response.set_next_page_token(absl::WebSafeBase64Escape(SkipReservedType(page->next_token)));
  co_return response;
}

void DescribeHead(const pb::ActorHead& head, api::DescribeActorResponse& response) {
  response.set_written_ms(head.written().wall_ms());
  if (head.has_state()) *response.mutable_state() = PayloadOf(head.state());
  for (const pb::ActorReminder& reminder : head.reminders()) {
    api::ReminderInfo& info = *response.add_reminders();
    info.set_name(reminder.name());
    info.set_message(reminder.call().message());
    info.set_due_ms(reminder.due_ms());
    info.set_interval_ms(reminder.interval_ms());
    info.set_cron(reminder.cron());
    info.set_zone(reminder.zone());
  }
  if (head.journal().last() > 0) {
    api::JournalInfo& journal = *response.mutable_journal();
    journal.set_first(head.journal().truncated() + 1);
    journal.set_last(head.journal().last());
    journal.set_snapshot(head.journal().snapshot());
  }
  response.set_dead_letters(head.dead_letters());
}

Task<api::QueueInfo> DescribeQueue(Inspection inspection, pb::ActorQueue queue, std::string prefix) {
  api::QueueInfo info;
  info.set_size(queue.size());
  info.set_failures(queue.failures());
  info.set_last_error(queue.error());
  if (queue.size() == 0) co_return info;
  const absl::StatusOr<Messages> first =
      co_await durable::ReadQueue(inspection.router, prefix, /*from=*/0, /*limit=*/1, inspection.deadline);
  if (!first.ok()) co_return first.status();
  const int64_t now_ms = absl::ToUnixMillis(inspection.cluster.system().executor().WallTime());
  if (!first->empty()) info.set_oldest_age_ms(std::max<int64_t>(0, now_ms - first->front().sent_ms()));
  co_return info;
}

Task<> DescribeHost(Inspection inspection, api::DescribeActorResponse& response) {
  durable::HostDirectory& hosts = inspection.runtime.hosts();
  response.set_host(hosts.HostOf(response.actor(), response.owner()));
  if (response.host().empty()) co_return;
  std::vector<api::StoredPayload*> payloads;
  if (response.has_state()) payloads.push_back(response.mutable_state());
  Future<pb::HostReport> pending =
      hosts.QueryNode(response.host(), QueryFor(response.actor(), payloads), inspection.HostTimeout());
  const absl::StatusOr<pb::HostReport> report = co_await std::move(pending);
  if (!report.ok()) {
    response.set_host_error(durable::CauseOf(report.status()));
    co_return;
  }
  response.set_active(report->active());
  SetJson(*report, payloads);
}

Task<api::DescribeActorResponse> Inspect(Inspection inspection, api::DescribeActorRequest request) {
  const std::string& name = request.actor();
  if (absl::Status valid = inspection.CheckActor(name); !valid.ok()) co_return valid;
  // Also for a type that is not durable, since the read tells this node who leads the shard.
  const absl::StatusOr<durable::StoredHead> stored =
      co_await durable::ReadHead(inspection.router, name, inspection.deadline);
  if (!stored.ok()) co_return stored.status();
  if (absl::Status known = CheckTypeKnown(inspection, name); !known.ok() && stored->version == 0) co_return known;

  api::DescribeActorResponse response;
  response.set_actor(name);
  response.set_durable(inspection.runtime.hosts().IsDurable(TypeOfActor(name)).value_or(true));
  response.set_shard(inspection.runtime.router().ShardOf(name));
  response.set_owner(inspection.runtime.router().OwnerOf(name));
  if (response.durable()) {
    response.set_version(stored->version);
    DescribeHead(stored->head, response);
    const durable::ActorKeys keys(name);
    absl::StatusOr<api::QueueInfo> inbox = co_await DescribeQueue(inspection, stored->head.inbox(), keys.InboxPrefix());
    if (!inbox.ok()) co_return inbox.status();
    absl::StatusOr<api::QueueInfo> outbox =
        co_await DescribeQueue(inspection, stored->head.outbox(), keys.OutboxPrefix());
    if (!outbox.ok()) co_return outbox.status();
    *response.mutable_inbox() = *std::move(inbox);
    *response.mutable_outbox() = *std::move(outbox);
  }
  co_await DescribeHost(inspection, response);
  co_return response;
}

Task<api::ReadEventsResponse> Inspect(Inspection inspection, api::ReadEventsRequest request) {
  if (absl::Status valid = inspection.CheckActor(request.actor()); !valid.ok()) co_return valid;
  absl::StatusOr<EventPage> page = co_await durable::ReadEvents(inspection.router, request.actor(), request.from(),
                                                                EntriesOf(request.page_size()), inspection.deadline);
  if (!page.ok()) co_return page.status();
  if (absl::Status known = CheckTypeKnown(inspection, request.actor()); !known.ok() && page->last == 0) co_return known;
  TrimToPageBytes(page->events);

  api::ReadEventsResponse response;
  response.set_first(page->first);
  response.set_last(page->last);
  std::vector<api::StoredPayload*> payloads;
  for (const api::Event& event : page->events) {
    api::ReadEventsResponse::Entry& entry = *response.add_events();
    entry.set_sequence(event.sequence());
    entry.set_time_ms(event.time_ms());
    *entry.mutable_event() = PayloadOf(event);
    payloads.push_back(entry.mutable_event());
    response.set_next(event.sequence() < page->last ? event.sequence() + 1 : 0);
  }
  co_await AddJson(inspection, request.actor(), payloads);
  co_return response;
}

Task<Messages> ReadDeadLetters(const Inspection& inspection, const std::string& name, uint64_t from, size_t limit) {
  return durable::ReadQueue(inspection.router, durable::ActorKeys(name).DeadLetterPrefix(), from, limit,
                            inspection.deadline);
}

Task<api::ListDeadLettersResponse> Inspect(Inspection inspection, api::ListDeadLettersRequest request) {
  const std::string& name = request.actor();
  if (absl::Status valid = inspection.CheckActor(name); !valid.ok()) co_return valid;
  absl::StatusOr<Messages> letters =
      co_await ReadDeadLetters(inspection, name, request.from(), EntriesOf(request.page_size()));
  if (!letters.ok()) co_return letters.status();
  api::ListDeadLettersResponse response;
  if (letters->empty()) {
    if (absl::Status known = CheckTypeKnown(inspection, name); !known.ok()) co_return known;
    co_return response;
  }
  TrimToPageBytes(*letters);
  // A short page may have been cut by its size, so only another read tells whether it is the last.
  const absl::StatusOr<Messages> following =
      co_await ReadDeadLetters(inspection, name, letters->back().sequence() + 1, /*limit=*/1);
  if (!following.ok()) co_return following.status();
  if (!following->empty()) response.set_next(following->front().sequence());

  std::vector<api::StoredPayload*> payloads;
  for (const pb::QueuedMessage& letter : *letters) {
    api::DeadLetterInfo& info = *response.add_dead_letters();
    info.set_number(letter.sequence());
    *info.mutable_message() = PayloadOf(letter.call());
    info.set_sender(letter.sender());
    info.set_reminder(letter.reminder());
    info.set_sent_ms(letter.sent_ms());
    info.set_error(letter.error());
    info.set_failed_ms(letter.failed_ms());
    if (info.message().json().empty()) payloads.push_back(info.mutable_message());
  }
  co_await AddJson(inspection, name, payloads);
  co_return response;
}

Future<api::Reply> MoveDeadLetter(const Inspection& inspection, const api::ReplayDeadLettersRequest& request,
                                  uint64_t number) {
  pb::OwnerCall call;
  call.set_kind(request.discard() ? pb::OwnerCall::DISCARD : pb::OwnerCall::REPLAY);
  call.mutable_call()->set_actor(request.actor());
  call.set_number(number);
  auto [future, resolve] = MakeFuture<api::Reply>();
  inspection.runtime.router().Route(std::move(call), inspection.TimeLeft(), std::move(resolve));
  return std::move(future);
}

absl::Status ReplayFailure(const absl::Status& error, uint32_t done) {
  const std::string progress = done == 0 ? "" : absl::StrCat("; ", done, " were done before, and a retry continues");
  return {error.code(), absl::StrCat(durable::CauseOf(error), progress)};
}

Task<api::ReplayDeadLettersResponse> Inspect(Inspection inspection, api::ReplayDeadLettersRequest request) {
  const std::string& name = request.actor();
  if (absl::Status valid = inspection.CheckActor(name); !valid.ok()) co_return valid;
  if (request.all() == (request.number() != 0)) {
    co_return absl::InvalidArgumentError("give either the `number` of a dead letter, or `all`");
  }
  if (absl::Status known = CheckTypeKnown(inspection, name); !known.ok()) co_return known;
  // A replayed message may fail again, so `all` means no more than there are now.
  uint32_t wanted = 1;
  if (request.all()) {
    const absl::StatusOr<durable::StoredHead> stored =
        co_await durable::ReadHead(inspection.router, name, inspection.deadline);
    if (!stored.ok()) co_return stored.status();
    wanted = stored->head.dead_letters();
  }
  uint32_t done = 0;
  for (uint64_t from = request.number(); done < wanted;) {
    const absl::StatusOr<Messages> letters = co_await ReadDeadLetters(inspection, name, from, wanted - done);
    if (!letters.ok()) co_return ReplayFailure(letters.status(), done);
    if (!request.all() && (letters->empty() || letters->front().sequence() != from)) {
      co_return absl::NotFoundError(absl::StrCat(QuotedExcerpt(name), " has no dead letter ", from,
                                                 "; it may have been replayed or discarded already"));
    }
    if (letters->empty()) break;
    for (const pb::QueuedMessage& letter : *letters) {
      const absl::StatusOr<api::Reply> moved = co_await MoveDeadLetter(inspection, request, letter.sequence());
      // It was there a moment ago, so NOT_FOUND is the answer to a retry, or another request was faster.
      if (!moved.ok() && !absl::IsNotFound(moved.status())) co_return ReplayFailure(moved.status(), done);
      ++done;
    }
    from = letters->back().sequence() + 1;
  }
  api::ReplayDeadLettersResponse response;
  response.set_count(done);
  co_return response;
}

}  // namespace

template <typename Request, typename Response>
void ActorInspector::Run(const Request& request, Duration timeout, Done<Response> done) {
  const Instant now = cluster_.system().executor().Now();
  const Inspection inspection{cluster_, router_, runtime_, now + kStepsShare * timeout};
  runtime_.runner().Answer(Inspect(inspection, request), now + timeout, std::move(done));
}

void ActorInspector::ListTypes(const api::ListTypesRequest& request, Duration timeout,
                               Done<api::ListTypesResponse> done) {
  Run(request, timeout, std::move(done));
}

void ActorInspector::ListVirtualActors(const api::ListVirtualActorsRequest& request, Duration timeout,
                                       Done<api::ListVirtualActorsResponse> done) {
  Run(request, timeout, std::move(done));
}

void ActorInspector::DescribeActor(const api::DescribeActorRequest& request, Duration timeout,
                                   Done<api::DescribeActorResponse> done) {
  Run(request, timeout, std::move(done));
}

void ActorInspector::ReadEvents(const api::ReadEventsRequest& request, Duration timeout,
                                Done<api::ReadEventsResponse> done) {
  Run(request, timeout, std::move(done));
}

void ActorInspector::ListDeadLetters(const api::ListDeadLettersRequest& request, Duration timeout,
                                     Done<api::ListDeadLettersResponse> done) {
  Run(request, timeout, std::move(done));
}

void ActorInspector::ReplayDeadLetters(const api::ReplayDeadLettersRequest& request, Duration timeout,
                                       Done<api::ReplayDeadLettersResponse> done) {
  Run(request, timeout, std::move(done));
}

}  // namespace troupe
