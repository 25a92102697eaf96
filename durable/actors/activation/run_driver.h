// Joins the state machine of a workflow's run (durable/workflows/run_machine.h) to the run's activation. Pure.
//
// The machine gets each call, and each message that would enter the inbox, at once. The inbox holds only `replay`,
// whose turn brings the function's commands. The driver writes what the machine has changed into the open batch, so
// receipts, marks, backups and splits work as for any other actor. See docs/internals/workflows.md.
//
// Messages may have been queued before the actor became a run. They are applied first, and calls wait meanwhile.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_RUN_DRIVER_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_RUN_DRIVER_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "durable/actors/activation/actor_record.h"
#include "durable/actors/activation/inbox.h"
#include "durable/actors/activation/outbox.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class RunMachine;

class RunDriver {
 public:
  RunDriver(ActorRecord& record, Inbox& inbox, Outbox& outbox);
  ~RunDriver();

  // For a head that has a run.
  absl::Status Load(const std::vector<actor::v1::Event>& pages);
  // Precedes the other calls of each Advance. `keep_ms` is that of the type, and 0 unless it is marked as a workflow.
  void SetConditions(const ActorTime& now, uint64_t keep_ms);
  // Makes a run of an actor of a workflow that has no state, or the state of a run of release 0.7. No host may have a
  // turn of it. Returns whether it has done so.
  bool Adopt();
  // Sends withdrawals, applies the stored messages, finishes timers, and deletes a run that has expired.
  void Advance();

  bool is_run() const { return machine_ != nullptr; }
  // Whether the inbox has messages from before the actor became a run.
  bool has_stored_messages() const;
  bool has_withdrawals() const { return !record_.head().run().withdrawals().empty(); }
  size_t MemoryUsage() const;

  // Carries out an ASK or a TELL. Gives nothing while it waits for a row, or for the stored messages.
  std::optional<CallResult> Accept(const pb::OwnerCall& call);
  // Takes a message in place of the inbox. Returns false if the message must be queued.
  bool Receive(pb::QueuedMessage& message);
  // Whether the run has space for the answers and the dead letters that a delivery may cause.
  absl::Status AdmitDelivery(const pb::OwnerCall& delivery) const;

  // Does nothing unless the run needs a replay, and its inbox is empty.
  void QueueReplay();
  // Adds what a host needs for `replay`. `whole`: its instance may be a new one.
  void DescribeHistory(pb::TurnBatch& batch, bool whole);
  absl::Status CheckCommands(const pb::TurnResult& replay) const;
  // These two follow the removal of `replay` from the inbox. The first returns whether the function goes on.
  bool OnCommands(pb::TurnResult& replay);
  void OnInputRejected(const absl::Status& error);
  // Whether no worker has accepted the run's input yet.
  bool is_new() const;

  // A commit that waits for the next replay's commands saves one of its own. So the driver holds the commit of a start,
  // and of a direct attempt's outcome, while a host has that replay and no other caller waits.
  void BeginHold() { holds_ = is_run(); }
  void EndHold() { holds_ = false; }
  bool HoldsCommit(bool replay_is_at_host);

  // The first step of a deletion. Once has_withdrawals() is false, the deletion removes the run, and calls Forget.
  void BeginDeletion();
  void Forget();
  void CheckInvariants() const;

 private:
  // `was_stored`: see RunMessage.
  absl::StatusOr<bool> Apply(pb::QueuedMessage& message, bool was_stored);
  // For a message from another actor, or from the inbox. Returns the error that makes it a dead letter.
  absl::Status Handle(pb::QueuedMessage& message, bool was_stored);
  void ApplyStoredMessages();
  bool DeleteIfExpired(int64_t time_ms);
  // Writes the machine's changes into the open batch, and does what follows from them.
  void Save();
  void SavePages(bool drops_old, std::vector<std::string> pages);
  void OnEnded();
  void AnswerParent(const CallResult& result, const RequestFailure& failure = {});
  void SendWithdrawals();

  ActorRecord& record_;
  Inbox& inbox_;
  Outbox& outbox_;
  std::unique_ptr<RunMachine> machine_;
  ActorTime now_;
  uint64_t keep_ms_ = 0;
  std::string trace_;           // of the latest message, which the next replay continues
  uint64_t start_batch_ = 0;    // the batch that has the start, if a caller waits for it
  uint32_t sent_outcomes_ = 0;  // how many outcomes the replay at the host knows
  bool holds_ = false;
  // As has_stored_messages() was when this Advance began. Loading a page of the inbox can remove the last of them.
  bool had_stored_messages_ = false;
  bool is_other_actor_ = false;  // its state is not that of a run, so Adopt need not look again
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_RUN_DRIVER_H_
