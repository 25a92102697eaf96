// The messages that an actor has accepted and not handled yet: tells, deliveries and the ticks of reminders. They are
// handled in order, so one that fails delays the others until it becomes a dead letter. Pure.
//
// The stored status (pb::ActorQueue) counts four kinds of setback of the first message:
//
//   failures   Its turn has failed. The type's retry policy decides when to try again, and when to give up.
//   deferrals  It was put off without using up an attempt: by its handler, by load, or for lack of a handler.
//   stalls     Its turn could not send, because the outbox was full or the target's type unknown.
//   starts     It was started as a suspect (see IsSuspect), and its turn has not finished.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_INBOX_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_INBOX_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "durable/actors/activation/actor_record.h"
#include "durable/actors/activation/inbox_overflow.h"
#include "durable/actors/activation/message_queue.h"
#include "durable/actors/activation/outbox.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class RunDriver;

class Inbox {
 public:
  Inbox(ActorRecord& record, Outbox& outbox)
      : record_(record), outbox_(outbox), queue_(record, MessageQueue::Side::kInbox) {}

  // It gets the messages of a workflow's run in place of the queue.
  void set_run(RunDriver& run) { run_ = &run; }
  // `in_process`: the handlers run in the owner's process, so one of the first messages may have crashed the last
  // owner.
  void Load(std::vector<pb::QueuedMessage> messages, bool in_process);
  void OnCommitBegun() { committing_ = Current(); }
  void OnCommitted() { committed_ = committing_; }
  std::optional<PageRead> NextPage() { return overflow_.NextPage(committed_.last); }
  absl::Status OnPage(std::vector<pb::QueuedMessage> messages) { return overflow_.OnPage(std::move(messages)); }
  void AdvancePage() { overflow_.Advance(); }

  // Carries out a TELL, DELIVER, REPLAY, DISCARD or FORGIVE. Gives nothing while it waits for a row.
  std::optional<CallResult> Accept(const pb::OwnerCall& call, const ActorTime& now);
  // Carries out a SKIP, while no host has the first message. Gives nothing while it waits for a row.
  std::optional<CallResult> Skip(uint64_t sequence, const ActorTime& now);
  // Whether a turn may set a reminder. A tick enters even a full inbox, so the limits apply here.
  absl::Status AdmitTicks(bool for_client) const;
  void AddTick(pb::QueuedMessage tick) { Push(std::move(tick)); }
  // Drops it if the actor was deleted since the request.
  void AddOutcome(pb::QueuedMessage outcome);
  // These two ignore replayed ticks.
  bool HasTick(const std::string& reminder) const;
  void RemoveTicks(const std::string& reminder);
  // For a self-deletion: removes those in memory, while the open batch has space. Returns whether none is left there.
  bool RemoveTicksAndOutcomes();

  // The next four are for a run. Enqueue adds a message that the run does not take at once.
  void Enqueue(pb::QueuedMessage message);
  bool HasReplay() const;
  void AddDeadLetter(pb::QueuedMessage message, const absl::Status& error, const ActorTime& now);
  // The run has taken the first message without a turn, or has refused it with this error.
  void RemoveFirst(const absl::Status& refusal, const ActorTime& now);

  // Whether the sender of this request has withdrawn it, so that no further attempt may begin.
  bool IsWithdrawn(uint64_t sequence) const { return sequence == record_.head().withdrawn(); }
  bool first_is_withdrawn() const { return !queue_.empty() && IsWithdrawn(queue_.front().sequence()); }
  // Answers the first message, which is withdrawn, while no host has it.
  void CancelWithdrawn(const ActorTime& now);
  // A host may have started the handlers of the messages so far, and nothing is stored about that.
  void OnUnknownStarts() { unsure_through_ = queue_.status().last(); }

  // The first messages, which are in memory, and the later ones, which are only on disk.
  const MessageQueue& queue() const { return queue_; }
  const InboxOverflow& overflow() const { return overflow_; }
  bool empty() const { return queue_.empty() && overflow_.empty(); }
  // Whether the first message would only stall again.
  bool awaits_outbox() const {
    return queue_.status().blocked() && queue_.status().stalls() > 0 && outbox_.queue().full();
  }
  bool paused(const ActorTime& now) const { return now.IsWaitingFor(queue_.status().retry_ms()); }
  // For a message in memory. Only the first can have failed.
  uint32_t NextAttempt(uint64_t sequence) const {
    return sequence == queue_.front().sequence() ? queue_.status().failures() + 1 : 1;
  }
  // Whether the first message has had a turn that failed, or was put off.
  bool failing() const {
    return queue_.status().failures() > 0 || queue_.status().stalls() > 0 || queue_.status().deferrals() > 0;
  }

