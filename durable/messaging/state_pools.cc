#include "durable/messaging/state_pools.h"

#include <xxhash.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/tracing/trace_context.h"
#include "durable/actors/reserved_types.h"
#include "durable/messaging/pool_layout.h"
#include "durable/messaging/state_pool_actor.h"
#include "durable/messaging/state_stream.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/budgeted_reads.h"

namespace troupe {
namespace {

namespace api = messaging::v1;
namespace pb = internal::v1;

// The error of a call that times out says more than that of its task, so it must come first.
constexpr Duration kPoolTaskMargin = absl::Milliseconds(50);

Future<void> AwaitPoolChange(const BackingActors& pools, const std::string& pool, uint64_t seen,
                             const std::shared_ptr<StateStream>& stream) {
  return pools.AwaitChange({.name = pool, .seen = seen, .keep_waiting = [stream] { return stream->KeepAlive(); }},
                           Instant::Never());
}

// The references must outlive the task.
Task<pb::PoolReading> ReadPoolWithinBudget(const BackingActors& pools, const api::GetStateRequest& request,
                                           Instant deadline, ResultMemory& memory, const std::string& traceparent) {
  const auto load = [&pools, &request, deadline, traceparent](size_t bytes) {
    const TraceScope scope(traceparent);
    const Duration left = deadline - pools.executor().Now();
    if (bytes >= kMaxPoolReadBytes) return pools.Ask(request.pool(), request, left);
    pb::ReadPoolUpTo read;
    *read.mutable_request() = request;
    read.set_max_bytes(bytes);
    return pools.Ask(request.pool(), std::move(read), left);
  };
  const auto missing = [](const pb::PoolReading& reading) { return reading.left_out_bytes(); };
  return LoadWithinBudget<pb::PoolReading>(pools.router(), kMaxPoolReadBytes, deadline, memory, load, missing);
}

Task<api::StateValue> ReadPoolOnce(BackingActors pools, api::GetStateRequest request, Instant deadline,
                                   std::shared_ptr<ResultMemory> memory, std::string traceparent) {
  absl::StatusOr<pb::PoolReading> reading =
      co_await ReadPoolWithinBudget(pools, request, deadline, *memory, traceparent);
  if (!reading.ok()) co_return reading.status();
  co_return std::move(*reading->mutable_value());
}

// Ends only with an error.
Task<api::StateValue> FollowPool(BackingActors pools, api::GetStateRequest request,
                                 std::weak_ptr<StateWatcher> watcher) {
  const auto stream = std::make_shared<StateStream>(pools.executor(), std::move(watcher));
  uint64_t created = 0;
  std::optional<uint64_t> sent_hash;  // the value itself may be large
  for (absl::Status status; status.ok();) {
    uint64_t version = 0;
    {
      ResultMemory memory;
      Task<pb::PoolReading> pending =
          ReadPoolWithinBudget(pools, request, pools.executor().Now() + kDefaultTimeout, memory, /*traceparent=*/"");
      absl::StatusOr<pb::PoolReading> reading = co_await std::move(pending);
      if (!reading.ok()) co_return reading.status();
      if (created != 0 && created != reading->created()) {
        co_return absl::NotFoundError(absl::StrCat("the state pool ", QuotedExcerpt(request.pool()),
                                                   " was deleted and created again: start a new watch"));
      }
      created = reading->created();
      version = reading->value().version();
      const uint64_t hash = XXH3_64bits(reading->value().json().data(), reading->value().json().size());
      if (std::exchange(sent_hash, hash) != hash) {
        // Within the co_await, the argument would live for as long as a stalled watcher is waited for.
        Future<void> taken = stream->Send(std::move(*reading->mutable_value()));
        memory.reservation = nullptr;
        status = co_await std::move(taken);
      }
    }
    // If other paths change all the time, no wait lasts until a heartbeat.
    if (!status.ok() || !stream->KeepAlive()) break;
    status = co_await AwaitPoolChange(pools, request.pool(), version, stream);
  }
  co_return Undelivered(CallError::OVERLOADED,
                        "the watcher has stopped reading, or this node has too many watches: start a new one");
}

bool IsDeletedPool(const std::string& state) {
  pb::StoredPool pool;
  return pool.ParseFromString(state) && !StatePoolExists(pool);
}

Task<api::ListStatePoolsResponse> ListPoolsFrom(BackingActors pools, std::string token, Instant deadline) {
  const absl::StatusOr<BackingPage> page =
      co_await pools.List(std::move(token), &IsDeletedPool, pb::StoredPool::kCreatedFieldNumber, deadline);
  if (!page.ok()) co_return page.status();
  api::ListStatePoolsResponse response;
  response.set_next_page_token(page->next_token);
  for (const auto& [name, state] : page->states) {
    pb::StoredPool stored;
    if (!stored.ParseFromString(state)) {
      co_return absl::DataLossError("cannot parse the state pool " + QuotedExcerpt(name));
    }
    api::ListStatePoolsResponse::Pool& pool = *response.add_pools();
    pool.set_pool(name);
    pool.set_version(stored.version());
    pool.set_bytes(JsonBytesOf(stored));
    pool.set_quota_bytes(stored.quota_bytes());
  }
  co_return response;
}

}  // namespace

void StatePools::AddActorType(App& app) { AddStatePoolActor(app); }

StatePools::StatePools(const BackingNode& node) : pools_(node, kStatePoolActorType) {}

void StatePools::CreateStatePool(const api::CreateStatePoolRequest& request, Duration timeout,
                                 Done<api::CreateStatePoolResponse> done) const {
  pools_.Ask(request.pool(), request, timeout).Then(std::move(done));
}

void StatePools::SetStatePoolQuota(const api::SetStatePoolQuotaRequest& request, Duration timeout,
                                   Done<api::SetStatePoolQuotaResponse> done) const {
  pools_.Ask(request.pool(), request, timeout).Then(std::move(done));
}

void StatePools::DeleteStatePool(const api::DeleteStatePoolRequest& request, Duration timeout,
                                 Done<api::DeleteStatePoolResponse> done) const {
  pools_.Write(request.pool(), request, timeout, std::move(done));
}

void StatePools::ListStatePools(const api::ListStatePoolsRequest& request, Duration timeout,
                                Done<api::ListStatePoolsResponse> done) const {
  const Instant deadline = pools_.executor().Now() + timeout;
  pools_.Run(ListPoolsFrom(pools_, request.page_token(), deadline), deadline, std::move(done));
}

void StatePools::GetState(const api::GetStateRequest& request, Duration timeout, Done<api::StateValue> done) const {
  const Instant deadline = pools_.executor().Now() + timeout;
  const auto memory = std::make_shared<ResultMemory>();
  pools_.Run(ReadPoolOnce(pools_, request, deadline, memory, std::string(TraceScope::Current())),
             deadline + kPoolTaskMargin, Holding<api::StateValue>(memory, std::move(done)));
}

void StatePools::ListStateKeys(const api::ListStateKeysRequest& request, Duration timeout,
                               Done<api::ListStateKeysResponse> done) const {
  pools_.Ask(request.pool(), request, timeout).Then(std::move(done));
}

void StatePools::UpdateState(const api::UpdateStateRequest& request, Duration timeout,
                             Done<api::UpdateStateResponse> done) const {
  pools_.Write(request.pool(), request, timeout, std::move(done));
}

std::shared_ptr<void> StatePools::WatchState(const api::GetStateRequest& request, StateWatcher watcher) const {
  auto owner = std::make_shared<StateWatcher>(std::move(watcher));
  pools_.Run<api::StateValue>(FollowPool(pools_, request, owner), Instant::Never(),
                              [handle = std::weak_ptr(owner)](const absl::StatusOr<api::StateValue>& ended) {
                                if (const auto alive = handle.lock()) alive->end(ended.status());
                              });
  return owner;
}

}  // namespace troupe
