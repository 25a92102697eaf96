// One object of a user's virtual actor class: loads its state, runs its hooks, and turns its handlers' runs into
// effects.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_ACTOR_INSTANCE_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_ACTOR_INSTANCE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "durable/actors/durable_actor.h"
#include "durable/actors/hosts/abandoned_runs.h"
#include "durable/actors/hosts/batch_progress.h"
#include "durable/actors/turn_services.h"
#include "durable/actors/type_stats.h"
#include "durable/actors/virtual_actor.h"
#include "durable/actors/wire_messages.h"

namespace troupe {

// What a host in this process shares with that of a worker. The errors are those of a call.
absl::Status CheckTurnLimits(const std::string& actor, const internal::v1::TurnResult& result);
// For an actor that is not durable, whose turn cannot be undone.
absl::Status CheckVolatileTurnLimits(const std::string& actor, const internal::v1::TurnResult& result);
absl::Status SuspendedError(const std::string& actor, absl::string_view fault);
absl::Status NestedChangeError(const internal::v1::TurnBatch::Turn& ask, const std::string& actor);
// For a handler that has succeeded, but whose reply or effects are not accepted.
internal::v1::TurnResult RejectedTurn(const absl::Status& error);
void CountPassivation(durable::TypeStats& stats, PassivationReason reason);

// A call's handler and its parsed message.
struct DecodedCall {
  const ExposedMessage* type = nullptr;
  const VirtualMethod* method = nullptr;
  std::unique_ptr<google::protobuf::Message> message;
};

// The errors here are those of cluster/app/call_error.h. `trusted`: the call is a reminder's or another actor's.
absl::StatusOr<DecodedCall> DecodeCall(const VirtualType& type, const std::string& actor, actor::v1::Call& call,
                                       bool trusted);

// The messages that clients may send.
google::protobuf::RepeatedPtrField<actor::v1::MessageType> DescribePublicMessages(const VirtualType& type);

class ActorInstance {
 public:
  explicit ActorInstance(uint64_t owner) : owner_(owner) {}
  ActorInstance(const ActorInstance&) = delete;
  ActorInstance& operator=(const ActorInstance&) = delete;
  ~ActorInstance();

  // Constructs the object, loads the batch's state and runs OnActivate, as far as each is needed. After an error, the
  // instance must be dropped.
  absl::Status Prepare(const VirtualType& type, const internal::v1::TurnBatch& batch, TurnServices& services);
  // Ends a turn whose handler has returned `reply`. A turn that fails here or there is undone.
  void Finish(const DecodedCall& call, const internal::v1::TurnBatch::Turn& turn, const TurnContext& context,
              absl::StatusOr<std::string> reply, internal::v1::TurnResult& result);
  // OnPassivate runs when the instance is destroyed, which a waiting handler delays.
  void Passivate(PassivationReason reason) { passivation_ = reason; }

  VirtualActor& object() { return *object_; }
  size_t MemoryUsage() const;
  uint64_t owner() const { return owner_; }
  // The owner's number for the state that the instance has after its latest batch.
  uint64_t state() const { return state_; }
  bool passivated() const { return passivation_.has_value(); }

  // The batch that has begun and not ended, if any.
  std::shared_ptr<durable::BatchProgress> running;
  // Set if the instance was passivated during that batch.
  durable::AbandonedRuns::Run abandoned_run;

 private:
  DurableActorBase& stateful() const { return static_cast<DurableActorBase&>(*object_); }
  absl::Status Restore(const internal::v1::TurnBatch& batch);
  absl::Status CollectEffects(const TurnContext& context, internal::v1::TurnResult& result);

  std::optional<PassivationReason> passivation_;
  bool durable_ = false;
  const uint64_t owner_;
  uint64_t state_ = 0;
  std::unique_ptr<VirtualActor> object_;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_ACTOR_INSTANCE_H_
