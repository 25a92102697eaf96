// Stands for one worker, a process that hosts actor types through HostService. To owners it is a host like TypeHost.
//
// It keeps each active actor's state and sends it with every invocation, so a worker never has to undo a turn.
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
  actor::v1::HostRequest request;
  std::shared_ptr<void> counted;  // towards the session's limit, until the request is handled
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
  struct Instance {
    uint64_t id = 0;
    uint64_t owner = 0;
    uint64_t state_number = 0;  // see TurnBatch
    uint64_t invocation = 0;    // the one in flight, if any
    int max_turns = 4;          // per invocation, if the worker reports only whole ones
    bool has_run = false;
    actor::v1::StoredState state;
  };
  struct Type {
    Type(WorkerType declaration, const WorkerEnv& env);

    const WorkerType declared;
    const std::shared_ptr<const TurnRules> rules;
    TypeStats& stats;
    LruTable<Instance> instances;
  };
  struct Running {
    Type* type;
    HostedBatch hosted;  // the turns that were sent, without their payloads
    Instant began;
    std::map<int, TraceSpan> spans;  // by the index of each sampled turn
    int collected = 0;
    size_t collected_bytes = 0;
    bool passivates = false;
    std::optional<int> current = std::nullopt;  // the turn that is running, once the worker has said so
  };

  void Open(actor::v1::HostRequest::Open open, Context& context);
  // Null if the batch must come again: with the state, or to wait for an abandoned run.
  Instance* Activate(Type& type, BatchProgress& progress, Instant now);
  void Invoke(Type& type, Instance& instance, HostedBatch hosted, Context& context);
  void Complete(actor::v1::InvocationResult result, Context& context);
  // Passes the turns on to the owner. Returns false if that wants no more of them.
  bool Collect(Running& running, actor::v1::InvocationResult& result, Instance& instance, Instant now) const;
  // Tells the scheduler how many invocations the worker can run, besides those that were given up and have not ended.
  void UpdateCapacity();
  void UpdateStall(Instant now);
  absl::Status LostError(const std::string& actor, const char* what, bool repeatable = false) const;
  void Evict(Type& type, Context& context);
  void Passivate(Type& type, const std::string& actor, PassivationReason reason);
  void FlushSoon(Context& context);
  void Flush();
  void End(const absl::Status& status, Context& context);
  void CheckInvariants();

  const WorkerEnv env_;
  const std::shared_ptr<ClientSink> sink_;
  std::map<std::string, Type, std::less<>> types_;
  std::unordered_map<uint64_t, Running> running_;
  AbandonedHandlers abandoned_{env_.batches->abandoned_runs()};
  Address<WorkerHost> self_;  // from Open until it stops
  std::string client_;
  int64_t connected_ms_ = 0;
  size_t concurrency_ = 0;  // 0 for a worker of release 0.3
  Instant last_usable_;     // when it last had a place that no abandoned handler held
  uint64_t last_id_ = 0;
  actor::v1::HostResponse outgoing_;
  size_t outgoing_bytes_ = 0;
  bool flushing_ = false;
  bool opened_ = false;
  AnnouncedFeatures features_;
  bool behind_ = false;  // in reading its invocations
  bool draining_ = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_WORKER_HOST_H_
