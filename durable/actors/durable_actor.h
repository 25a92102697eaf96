// Virtual actors whose state is replicated. A turn's state, messages, reminders and reply commit together.
//
//   class Account : public troupe::DurableActor<AccountState> {
//    public:
//     absl::Status Handle(const Transfer& transfer, Context& context) {
//       if (state().balance() < transfer.amount()) return absl::FailedPreconditionError("insufficient funds");
//       mutable_state().set_balance(state().balance() - transfer.amount());
//       context.Send("account:" + transfer.to(), DepositOf(transfer));
//       return absl::OkStatus();
//     }
//   };
//
// An error or exception undoes the turn. A handler may run again after a failure, but only one run commits. Data
// members are not restored, so use them only for what does not depend on the state.
#ifndef TROUPE_DURABLE_ACTORS_DURABLE_ACTOR_H_
#define TROUPE_DURABLE_ACTORS_DURABLE_ACTOR_H_

#include <google/protobuf/message.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "durable/actors/virtual_actor.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

// What the host needs of a durable actor, whatever the type of its state.
class DurableActorBase : public VirtualActor {
 public:
  // Stored with the state and with each event. An actor is suspended if it finds a higher version than its own.
  virtual uint32_t SchemaVersion() const { return 1; }

 protected:
  // Call before each change, so that it can be undone.
  void BeginChange();
  // Resets the state. If it is not changed again, the actor's rows are deleted once nothing else needs them.
  void ClearState();
  // Fails unless `stored` has the type of `into`, and at most this actor's version.
  absl::Status ParseStored(const actor::v1::StoredState& stored, google::protobuf::Message& into) const;

 private:
  friend class ActorInstance;
  friend class EventSourcedBase;

  virtual google::protobuf::Message& StateMessage() = 0;
  virtual absl::Status LoadState(const actor::v1::StoredState& stored) = 0;
  // Replaces the state by the stored one, which is null if there is none. `snapshot` is the last event that it
  // includes, and `events` are those after it.
  virtual absl::Status Restore(const actor::v1::StoredState* stored, uint64_t snapshot,
                               const std::vector<const actor::v1::Event*>& events);
  // After each handler, the host collects what has changed, and then either keeps or undoes it.
  virtual absl::Status CollectChanges(internal::v1::TurnResult& result);
  virtual void EndTurn(bool keep);
  absl::Status WriteState(internal::v1::TurnResult& result);
  // Protobuf serializes strings that it refuses to parse. Storing one would suspend the actor.
  static absl::Status CheckParses(const google::protobuf::Message& type, const std::string& bytes);

  std::unique_ptr<google::protobuf::Message> undo_;  // the state before this turn, if it has changed
  bool cleared_ = false;
};

template <typename State>
class DurableActor : public DurableActorBase {
 protected:
  const State& state() const { return state_; }
  // The reference is valid for this turn only.
  State& mutable_state() {
    BeginChange();
    return state_;
  }

  // Converts a state that was stored with another type or a lower SchemaVersion. An error suspends the actor. By
  // default, a lower version of the same type is parsed as it is.
  virtual absl::StatusOr<State> Upgrade(const actor::v1::StoredState& stored) {
    State state;
    if (absl::Status parsed = ParseStored(stored, state); !parsed.ok()) return parsed;
    return state;
  }

 private:
  google::protobuf::Message& StateMessage() final { return state_; }
  absl::Status LoadState(const actor::v1::StoredState& stored) final {
    const bool current = stored.version() == SchemaVersion() && stored.type() == State::descriptor()->full_name();
    if (current || stored.version() > SchemaVersion()) return ParseStored(stored, state_);
    absl::StatusOr<State> upgraded = Upgrade(stored);
    if (!upgraded.ok()) return upgraded.status();
    state_ = *std::move(upgraded);
    return absl::OkStatus();
  }

  State state_;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_DURABLE_ACTOR_H_