  // A message that may have been running when its host failed may be what crashed it. So it has a batch of its own,
  // which runs only after a commit has counted the start.
  bool IsSuspect(uint64_t sequence) const { return sequence <= suspect_through_; }
  // These are for a first message that is a suspect. The crash that has made it one counts too, so crashes() is also 1
  // for a message that is no suspect.
  uint32_t crashes() const { return start_counted() ? starts() : starts() + 1; }
  bool start_counted() const { return start_batch_ != 0; }
  // Gives the message up if it has no start left, and returns whether that was so.
  bool GiveUpSuspect(const ActorTime& now);
  // For a first message that has arrived with an error, because its sender knew that no handler could decode it.
  void GiveUpInvalid(const ActorTime& now) { GiveUp(absl::InvalidArgumentError(queue_.front().error()), now); }
  // Counts the next start, unless it is counted already. Returns whether the count is committed.
  bool CountStart();
  // Takes back a counted start that has not happened, if there is one.
  void UncountStart();
  // The message whose committed count includes a start that has crashed nothing so far; 0 if there is none. A
  // driver that aborts the activation sends a FORGIVE for it, or the next activation would take that start for a crash.
  uint64_t HarmlessStart() const;

  // What became of the first message. A turn that stalled could not send its messages.
  void OnHandled(const CallResult& result, const ActorTime& now, const RequestFailure& failure = {});
  // `turn` says when to try again.
  void OnFailed(const absl::Status& error, const pb::TurnResult& turn, const ActorTime& now);
  // Load has delayed an ask of the running turn. If that fails with a transient error, it does not count as an attempt.
  void OnAskDelayed() { ask_delayed_ = !empty(); }
  void OnStalled(const absl::Status& error, const pb::TurnResult& turn, const ActorTime& now);
  // Its turn was discarded for lack of disk space, which counts as no attempt.
  void OnPostponed();
  // No turn ran, or none whose result is known. Repeating either of these writes nothing, unless a turn may have run.
  // `last_sent` is the last message that the host had, or 0.
  void OnHostFailed(const absl::Status& error, uint64_t last_sent = 0);
  // No host has had its handler for the time `waited`. Returns whether it waits longer.
  bool OnNoHandler(const absl::Status& error, Duration waited, const ActorTime& now);

 private:
  struct Position {
    uint64_t first = 0;   // The sequence number of the first message in memory; 0 if there is none.
    uint64_t last = 0;    // The sequence number that was assigned last.
    uint32_t starts = 0;  // The counted starts of the first message.
  };
  Position Current() const {
    return {queue_.empty() ? 0 : queue_.front().sequence(), queue_.status().last(), starts()};
  }
  uint32_t starts() const;
  bool full() const;
  void Push(pb::QueuedMessage message);
  void MarkSuspects(uint64_t last);
  std::optional<CallResult> AcceptTell(const pb::OwnerCall& tell, const ActorTime& now);
  std::optional<CallResult> AcceptDelivery(const pb::OwnerCall& delivery, const ActorTime& now);
  void AddDelivered(const pb::QueuedMessage& sent, const std::string& sender);
  std::optional<CallResult> ResolveDeadLetter(const pb::OwnerCall& call, const ActorTime& now);
  // Adds a stored dead letter to the end of the inbox.
  absl::Status Replay(const std::string& dead_letter, const ActorTime& now);
  // A `capacity` other than 0 lowers the limit.
  absl::Status AdmitMessages(uint32_t capacity = 0);
  absl::Status AdmitDelivery(const pb::OwnerCall& delivery);
  void Pause(const absl::Status& error, Duration pause, const ActorTime& now);
  void Defer(const absl::Status& error, Duration pause, const ActorTime& now);
  void CountFailure(const absl::Status& error, const pb::TurnResult& turn, const ActorTime& now);
  // The pause that the turn's retry policy asks for, or none if the policy gives up. `failing_since_ms` must be set.
  std::optional<Duration> RetryPauseAfter(uint32_t attempts, const pb::TurnResult& turn, const ActorTime& now) const;
  void WaitForRateLimit(const absl::Status& reason, const pb::TurnResult& turn, const ActorTime& now);
  void NoteError(const absl::Status& error);
  void GiveUp(const absl::Status& error, const ActorTime& now, const std::string& error_type = "");
  void StoreDeadLetter(pb::QueuedMessage letter, const absl::Status& error, const ActorTime& now);
  void Withdraw(const pb::QueuedMessage& withdrawal);
  void Remove(uint64_t sequence);

  ActorRecord& record_;
  Outbox& outbox_;
  RunDriver* run_ = nullptr;
  MessageQueue queue_;
  InboxOverflow overflow_{record_, queue_};
  Position committing_;  // The inbox as the commit that was begun last writes it.
  Position committed_;   // The inbox as it is on disk, which is what a new owner would load.
  // The messages up to this sequence number are suspects. It only grows. It exceeds the head's `last_suspect` if Load
  // has suspected messages, since that is not stored.
  uint64_t suspect_through_ = 0;
  // See OnUnknownStarts. It includes the messages that were loaded, since the last owner may have started those.
  uint64_t unsure_through_ = 0;
  // The batch of writes that counts the first message's next start. It is 0 until CountStart, and again once that
  // attempt has ended or the count is taken back.
  uint64_t start_batch_ = 0;
  // Set by OnAskDelayed, and cleared when the first message fails or leaves.
  bool ask_delayed_ = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_INBOX_H_
