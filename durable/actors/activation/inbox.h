// The messages that an actor has accepted and not handled yet: tells, deliveries and the ticks of reminders. They are
// handled in order, so one that fails delays the others until it becomes a dead letter. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_INBOX_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_INBOX_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "durable/actors/activation/actor_record.h"
#include "durable/actors/activation/message_queue.h"
#include "durable/actors/activation/outbox.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class Inbox {
 public:
  Inbox(ActorRecord& record, Outbox& outbox)
      : record_(record), outbox_(outbox), queue_(record, MessageQueue::Side::kInbox) {}

  void Load(std::vector<pb::QueuedMessage> messages);

  // Carries out a TELL, DELIVER, REPLAY or DISCARD. Gives nothing while it waits for a row.
  std::optional<CallResult> Accept(const pb::OwnerCall& call, const ActorTime& now);
  // Carries out a SKIP, while no host has the first message. Gives nothing while it waits for a row.
  std::optional<CallResult> Skip(uint64_t sequence, const ActorTime& now);
  void AddTick(pb::QueuedMessage tick) { queue_.Push(std::move(tick)); }
  bool HasTick(const std::string& reminder) const;
  void RemoveTicks(const std::string& reminder);

  const MessageQueue& queue() const { return queue_; }
  bool paused(const ActorTime& now) const { return now.IsWaitingFor(queue_.status().retry_ms()); }
  // Whether the first message has had a turn that failed, or was put off.
  bool failing() const {
    return queue_.status().failures() > 0 || queue_.status().stalls() > 0 || queue_.status().deferrals() > 0;
  }

  // A message that was waiting when an owner or host failed may be what crashed it. So it runs alone, and only after a
  // commit has counted the attempt.
  bool IsSuspect(uint64_t sequence) const { return sequence <= suspect_through_; }
  // For a first message that is a suspect: whether it may run now.
  bool PrepareSuspect(const ActorTime& now);

  // What became of the first message. A turn that stalled could not send its messages.
  void OnHandled(const CallResult& result, const ActorTime& now);
  // `turn` says when to try again.
  void OnFailed(const absl::Status& error, const pb::TurnResult& turn, const ActorTime& now);
  void OnStalled(const absl::Status& error, const ActorTime& now);
  // Its turn was discarded for lack of disk space, which counts as no attempt.
  void OnPostponed();
  // No turn ran, or none whose result is known. Repeating either of these writes nothing, unless a turn may have run.
  void OnHostFailed(const absl::Status& error);
  // No host has had its handler for the time `waited`. Returns whether it waits longer.
  bool OnNoHandler(const absl::Status& error, Duration waited, const ActorTime& now);

 private:
  std::optional<CallResult> AcceptTell(const pb::OwnerCall& tell, const ActorTime& now);
  std::optional<CallResult> AcceptDelivery(const pb::OwnerCall& delivery, const ActorTime& now);
  std::optional<CallResult> ResolveDeadLetter(const pb::OwnerCall& call, const ActorTime& now);
  absl::Status AdmitMessages();
  void Pause(const absl::Status& error, Duration pause, const ActorTime& now);
  void NoteError(const absl::Status& error);
  void GiveUp(const absl::Status& error, const ActorTime& now);
  void Remove(uint64_t sequence);

  ActorRecord& record_;
  Outbox& outbox_;
  MessageQueue queue_;
  uint64_t suspect_through_ = 0;
  uint64_t start_batch_ = 0;  // the batch that counts the first message's next attempt, if any
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_INBOX_H_
