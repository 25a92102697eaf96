// Adds the effects of an actor's finished turns to its open batch of writes. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_TURN_EFFECTS_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_TURN_EFFECTS_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "durable/actors/activation/actor_record.h"
#include "durable/actors/activation/inbox.h"
#include "durable/actors/activation/outbox.h"
#include "durable/actors/activation/run_driver.h"
#include "durable/actors/activation/waiting_calls.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class TurnEffects {
 public:
  TurnEffects(bool durable, ActorRecord& record, WaitingCalls& calls, Inbox& inbox, Outbox& outbox, RunDriver& run)
      : durable_(durable), record_(record), calls_(calls), inbox_(inbox), outbox_(outbox), run_(run) {}

  // Whether the turn must wait for a commit, or for deliveries that are under way.
  bool MustWait(const pb::TurnResult& turn, bool queued) const;
  // For the first ask and the first message. These return false if the host's state is no longer this actor's.
  bool ApplyAsk(pb::TurnResult& turn, const ActorTime& now);
  bool ApplyQueued(uint64_t sequence, pb::TurnResult& turn, const ActorTime& now);

  bool committed() const { return record_.commits().IsCommitted(effects_batch_); }
  // Whether the inbox waits for space on the disks or in the outbox. Asks pass it meanwhile.
  bool inbox_postponed() const { return record_.shortage().total || inbox_needs_space_ || inbox_.awaits_outbox(); }
  void OnDiskSpace() { inbox_needs_space_ = false; }
  // The events after the snapshot.
  const std::vector<actor::v1::Event>& events() const { return events_; }
  void set_events(std::vector<actor::v1::Event> events) { events_ = std::move(events); }

 private:
  bool Sends(const pb::TurnResult& turn, bool queued) const;
  bool AddsData(const actor::v1::Call& call, const pb::TurnResult& turn, bool queued) const;
  bool ApplyReplay(pb::TurnResult& turn, const ActorTime& now);
  void OnQueuedFailure(const absl::Status& error, const pb::TurnResult& turn, const ActorTime& now);
  void ApplyEffects(pb::TurnResult& turn, const ActorTime& now);
  void ApplyEvents(pb::TurnResult& turn);

  const bool durable_;
  ActorRecord& record_;
  WaitingCalls& calls_;
  Inbox& inbox_;
  Outbox& outbox_;
  RunDriver& run_;
  std::vector<actor::v1::Event> events_;
  uint64_t effects_batch_ = 0;  // the last batch with a turn's effects
  bool inbox_needs_space_ = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_TURN_EFFECTS_H_
