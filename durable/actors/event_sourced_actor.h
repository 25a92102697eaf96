// Durable actors that store the events that changed them, and derive their state from those.
//
//   class Cart : public troupe::EventSourcedActor<Cart, CartState, ItemAdded> {
//    public:
//     static void Apply(CartState& state, const ItemAdded& added) { state.add_items(added.item()); }
//     void Handle(const AddItem& add, Context& context) { Emit(context, ItemAddedOf(add)); }
//   };
//
// Apply must depend on its arguments alone, because activation replays the events after the latest snapshot.
#ifndef TROUPE_DURABLE_ACTORS_EVENT_SOURCED_ACTOR_H_
#define TROUPE_DURABLE_ACTORS_EVENT_SOURCED_ACTOR_H_

#include <google/protobuf/message.h>

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "durable/actors/durable_actor.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

struct JournalOptions {
  // A snapshot is written after this many events, at most 1,000, or after 256 KiB of them.
  uint32_t snapshot_every = 100;
  // With each snapshot, up to 200 events before the latest so many are deleted. 0 keeps all.
  uint64_t keep_events = 0;
};

// The part of EventSourcedActor that does not depend on its types.
class EventSourcedBase : public DurableActorBase {
 public:
  virtual JournalOptions Journal() const { return {}; }

 protected:
  // The sequence number of the latest event; 0 if there is none.
  uint64_t last_event() const { return last_ + skipped_ + emitted_count_; }
  // Called for each emitted event, after Apply, but not during replay.
  virtual void OnEmitted(const actor::v1::Event&, Context&) {}

  // Adds an event that has been applied to the turn.
  void Append(const google::protobuf::Message& event, Context& context);

 private:
  using DurableActorBase::ClearState;

  // Applies a stored event.
  virtual absl::Status Replay(const actor::v1::Event& event) = 0;
  absl::Status Restore(const actor::v1::StoredState* stored, uint64_t snapshot,
                       const std::vector<const actor::v1::Event*>& events) final;
  absl::Status CollectChanges(internal::v1::TurnResult& result) final;
  void EndTurn(bool keep) final;
  size_t BytesSinceSnapshot() const { return bytes_since_snapshot_ + emitted_bytes_; }
  bool IsSnapshotDue() const;

  uint64_t last_ = 0;
  uint64_t snapshot_ = 0;
  size_t bytes_since_snapshot_ = 0;
  // In this turn. CollectChanges takes the events, and leaves their count and size.
  google::protobuf::RepeatedPtrField<actor::v1::Event> emitted_;
  uint64_t emitted_count_ = 0;
  uint64_t skipped_ = 0;  // as in Event
  size_t emitted_bytes_ = 0;
  bool changes_warning_ = false;
  absl::Status invalid_event_;
};

template <typename Derived, typename State, typename... Events>
class EventSourcedActor : public EventSourcedBase {
 protected:
  const State& state() const { return state_; }

  template <typename E>
  requires(std::same_as<E, Events> || ...) void Emit(Context& context, const E& event) {
    BeginChange();
    Derived::Apply(state_, event);
    Append(event, context);
  }

 private:
  friend Derived;
  EventSourcedActor() = default;

  google::protobuf::Message& StateMessage() final { return state_; }
  absl::Status LoadState(const actor::v1::StoredState& stored) final { return ParseStored(stored, state_); }
  absl::Status Replay(const actor::v1::Event& event) final {
    if ((ReplayAs<Events>(event) || ...)) return absl::OkStatus();
    return absl::DataLossError("event " + std::to_string(event.sequence()) + " is not a valid " + event.type() +
                               ", or the actor has no such event");
  }
  template <typename E>
  bool ReplayAs(const actor::v1::Event& event) {
    E parsed;
    if (event.type() != E::descriptor()->full_name() || !parsed.ParseFromString(event.protobuf())) return false;
    Derived::Apply(state_, parsed);
    return true;
  }

  State state_;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_EVENT_SOURCED_ACTOR_H_
