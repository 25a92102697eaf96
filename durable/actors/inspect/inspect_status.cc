// Reports an actor's status, and waits until it is idle or has committed.
//
// The owner says what is in progress, and a linearizable read then gives the rest. In this order, work that the owner
// no longer has is in the rows. The state is read by the node that serves the client, within its memory for reads, and
// is not kept during a wait.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/hosts/type_host.h"
#include "durable/actors/inspect/inspection.h"
#include "kvstore/leases/budgeted_reads.h"

namespace troupe::durable {
namespace {

namespace api = actor::v1;

constexpr uint32_t kDeadLettersInStatus = 10;
constexpr int kMaxStatusReads = 3;
// For what only a host's node knows. The status does without it afterwards.
constexpr Duration kStatusHostWait = absl::Milliseconds(500);
// A larger payload would hold up the task runner, which also loads actors.
constexpr size_t kMaxRenderedInPlace = 64 << 10;

Future<api::Reply> AskOwnerAbout(const Inspection& inspection, const std::string& name, pb::OwnerCall::Kind kind,
                                 Instant deadline, uint64_t version = 0) {
  pb::OwnerCall call;
  call.set_kind(kind);
  call.mutable_call()->set_actor(name);
  call.set_number(version);
  return inspection.runtime.router().Route(std::move(call), deadline - inspection.Now());
}

// Nothing was changed, so no outcome is unknown.
absl::Status StatusFailure(const absl::Status& error) {
  return {absl::IsUnknown(error) ? absl::StatusCode::kUnavailable : error.code(), CauseOf(error)};
}

StatusReading StatusOfHead(const std::string& name, StoredHead&& stored, const pb::ActorActivity& activity,
                           bool keeps_head) {
  const pb::ActorHead& head = stored.head;
  StatusReading reading{.has_stored_work = HasStoredWork(head, activity.wall_ms())};
  api::ActorStatus& status = reading.status;
  status.set_actor(name);
  status.set_exists(HoldsData(head));
  status.set_version(stored.version);
  status.set_idle(!reading.has_stored_work && !activity.has_calls());
  if (head.has_state() && !keeps_head) *status.mutable_state() = StoredPayloadOf(head.state());
  status.set_queued(head.inbox().size() + CountOverdueReminders(head, activity.wall_ms()));
  if (status.queued() > 0) status.set_attempt(head.inbox().failures() + 1);
  status.set_dead_letter_count(head.deleting() ? 0 : head.dead_letters());
  for (const std::string* error : {&head.inbox().error(), &head.suspension().error(), &head.outbox().error()}) {
    if (status.last_error().empty()) status.set_last_error(*error);
  }
  reading.obstacle = head.has_suspension() ? head.suspension().error() : status.last_error();
  if (keeps_head) reading.head = std::move(stored.head);
  return reading;
}

Task<std::string> ReadNewestLetterError(Inspection inspection, std::string name) {
  ScanShard scan = ScanOfActorRows(ActorKeys(name).DeadLetterPrefix(), std::nullopt, /*limit=*/1);
  scan.request.range.reverse = true;
  ResultMemory memory{.auxiliary = true};
  const absl::StatusOr<ScanResult> page =
      co_await ScanWithinBudget(inspection.router, scan, inspection.deadline, memory);
  if (!page.ok()) co_return page.status();
  pb::QueuedMessage letter;
  for (const KeyRecord& row : page->entries) {
    if (!letter.ParseFromString(row.record.value)) co_return UnparsableRow(row.key);
  }
  co_return letter.error();
}

Task<absl::Status> AddOldestLetters(Inspection inspection, api::ActorStatus& status) {
  const std::string prefix = ActorKeys(status.actor()).DeadLetterPrefix();
  const size_t limit = std::min(status.dead_letter_count(), kDeadLettersInStatus);
  ResultMemory memory{.auxiliary = true};
  absl::StatusOr<std::vector<pb::QueuedMessage>> letters =
      co_await ReadQueue(inspection.router, prefix, /*from=*/0, limit, inspection.deadline, &memory);
  if (!letters.ok()) co_return letters.status();
  if (status.last_error().empty() && letters->size() == status.dead_letter_count())
    status.set_last_error(letters->back().error());
  TrimToPageBytes(*letters);
  for (const pb::QueuedMessage& letter : *letters)
    *status.add_dead_letters() = DescribeDeadLetter(status.actor(), letter);
  co_return absl::OkStatus();
}

// Keeps the charge until the result is destroyed, but not for long, or one stalled shard would hold up all others.
Reply<void> HoldBriefly(const Inspection& inspection, ReadReservation charge) {
  constexpr Duration kLongestHold = absl::Milliseconds(250);
  auto [ended, end] = MakeFuture<void>(inspection.router.executor(), inspection.Now() + kLongestHold);
  std::move(ended).Then([charge = std::move(charge)](const absl::Status&) mutable { charge = nullptr; });
  return std::move(end);
}

Task<StatusReading> ReadStoredStatus(Inspection inspection, std::string name, pb::ActorActivity activity,
                                     bool keeps_head = false) {
  absl::StatusOr<ReadReservation> charge = co_await inspection.runtime.status_budget().reads.Reserve(
      StatusBudget::kBytesOfRead, inspection.router.executor(), inspection.deadline);
  if (!charge.ok()) co_return charge.status();
  const Reply<void> held = HoldBriefly(inspection, *std::move(charge));
  for (int reads = 1;; ++reads) {
    absl::StatusOr<StoredHead> stored = co_await ReadHeadOfKnownType(inspection, name);
    if (!stored.ok()) co_return stored.status();
    StatusReading reading = StatusOfHead(name, *std::move(stored), activity, keeps_head);
    if (reading.status.dead_letter_count() == 0) co_return reading;
    const absl::Status added = co_await AddOldestLetters(inspection, reading.status);
    if (!added.ok()) co_return added;
    // A replay or a deletion has come between the two reads.
    if (reading.status.dead_letters().empty() && reads < kMaxStatusReads) continue;
    if (!reading.status.last_error().empty()) co_return reading;
    const absl::StatusOr<std::string> error = co_await ReadNewestLetterError(inspection, name);
    if (!error.ok()) co_return error.status();
    reading.status.set_last_error(*error);
    co_return reading;
  }
}

// An owner learns only after a while that a batch has begun. The host's node answers even if the handler blocks.
Future<pb::HostReport> AskWhetherRunning(const Inspection& inspection, const std::string& name,
                                         const pb::ActorActivity& activity) {
  if (activity.sent_to().empty()) {
    pb::HostReport known;
    known.set_running(activity.running());
    return ResolvedFuture<pb::HostReport>(std::move(known));
  }
  pb::HostQuery query;
  query.set_actor(name);
  query.set_progress(true);
  return inspection.runtime.hosts().QueryNode(activity.sent_to(), std::move(query),
                                              std::min(inspection.HostTimeout(), kStatusHostWait));
}

Task<StatusReading> ReadActorStatus(Inspection inspection, std::string name) {
  const CallResult reply = co_await AskOwnerAbout(inspection, name, pb::OwnerCall::ACTIVITY, inspection.deadline);
  if (!reply.ok()) co_return StatusFailure(reply.status());
  pb::ActorActivity activity;
  if (!activity.ParseFromString(reply->protobuf())) co_return absl::InternalError("the owner's reply is malformed");
  Future<pb::HostReport> progress = AskWhetherRunning(inspection, name, activity);
  absl::StatusOr<StatusReading> reading = co_await ReadStoredStatus(inspection, name, activity);
  if (!reading.ok()) co_return reading.status();
  api::ActorStatus& status = reading->status;
  if (status.queued() > 0 || activity.has_calls()) {
    const absl::StatusOr<pb::HostReport> report = co_await std::move(progress);
    status.set_running(report.ok() && report->running());
    if (status.running()) status.set_exists(true);
  }
  co_return *std::move(reading);
}

// A run's owner has no work in progress that a reader needs, so this saves the round trip to it.
Task<StatusReading> ReadRunStatus(Inspection inspection, std::string name) {
  pb::ActorActivity activity;
  activity.set_wall_ms(inspection.WallMillis());
  return ReadStoredStatus(std::move(inspection), std::move(name), std::move(activity), /*keeps_head=*/true);
}

// Only the actors of C++ types store protobuf. Their hosts may be blocked, so this node converts what it can.
Task<> AddJsonToStatus(Inspection inspection, api::ActorStatus& status) {
  std::vector<api::StoredPayload*> payloads;
  if (status.has_state()) payloads.push_back(status.mutable_state());
  for (api::DeadLetterInfo& letter : *status.mutable_dead_letters()) payloads.push_back(letter.mutable_message());
  std::erase_if(payloads, [](const api::StoredPayload* payload) { return !payload->json().empty(); });
  HostDirectory& hosts = inspection.runtime.hosts();
  if (payloads.empty() || hosts.catalog().RunsInWorkers(TypeOfActor(status.actor()))) co_return;
  const pb::HostQuery query = QueryForJson(status.actor(), payloads);
  const VirtualType* const type = hosts.FindLocal(TypeOfActor(status.actor()));
  if (type != nullptr && query.ByteSizeLong() <= kMaxRenderedInPlace) {
    for (int i = 0; i < query.render_size(); ++i) payloads[i]->set_json(RenderPayload(*type, query.render(i)));
    co_return;
  }
  Future<pb::HostReport> pending = hosts.Query(query, std::min(inspection.HostTimeout(), kStatusHostWait));
  const absl::StatusOr<pb::HostReport> report = co_await std::move(pending);
  if (report.ok()) SetJson(*report, payloads);
}

}  // namespace

Task<StatusReading> AwaitStatus(Inspection inspection, std::string name, const StatusWait& wait) {
  if (absl::Status valid = inspection.CheckActor(name); !valid.ok()) co_return valid;
  if (!inspection.runtime.hosts().IsDurable(TypeOfActor(name)).value_or(true)) {
    co_return absl::FailedPreconditionError(QuotedExcerpt(name) +
                                            " is not durable, so it has no status; ask it instead");
  }
  const Instant wait_end = inspection.Now() + wait.time;
  const auto read = wait.until == pb::OwnerCall::AWAIT_END ? &ReadRunStatus : &ReadActorStatus;
  while (true) {
    pb::OwnerCall::Kind kind = wait.until;
    uint64_t seen_version = 0;
    {
      absl::StatusOr<StatusReading> reading = co_await read(inspection, name);
      if (!reading.ok()) co_return reading.status();
      if (inspection.Now() >= wait_end || wait.is_over(*reading)) co_return *std::move(reading);
      if (kind != pb::OwnerCall::AWAIT_IDLE || reading->has_stored_work) seen_version = reading->status.version();
      // Only the state shows the end of a run that a worker of release 0.7 keeps.
      if (kind == pb::OwnerCall::AWAIT_END && !reading->head.has_run()) kind = pb::OwnerCall::AWAIT_COMMIT;
    }
    inspection.memory->reservation = nullptr;
    const CallResult woken = co_await AskOwnerAbout(inspection, name, kind, wait_end, seen_version);
    // The wait ends by timing out. If the owner cannot be reached, the next reading says so.
    if (absl::IsResourceExhausted(woken.status())) co_return StatusFailure(woken.status());
  }
}

Task<api::ActorStatus> Inspect(Inspection inspection, api::GetActorStatusRequest request) {
  const auto is_over = [&request](const StatusReading& reading) {
    const api::ActorStatus& status = reading.status;
    return request.has_after_version() ? status.version() != request.after_version() : status.idle();
  };
  const StatusWait wait{.time = absl::Milliseconds(request.wait_ms()),
                        .until = request.has_after_version() ? pb::OwnerCall::AWAIT_COMMIT : pb::OwnerCall::AWAIT_IDLE,
                        .is_over = is_over};
  absl::StatusOr<StatusReading> reading = co_await AwaitStatus(inspection, request.actor(), wait);
  if (!reading.ok()) co_return reading.status();
  co_await AddJsonToStatus(inspection, reading->status);
  co_return std::move(reading->status);
}

}  // namespace troupe::durable
