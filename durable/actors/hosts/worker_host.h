// Stands for one worker, a process that hosts actor types through HostService. To owners it is a host like TypeHost.
//
// It keeps each active actor's state and sends it with every invocation, so a worker never has to undo a turn.
//
// The BatchScheduler sends it a HostedBatch when the worker has a free place. The batch becomes one invocation on the
// worker's stream, and the results that come back are checked (worker_turns.h) and passed on to the owner. An
// invocation is cancelled by passivating its instance. Its handler may go on, and then keeps its place
// (abandoned_handlers.h).
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_WORKER_HOST_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_WORKER_HOST_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "actor/actor.h"
#include "cluster/streams/client_stream.h"
#include "cluster/tracing/tracer.h"
#include "durable/actors/hosts/abandoned_handlers.h"
#include "durable/actors/hosts/batch_scheduler.h"
#include "durable/actors/hosts/worker_table.h"
#include "durable/actors/hosts/worker_turns.h"
#include "durable/actors/lru_table.h"
#include "durable/actors/turn_services.h"
#include "durable/actors/type_stats.h"
#include "durable/actors/virtual_actor.h"
#include "durable/actors/wire_messages.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::durable {

class WorkerRegistry;

struct WorkerEnv {
  Address<WorkerRegistry> registry;
  std::string node;
  TypeStatsTable* stats;
  TurnServices* services;
  ActorMemory* memory;
  Tracer* tracer;
  BatchScheduler* batches;
  WorkerTable* workers;
};

struct WorkerRequest {
  // While it is held, the request's size counts towards the session's limit of unhandled bytes.
  using UnhandledBytes = std::shared_ptr<void>;

  actor::v1::HostRequest request;
  UnhandledBytes counted;
};
struct FlushToWorker {};
struct WorkerTick {};

class WorkerHost : public Actor<WorkerHost> {
 public:
  using Control = ControlMessages<WorkerRequest, WorkerTick>;

  WorkerHost(WorkerEnv env, std::shared_ptr<ClientSink> sink) : env_(std::move(env)), sink_(std::move(sink)) {}

  void Handle(WorkerRequest message, Context& context);
  void Handle(HostedBatch hosted, Context& context);
  absl::StatusOr<pb::HostReport> Handle(const pb::HostQuery& query, Context& context);
  void Handle(const pb::DropInstance& drop, Context& context);
  void Handle(FlushToWorker, Context&) { Flush(); }
  void Handle(WorkerTick, Context& context);
  void Stopping(Context& context);

 private:
  // An active actor in the worker, from Activate until Passivate.
  struct Instance {
    uint64_t id = 0;               // the worker's name for it
    uint64_t owner = 0;            // the only owner that it serves
    uint64_t state_number = 0;     // the `state_after` of its last batch, which the next must have as `state_before`
    uint64_t invocation = 0;       // its key in `running_`, or 0 while it is idle
    bool has_run = false;          // set by the first turn that is passed on to the owner
    actor::v1::StoredState state;  // as loaded, or after the last collected turn that has changed it
    size_t history_bytes = 0;      // for a run: what its suspended function is taken to hold

    size_t bytes() const { return state.protobuf().size() + history_bytes; }
  };
  struct Type {
    Type(WorkerType declaration, const WorkerEnv& env);

    const WorkerType declared;
    const std::shared_ptr<const TurnRules> rules;
    TypeStats& stats;
    LruTable<Instance> instances;
  };
  // An invocation whose results are still wanted.
  struct Running {
    Type* type;
    HostedBatch hosted;  // the turns that were sent, without their payloads
    Instant began;
    std::map<int, TraceSpan> spans;             // by the index of each sampled turn
    int collected = 0;                          // how many of the first turns have had their results examined
    size_t collected_bytes = 0;                 // the size of the results that were passed on to the owner
    bool passivates = false;                    // the instance is to be dropped when the invocation ends
    std::optional<int> current = std::nullopt;  // the turn that is running, once the worker has said so
  };

  void Open(actor::v1::HostRequest::Open open, Context& context);
  // Whether so much is waiting for the worker that it must get no further invocation.
  bool IsBehind() const;
  // Null if the batch must come again: with the state, or to wait for an abandoned run.
  Instance* Activate(Type& type, BatchProgress& progress, Instant now);
  // The instance must be idle, and the worker must have the method of the batch's first turn.
  void Invoke(Type& type, Instance& instance, HostedBatch hosted, Context& context);
  // Moves the payloads of the batch's first turns into `invocation`. Returns the spans of the sampled turns.
  std::map<int, TraceSpan> AddTurns(const Type& type, BatchProgress& progress, actor::v1::Invocation& invocation) const;
  void SetCallers(const pb::TurnBatch& batch, actor::v1::Invocation::Turn& first) const;
  // Handles a partial or the final result of an invocation.
  void Complete(actor::v1::InvocationResult result, Context& context);
  // These pass results on to the owner. They return false if no later turn of the invocation is wanted.
  bool Collect(Running& running, actor::v1::InvocationResult& result, Instance& instance, Instant now) const;
  bool CollectTurn(Running& running, actor::v1::InvocationResult::Turn& reported, bool ends_invocation,
                   Instance& instance, Instant now) const;
  // Tells the scheduler how many invocations the worker can run, besides those that were given up and have not ended.
  void UpdateCapacity();
  void UpdateStall(Instant now);
  // Unless the error is `repeatable`, the owner takes it for a crash.
  absl::Status LostError(const std::string& actor, const char* what, bool repeatable = false) const;
  // Cancels the invocations whose batches were stopped from outside, as by a turn timeout or the loss of their owner.
  void CancelStoppedInvocations();
  // Passivates the least recently used instances while they are idle for too long, or exceed the memory budget.
  void Evict(Type& type, Context& context);
  // Drops the actor's instance, if it has one, and abandons that instance's invocation.
  void Passivate(Type& type, const std::string& actor, PassivationReason reason);
  void FlushSoon(Context& context);
  void Flush();
  void End(const absl::Status& status, Context& context);
  void CheckInvariants();

  const WorkerEnv env_;
  const std::shared_ptr<ClientSink> sink_;
  // Empty until Open has accepted the worker's declarations. Afterwards no type is added or removed.
  std::map<std::string, Type, std::less<>> types_;
  // By invocation ID, from Invoke until the final result arrives or the instance is passivated.
  std::unordered_map<uint64_t, Running> running_;
  AbandonedHandlers abandoned_{env_.batches->abandoned_runs()};
  Address<WorkerHost> self_;  // set while the scheduler knows this worker: from Open until Stopping

  // Open sets these three.
  std::string client_;        // the worker's name for itself, for error messages
  int64_t connected_ms_ = 0;  // by the wall clock
  size_t concurrency_ = 0;

  Instant last_usable_;   // when a tick last found a place that no abandoned handler held
  uint64_t last_id_ = 0;  // for both instances and invocations
  // The invocations and passivations since the last Flush, and roughly their size.
  actor::v1::HostResponse outgoing_;
  size_t outgoing_bytes_ = 0;
  bool flushing_ = false;  // a FlushToWorker has been sent since the last Flush
  // From when the registry has attached the worker until Stopping. Flush sends nothing outside that time.
  bool opened_ = false;
  // Set when a batch finds the worker behind, and cleared by a tick once the worker has read enough. Meanwhile its
  // capacity is 0.
  bool behind_ = false;
  // The worker has asked to drain. It gets only nested asks, and the stream ends once nothing is running.
  bool draining_ = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_WORKER_HOST_H_
