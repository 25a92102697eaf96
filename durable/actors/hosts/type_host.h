// Runs a part of one type's actors on this node, and passivates them. It knows nothing of shards or storage.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_TYPE_HOST_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_TYPE_HOST_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "actor/actor.h"
#include "cluster/tracing/tracer.h"
#include "durable/actors/hosts/actor_instance.h"
#include "durable/actors/hosts/batch_progress.h"
#include "durable/actors/lru_table.h"
#include "durable/actors/turn_services.h"
#include "durable/actors/type_stats.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

struct HostedType {
  std::shared_ptr<const VirtualType> type;
  std::shared_ptr<const TurnRules> rules;
  std::string node;
  TypeStats* stats;
  TurnServices* services;
  ActorMemory* memory;
  Tracer* tracer;
  AbandonedRuns* abandoned_runs;
};

// The payload as JSON; empty if this program does not know its type, or cannot parse it.
// A type that the actor accepts may be given by the last part of its name.
std::string RenderPayload(const VirtualType& type, const pb::HostQuery::Payload& payload);

struct PassivationTick {};

class TypeHost : public Actor<TypeHost> {
 public:
  // A handler that waits delays only its own actor.
  static constexpr bool kReentrant = true;
  using Control = ControlMessages<pb::ReleaseOwner>;

  explicit TypeHost(HostedType hosted)
      : hosted_(std::move(hosted)), instances_(*hosted_.memory, &hosted_.stats->active_bytes) {}

  Task<> Handle(HostedBatch hosted, Context& context);
  absl::StatusOr<pb::HostReport> Handle(pb::HostQuery query, Context& context);
  void Handle(const pb::ReleaseOwner& release, Context& context);
  void Handle(const pb::DropInstance& drop, Context& context);
  void Handle(PassivationTick, Context& context);
  void Stopping(Context& context);

 private:
  absl::Status CheckHandlers(const pb::TurnBatch& batch) const;
  // Null if the batch must come again: with the state, or to wait for an abandoned run.
  absl::StatusOr<std::shared_ptr<ActorInstance>> Activate(BatchProgress& progress, Context& context);
  absl::StatusOr<DecodedCall> Decode(pb::TurnBatch& batch, int index) const;
  void Touch(const std::string& actor, const std::shared_ptr<ActorInstance>& instance, Instant now);
  // Does nothing if the actor has no instance.
  void Passivate(const std::string& actor, PassivationReason reason);
  // The same, but its batch goes on to the end of the turn.
  void Drop(const std::string& actor, PassivationReason reason);
  void Evict(Context& context);

  const HostedType hosted_;
  LruTable<std::shared_ptr<ActorInstance>> instances_;
  bool ticking_ = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_TYPE_HOST_H_
