// Describes one actor, reads its events, and deletes it.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/inspect/inspection.h"
#include "durable/workflows/json_run.h"

namespace troupe::durable {
namespace {

namespace api = actor::v1;

void DescribeHead(const pb::ActorHead& head, api::DescribeActorResponse& response) {
  response.set_written_ms(head.written().wall_ms());
  if (head.has_state()) *response.mutable_state() = StoredPayloadOf(head.state());
  response.set_is_run(head.has_run() || RunOfState(response.actor(), head.state(), RunDetail::kWhole).ok());
  for (const pb::ActorReminder& reminder : head.reminders()) {
    api::ReminderInfo& info = *response.add_reminders();
    info.set_name(reminder.name());
    info.set_message(reminder.call().message());
    info.set_due_ms(reminder.due_ms());
    info.set_interval_ms(reminder.interval_ms());
    info.set_cron(reminder.cron());
    info.set_zone(reminder.zone());
    if (IsUnschedulable(reminder)) info.set_error(reminder.postponement().error());
  }
  if (head.journal().last() > head.journal().deleted()) {
    api::JournalInfo& journal = *response.mutable_journal();
    journal.set_first(FirstEvent(head.journal()));
    journal.set_last(head.journal().last());
    journal.set_snapshot(head.journal().snapshot());
    *journal.mutable_gaps() = head.journal().gaps();
  }
  response.set_dead_letters(head.dead_letters());
  response.set_suspended(head.suspension().error());
  if (CountsOutcomes(head)) response.set_open_requests(head.outcomes().awaited());
}

Task<api::QueueInfo> DescribeQueue(Inspection inspection, pb::ActorQueue queue, std::string prefix) {
  api::QueueInfo info;
  info.set_size(queue.size());
  info.set_failures(queue.failures());
  info.set_last_error(queue.error());
  info.set_blocked(queue.blocked());
  if (queue.size() == 0) co_return info;
  ResultMemory memory{.auxiliary = true};
  const absl::StatusOr<std::vector<pb::QueuedMessage>> first =
      co_await ReadQueue(inspection.router, prefix, /*from=*/0, /*limit=*/1, inspection.deadline, &memory);
  if (!first.ok()) co_return first.status();
  if (first->empty()) co_return info;
  const pb::QueuedMessage& message = first->front();
  info.set_oldest_age_ms(std::max<int64_t>(0, inspection.WallMillis() - message.sent_ms()));
  info.set_first_number(message.sequence());
  info.set_first_message(message.call().message());
  co_return info;
}

Task<> DescribeHost(Inspection inspection, api::DescribeActorResponse& response) {
  HostDirectory& hosts = inspection.runtime.hosts();
  response.set_host(hosts.HostOf(response.actor(), response.owner()));
  if (response.host().empty()) co_return;
  std::vector<api::StoredPayload*> payloads;
  if (response.has_state() && response.state().json().empty()) payloads.push_back(response.mutable_state());
  // The instance may be on any node that has had a free place.
  std::vector<std::string> nodes = hosts.NodesOf(TypeOfActor(response.actor()));
  std::erase(nodes, response.host());
  nodes.insert(nodes.begin(), response.host());
  std::vector<Future<pb::HostReport>> pending;
  pending.reserve(nodes.size());
  for (const std::string& node : nodes) {
    pending.push_back(hosts.QueryNode(node, QueryForJson(response.actor(), payloads), inspection.HostTimeout()));
  }
  absl::StatusOr<pb::HostReport> report = co_await std::move(pending.front());
  for (size_t i = 1; i < nodes.size() && !(report.ok() && report->active()); ++i) {
    absl::StatusOr<pb::HostReport> other = co_await std::move(pending[i]);
    if (!other.ok() || !other->active()) continue;
    report = std::move(other);
    response.set_host(nodes[i]);
  }
  if (!report.ok()) {
    response.set_host_error(CauseOf(report.status()));
    co_return;
  }
  response.set_active(report->active());
  SetJson(*report, payloads);
}

}  // namespace

Task<api::DescribeActorResponse> Inspect(Inspection inspection, api::DescribeActorRequest request) {
  const std::string& name = request.actor();
  if (absl::Status valid = inspection.CheckActor(name); !valid.ok()) co_return valid;
  // Also for a type that is not durable, since the read tells this node who leads the shard.
  const absl::StatusOr<StoredHead> stored = co_await ReadHeadOfKnownType(inspection, name);
  if (!stored.ok()) co_return stored.status();

  api::DescribeActorResponse response;
  response.set_actor(name);
  response.set_durable(inspection.runtime.hosts().IsDurable(TypeOfActor(name)).value_or(true));
  response.set_shard(inspection.runtime.router().ShardOf(name));
  response.set_owner(inspection.runtime.router().OwnerOf(name));
  if (response.durable()) {
    response.set_version(stored->version);
    DescribeHead(stored->head, response);
    const ActorKeys keys(name);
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
  absl::StatusOr<EventPage> page =
      co_await ReadEvents(inspection.router, request.actor(), request.from(), EntriesOf(request.page_size()),
                          inspection.deadline, inspection.memory.get());
  if (!page.ok()) co_return page.status();
  if (page->last == 0) {
    const absl::Status known = co_await CheckTypeKnown(inspection, request.actor());
    if (!known.ok()) co_return known;
  }
  TrimToPageBytes(page->events);

  api::ReadEventsResponse response;
  response.set_first(page->first);
  response.set_last(page->last);
  *response.mutable_gaps() = page->gaps;
  std::vector<api::StoredPayload*> payloads;
  for (const api::Event& event : page->events) {
    api::ReadEventsResponse::Entry& entry = *response.add_events();
    entry.set_sequence(event.sequence());
    entry.set_time_ms(event.time_ms());
    *entry.mutable_event() = StoredPayloadOf(event);
    payloads.push_back(entry.mutable_event());
    response.set_next(event.sequence() < page->last ? event.sequence() + 1 : 0);
  }
  co_await AddJson(inspection, request.actor(), payloads);
  co_return response;
}

Task<api::DeleteActorResponse> Inspect(Inspection inspection, api::DeleteActorRequest request) {
  const std::string& name = request.actor();
  if (absl::Status valid = inspection.CheckActor(name); !valid.ok()) co_return valid;
  const absl::StatusOr<StoredHead> stored = co_await ReadHeadOfKnownType(inspection, name);
  if (!stored.ok()) co_return stored.status();
  if (stored->version == 0 && !inspection.runtime.hosts().IsDurable(TypeOfActor(name)).value_or(true)) {
    co_return absl::FailedPreconditionError(
        absl::StrCat(QuotedExcerpt(name), " is not durable, so it has nothing to delete"));
  }
  pb::OwnerCall call;
  call.set_kind(pb::OwnerCall::DELETE);
  call.mutable_call()->set_actor(name);
  if (request.has_request_id()) {
    api::CallId& id = *call.mutable_call()->mutable_request_id() = request.request_id();
    id.DiscardUnknownFields();
  }
  const CallResult result = co_await CallOwner(inspection, std::move(call));
  if (!result.ok()) {
    // The client needs the details to take a new ID.
    if (ErrorOfCall(result.status()).reason() == CallError::REQUEST_ID_IN_USE) co_return result.status();
    const bool maybe = ErrorOfCall(result.status()).delivery() != CallError::NOT_DELIVERED;
    co_return absl::Status(result.status().code(),
                           absl::StrCat(CauseOf(result.status()), maybe ? "; the actor may have been deleted" : ""));
  }
  api::DeleteActorResponse response;
  response.set_deleted(result->json() == "true");
  co_return response;
}

}  // namespace troupe::durable
