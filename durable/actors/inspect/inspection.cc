#include "durable/actors/inspect/inspection.h"

#include <algorithm>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/actor_registry.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/json_messages.h"
#include "durable/actors/owner/call_checks.h"
#include "durable/actors/reserved_types.h"
#include "kvstore/keyspace/limits.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxInspectedJsonBytes = 2 << 20;
// A node that hangs, or a host whose handler does, delays a response only this long.
constexpr Duration kMaxHostWait = absl::Seconds(2);

absl::Status ReservedTypeError(const std::string& name) {
  return absl::InvalidArgumentError(QuotedExcerpt(name) + kReservedTypeRemedy);
}

}  // namespace

int64_t Inspection::WallMillis() const { return absl::ToUnixMillis(router.executor().WallTime()); }

Duration Inspection::HostTimeout() const { return std::min(TimeLeft() / 2, kMaxHostWait); }

absl::Status Inspection::CheckActor(const std::string& name) const {
  if (!IsVirtualName(name)) {
    return absl::InvalidArgumentError(
        absl::StrCat(QuotedExcerpt(name), " is not the name of a virtual actor; use TYPE:ID, such as counter:a"));
  }
  if (IsReservedActorType(TypeOfActor(name))) return ReservedTypeError(name);
  const absl::Status valid = CheckVirtualName(name);
  return valid.ok() ? CheckShardsKnown(router) : absl::InvalidArgumentError(CauseOf(valid));
}

absl::Status Inspection::CheckType(const std::string& type) const {
  if (!ActorRegistry::CheckName(type).ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat(QuotedExcerpt(type), " is not a type; give the part of a name before its colon"));
  }
  return IsReservedActorType(type) ? ReservedTypeError(type) : CheckShardsKnown(router);
}

size_t EntriesOf(uint32_t page_size) {
  return page_size == 0 ? kDefaultPageEntries : std::min<size_t>(page_size, kMaxPageEntries);
}

absl::Status InvalidPageTokenError() {
  return absl::InvalidArgumentError("page_token is not the next_page_token of an earlier response");
}

Task<absl::Status> CheckTypeKnown(Inspection inspection, std::string name) {
  HostDirectory& hosts = inspection.runtime.hosts();
  if (hosts.IsDurable(TypeOfActor(name)).ok()) co_return absl::OkStatus();
  (co_await hosts.catalog().Reload(inspection.HostTimeout())).IgnoreError();
  const absl::Status known = hosts.IsDurable(TypeOfActor(name)).status();
  co_return known.ok() ? known : absl::Status(known.code(), CauseOf(known));
}

Task<StoredHead> ReadHeadOfKnownType(Inspection inspection, std::string name) {
  absl::StatusOr<StoredHead> stored =
      co_await ReadHead(inspection.router, name, inspection.deadline, inspection.memory.get());
  if (!stored.ok()) co_return stored.status();
  if (stored->version == 0) {
    const absl::Status known = co_await CheckTypeKnown(inspection, name);
    if (!known.ok()) co_return known;
  }
  co_return *std::move(stored);
}

actor::v1::DeadLetterInfo DescribeDeadLetter(const std::string& name, const pb::QueuedMessage& letter) {
  actor::v1::DeadLetterInfo info;
  info.set_actor(name);
  info.set_number(letter.sequence());
  info.set_sender(letter.sender());
  info.set_reminder(letter.reminder());
  info.set_sent_ms(letter.sent_ms());
  info.set_error(letter.error());
  info.set_failed_ms(letter.failed_ms());
  const actor::v1::Call& call = letter.call();
  actor::v1::StoredPayload& payload = *info.mutable_message();
  payload.set_type(call.message());
  payload.set_size_bytes(static_cast<uint32_t>(call.protobuf().size() + call.json().size()));
  payload.set_protobuf(call.protobuf());
  // Clients parse this field, so a feed's data that is not JSON is shown as a string.
  const bool is_text = TypeOfActor(letter.sender()) == kFeedActorType && call.has_json() &&
                       (call.json().empty() || !CheckJsonPayload(call).ok());
  payload.set_json(is_text ? JsonStringOf(call.json()) : call.json());
  return info;
}

pb::HostQuery QueryForJson(const std::string& name, const std::vector<actor::v1::StoredPayload*>& payloads) {
  pb::HostQuery query;
  query.set_actor(name);
  for (const actor::v1::StoredPayload* payload : payloads) {
    pb::HostQuery::Payload& render = *query.add_render();
    render.set_type(payload->type());
    render.set_protobuf(payload->protobuf());
  }
  return query;
}

void SetJson(const pb::HostReport& report, const std::vector<actor::v1::StoredPayload*>& payloads) {
  size_t left = kMaxInspectedJsonBytes;
  for (int i = 0; i < report.json_size() && static_cast<size_t>(i) < payloads.size(); ++i) {
    if (report.json(i).size() > left) continue;
    left -= report.json(i).size();
    payloads[i]->set_json(report.json(i));
  }
}

Task<> AddJson(Inspection inspection, std::string name, std::vector<actor::v1::StoredPayload*> payloads) {
  if (payloads.empty()) co_return;
  Future<pb::HostReport> pending =
      inspection.runtime.hosts().Query(QueryForJson(name, payloads), inspection.HostTimeout());
  const absl::StatusOr<pb::HostReport> report = co_await std::move(pending);
  if (report.ok()) SetJson(*report, payloads);
}

Future<actor::v1::Reply> CallOwner(const Inspection& inspection, pb::OwnerCall call) {
  auto [future, resolve] = MakeFuture<actor::v1::Reply>();
  inspection.runtime.router().Route(std::move(call), inspection.TimeLeft(), std::move(resolve));
  return std::move(future);
}

}  // namespace troupe::durable
