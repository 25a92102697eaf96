// Deletes a durable actor, in commits of bounded size. The head records the progress, so a new owner continues. Pure.
//
// The first commit removes the state and the reminders. The actor then accepts no call until its inbox and its dead
// letters are gone, too. Its journal is hidden at once, and purged while the actor may already be in use again.
//
// A workflow's run first withdraws its calls and children, for which it needs its history.
//
// Receipts, marks, the outbox and all sequence numbers stay, because actors and clients rely on them. Open requests
// run their course, but their outcomes are dropped (request_outcomes.h).
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_DELETION_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_DELETION_H_

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "durable/actors/activation/actor_record.h"
#include "durable/actors/activation/inbox.h"
#include "durable/actors/activation/run_driver.h"
#include "durable/actors/activation/turn_runner.h"
#include "durable/actors/activation/waiting_calls.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

// For a turn that deletes its own actor. Deletion continues from there. The waiting calls and messages stay, apart from
// ticks and outcomes, because the handler could not know of them.
void BeginSelfDeletion(ActorRecord& record);
// Hides the journal's events. Deletion purges their rows.
void DropJournal(pb::ActorHead& head);

class Deletion {
 public:
  Deletion(ActorRecord& record, WaitingCalls& calls, Inbox& inbox, TurnRunner& turns, RunDriver& run)
      : record_(record), calls_(calls), inbox_(inbox), turns_(turns), run_(run) {}

  // Begins a DELETE, and gives nothing. Called again once the actor accepts calls, it gives the result.
  std::optional<CallResult> Accept(const pb::OwnerCall& call, const ActorTime& now);
  // Fills the open batch, while none is in flight. Returns whether OnDeadLetters must be called.
  bool Advance(const ActorTime& now);
  // The keys of some of the stored dead letters; empty if there is none.
  void OnDeadLetters(std::vector<std::string> keys);

  // True once after a deletion has begun. The hosts must then drop the actor's instance.
  bool TakeBegun() { return std::exchange(begun_, false); }
  bool blocks_calls() const { return record_.head().deleting() || record_.head().run().deleting(); }
  // The outcomes of the inbox's requests must leave before there is space for more. Meanwhile the actor accepts and
  // deletes deliveries, because their sender may be waiting in the same way.
  bool awaits_outbox() const;
  bool has_work() const { return blocks_calls() || IsPurging(record_.head().journal()); }

 private:
  void Begin();
  void RemoveData();
  bool EmptyInbox(const ActorTime& now);
  bool EmptyQueues(const ActorTime& now);
  void PurgeJournal();

  ActorRecord& record_;
  WaitingCalls& calls_;
  Inbox& inbox_;
  TurnRunner& turns_;
  RunDriver& run_;
  std::vector<std::string> dead_letters_;
  bool listing_ = false;
  bool begun_ = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_DELETION_H_
