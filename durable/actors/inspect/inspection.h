// What the requests of ActorInspector share, and the coroutine that answers each.
#ifndef TROUPE_DURABLE_ACTORS_INSPECT_INSPECTION_H_
#define TROUPE_DURABLE_ACTORS_INSPECT_INSPECTION_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "actor/base/time.h"
#include "actor/message/task.h"
#include "cluster/remote/wire_format.h"
#include "durable/actors/hosts/worker_turns.h"
#include "durable/actors/rows/loaded_actor.h"
#include "durable/actors/virtual_runtime.h"
#include "kvstore/service/read_memory.h"
#include "kvstore/service/router.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe::durable {

// This keeps a response below the 4 MiB that gRPC clients accept. A page's first entry may be larger.
inline constexpr size_t kMaxInspectedBytes = 256 << 10;

// Each coroutine of a request has its own copy.
struct Inspection {
  Cluster& cluster;
  Router& router;
  VirtualRuntime& runtime;
  Instant deadline;
  // For the rows that make up the response. It is kept until the transport has that.
  std::shared_ptr<ResultMemory> memory = std::make_shared<ResultMemory>();

  Instant Now() const { return router.executor().Now(); }
  int64_t WallMillis() const;
  Duration TimeLeft() const { return deadline - Now(); }
  Duration HostTimeout() const;
  // These two also fail until the node has the cluster map.
  absl::Status CheckActor(const std::string& name) const;
  absl::Status CheckType(const std::string& type) const;
};

size_t EntriesOf(uint32_t page_size);
absl::Status InvalidPageTokenError();

// The token of a sorted listing is the hash tag of the last actor that was visited.
std::string TagOfActorRow(const std::string& key);
bool IsSortedToken(const std::string& token, const std::string& type);
// The rows of one kind in key order, for the actors whose names have this prefix, after the hash tag `last`.
PageRequest SortedRows(const std::string& name_prefix, const std::string& kind, const std::string& last, size_t limit);

template <typename Row>
void TrimToPageBytes(std::vector<Row>& rows) {
  size_t kept = 0;
  for (size_t bytes = 0; kept < rows.size(); ++kept) {
    bytes += rows[kept].ByteSizeLong();
    if (kept > 0 && bytes > kMaxInspectedBytes) break;
  }
  rows.resize(kept);
}

// Tells a misspelled type from an actor that has stored nothing. `name` is a type or one of its actors.
Task<absl::Status> CheckTypeKnown(Inspection inspection, std::string name);
// Fails if the actor has nothing stored and its type is unknown.
Task<StoredHead> ReadHeadOfKnownType(Inspection inspection, std::string name);

// For a StoredState or an Event.
template <typename Stored>
actor::v1::StoredPayload StoredPayloadOf(const Stored& stored) {
  actor::v1::StoredPayload payload;
  payload.set_type(stored.type());
  payload.set_schema_version(stored.version());
  payload.set_size_bytes(static_cast<uint32_t>(stored.protobuf().size()));
  payload.set_protobuf(stored.protobuf());
  if (stored.type() == kJsonStateType && IsUtf8(stored.protobuf())) payload.set_json(stored.protobuf());
  return payload;
}

actor::v1::DeadLetterInfo DescribeDeadLetter(const std::string& name, const pb::QueuedMessage& letter);

// For the payloads that have no JSON yet.
pb::HostQuery QueryForJson(const std::string& name, const std::vector<actor::v1::StoredPayload*>& payloads);
void SetJson(const pb::HostReport& report, const std::vector<actor::v1::StoredPayload*>& payloads);
// Leaves the payloads as they are if no host answers.
Task<> AddJson(Inspection inspection, std::string name, std::vector<actor::v1::StoredPayload*> payloads);

struct StatusReading {
  // Its payloads have JSON only if they are stored as JSON.
  actor::v1::ActorStatus status;
  bool has_stored_work = false;
  // Why the actor is suspended, or why its inbox or outbox is held up; empty if none is.
  std::string obstacle = {};
  // Only in a wait for the end of a run, whose `status` has no state instead.
  pb::ActorHead head = {};
};

struct StatusWait {
  Duration time;
  // When to read the status again: AWAIT_IDLE, AWAIT_COMMIT or AWAIT_END.
  pb::OwnerCall::Kind until;
  std::function<bool(const StatusReading&)> is_over;
};

// Returns the first status of a durable actor that ends the wait, or the status at the end of its time.
Task<StatusReading> AwaitStatus(Inspection inspection, std::string name, const StatusWait& wait);

// inspect_types.cc
Task<actor::v1::ListTypesResponse> Inspect(Inspection inspection, actor::v1::ListTypesRequest request);
Task<actor::v1::ForgetTypeResponse> Inspect(Inspection inspection, actor::v1::ForgetTypeRequest request);
// inspect_listing.cc
Task<actor::v1::ListVirtualActorsResponse> Inspect(Inspection inspection, actor::v1::ListVirtualActorsRequest request);
// inspect_actor.cc
Task<actor::v1::DescribeActorResponse> Inspect(Inspection inspection, actor::v1::DescribeActorRequest request);
Task<actor::v1::ReadEventsResponse> Inspect(Inspection inspection, actor::v1::ReadEventsRequest request);
Task<actor::v1::DeleteActorResponse> Inspect(Inspection inspection, actor::v1::DeleteActorRequest request);
// inspect_status.cc
Task<actor::v1::ActorStatus> Inspect(Inspection inspection, actor::v1::GetActorStatusRequest request);
// inspect_runs.cc
Task<actor::v1::GetRunResponse> Inspect(Inspection inspection, actor::v1::GetRunRequest request);
Task<actor::v1::ListRunsResponse> Inspect(Inspection inspection, actor::v1::ListRunsRequest request);
// inspect_dead_letters.cc
Task<actor::v1::ListDeadLettersResponse> Inspect(Inspection inspection, actor::v1::ListDeadLettersRequest request);
Task<actor::v1::ReplayDeadLettersResponse> Inspect(Inspection inspection, actor::v1::ReplayDeadLettersRequest request);

// Sends a call to the owner of its actor.
Future<actor::v1::Reply> CallOwner(const Inspection& inspection, pb::OwnerCall call);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_INSPECT_INSPECTION_H_
