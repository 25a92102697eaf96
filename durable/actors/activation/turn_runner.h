// Orders an actor's turns, and has a host run them. Turns run on state that is not committed yet, but no reply and no
// message leaves before it is. Pure.
//
// It has at most one batch. These are its phases, and what follows each:
//
//   kIdle       there is none                     kAtHost when a turn can run
//   kAtHost     a request is outstanding          kApplying with results or a heartbeat; kForming after a refusal or
//                                                 withdrawal; kIdle after a failure
//   kApplying   results wait for space            kAtHost if the host has more; kForming with a reserved place;
//                                                 otherwise kIdle
//   kForming    the last batch has run nothing    kAtHost; kIdle if no turn is left
//   kCancelled  the actor was deleted in kAtHost  kIdle with the reply
//
// A *place* is one of a host's concurrency slots. A *suspect* is a message or ask that may have crashed a host. An
// *abandoned run* is a handler that still runs after its turn was cancelled. See docs/internals/durable-actors.md.
//
// Each batch names the state that it follows, and a host replaces an instance that has another. An actor that is not
// durable is bound to its last host instead. If a nested ask is refused as overload, or has not begun after half of its
// timeout or 5 s, the turns that wait for it are told, and their failure counts no attempt; see ReportDelay and
// Inbox::OnAskDelayed.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_TURN_RUNNER_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_TURN_RUNNER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "durable/actors/activation/host_backoff.h"
#include "durable/actors/activation/row_loader.h"
#include "durable/actors/activation/turn_effects.h"
#include "durable/actors/actor_limits.h"

namespace troupe::durable {

// The one instance that may run an actor's next turn.
struct InstanceRef {
  uint64_t state = 0;                                // the number of a durable actor's state; 0 if no instance has that
  std::shared_ptr<const pb::HostId> host = nullptr;  // as TurnBatch.last_host
  uint64_t idle_timeout_ms = 0;
};

// The batch that an idle TurnRunner would form for this call of an actor that is not durable.
pb::TurnBatch BatchOfDirectCall(WaitingCall& call, OwnerIdentity& owner, int64_t wall_ms);

class TurnRunner {
 public:
  TurnRunner(bool durable, OwnerIdentity& owner, ActorRecord& record, WaitingCalls& calls, Inbox& inbox,
             TurnEffects& effects, RunDriver& run)
      : durable_(durable), owner_(owner), record_(record), calls_(calls), inbox_(inbox), effects_(effects), run_(run) {}

  void SetHosts(HostsVersion hosts) { backoff_.SetHosts(hosts); }
  // The next turns, or the request for further results of the last ones. With `checks_state`, a suspended actor that
  // has no turn to run has a host try to load its state.
  std::optional<pb::TurnBatch> NextBatch(const ActorTime& now, bool checks_state);
  // The only waiting call is at its host already, in the BatchOfDirectCall.
  void AdoptDirectCall();
  // True once for a batch that may be waiting for a place under needs that have changed.
  bool TakeWithdrawal();
  void OnResults(absl::StatusOr<pb::TurnResults>&& results, const ActorTime& now);
  // Applies results while there is space for their effects.
  void ApplyResults(const ActorTime& now);
  // Carries out a SKIP. Gives nothing while it waits for a row.
  std::optional<CallResult> Skip(uint64_t sequence, const ActorTime& now);
  // A delivery has just brought the inbox's only message. Applies what has become of its sender's direct attempt.
  void AdoptFirstAttempt(const pb::OwnerCall& delivery, const ActorTime& now);
  // Answers a withdrawn request, unless a host may be running it.
  void CancelWithdrawn(const ActorTime& now);
  // The actor is being deleted, or has become a run. The results of a batch in flight are ignored.
  void Reset();
  void CheckInvariants() const;

  bool idle() const { return phase_ == Phase::kIdle; }
  bool has_batch() const { return phase_ == Phase::kAtHost || phase_ == Phase::kApplying; }
  bool running() const { return has_batch() && batch_.begun; }
  bool runs_ask() const { return running() && !batch_.inbox_is_first(); }
  bool loads_rows() const { return rows_.loading(); }
  const HostBackoff& backoff() const { return backoff_; }
  const InstanceRef& instance() const { return instance_; }
  void set_instance(InstanceRef instance) { instance_ = std::move(instance); }

 private:
  enum class Phase : uint8_t { kIdle, kForming, kAtHost, kApplying, kCancelled };
  struct Turn {
    bool queued = false;  // It handles a message from the inbox, and not an ask.
    uint64_t number = 0;  // The message's sequence number, or the ask's WaitingCall::number.
    bool operator==(const Turn&) const = default;
  };
  struct Batch {
    enum class Purpose : uint8_t {
      kTurns,
      kReservation,  // It has no turns, and reserves a place for the suspect at the front of the inbox.
      kStateCheck,   // It has no turns, and asks whether a host can load the state of a suspended actor.
    };
    Purpose purpose = Purpose::kTurns;
    std::vector<Turn> turns;    // The turns whose results are still to be applied.
    size_t sent_turns = 0;      // How many turns it had when it was sent.
    uint64_t state_before = 0;  // The value to which `instance_.state` returns if the host runs nothing.
    uint32_t priority = 0;      // The priority with which it was sent; see PriorityOf.
    uint32_t crashes = 0;       // How many hosts were lost while they had its turn; 0 unless that is a suspect.
    bool only_waits = false;    // It runs nothing, and waits for an abandoned run of its queued message to end.
    bool begun = false;         // The host's last reply has said that it no longer waits for a place.
    bool withdrawn = false;     // TakeWithdrawal has returned true since the last request to the host.
    bool inbox_is_first() const { return turns.empty() || turns.front().queued; }
  };
  // While two versions of a program run, some hosts cannot run a turn. The next batch then avoids those hosts.
  struct Refusals {
    Turn turn;                     // The first turn of the refused batches.
    HostIds hosts = {};            // The hosts that have refused it so far.
    pb::TurnResults closest = {};  // The refusal that explains best why no host could run it.
    // No host is left, so the next batch waits at the node that still has an abandoned run of the turn.
    bool awaits_abandoned_run = false;
  };

  bool has_place() const { return phase_ == Phase::kForming && results_.has_place(); }
  bool AwaitsAbandonedRun(Turn turn) const;

  // Forming a batch. FormBatch returns false if there is nothing to send now.
  bool FormBatch(pb::TurnBatch& wire, const ActorTime& now, bool checks_state);
  void SelectTurns(Batch& batch, pb::TurnBatch& wire, const ActorTime& now);
  // These two return false if the batch takes no further turn. SelectAsk advances `ask` if it has dealt with it.
  bool SelectQueued(const MessageQueue::Item& item, Batch& batch, pb::TurnBatch& wire, const ActorTime& now);
  bool SelectAsk(WaitingCalls::List::iterator& ask, Batch& batch, pb::TurnBatch& wire, const ActorTime& now);
  // Returns whether the suspect may run in this batch.
  bool PrepareSuspect(const pb::QueuedMessage& message, Batch& batch, pb::TurnBatch& wire, const ActorTime& now);
  Turn FirstTurn() const;
  void DescribeScheduling(pb::TurnBatch& wire, const ActorTime& now);
  void DescribeState(pb::TurnBatch& wire);
  // Whether the batch should be formed again, unless it has begun.
  bool IsOutdated() const;

  // Handling a host's reply.
  void OnNothingRan(const ActorTime& now);
  // The host has started no handler for the turns after the batch's first `started_turns`.
  void DiscountStartsAfter(size_t started_turns);
  void OnAccepted();
  void OnNoHostLeft(const ActorTime& now);
  void AwaitAbandonedRun();
  void FailUndecodableTurn(const absl::Status& error);
  void OnSuspended(const absl::Status& error, const ActorTime& now);
  void OnNoHandler(absl::Status&& error, const ActorTime& now);
  void OnHostFailed(const absl::Status& error, const ActorTime& now);
  // Gives the error for an ask whose host was lost.
  absl::Status CountCrash(const pb::OwnerCall& ask, const absl::Status& error, const ActorTime& now);

  const bool durable_;
  OwnerIdentity& owner_;
  ActorRecord& record_;
  WaitingCalls& calls_;
  Inbox& inbox_;
  TurnEffects& effects_;
  RunDriver& run_;
  Phase phase_ = Phase::kIdle;
  // The current batch. In kForming it is the last one, which has run no turn and whose purpose the next takes up.
  Batch batch_;
  pb::TurnResults results_;  // The host's last reply. It is valid in kForming and kApplying.
  int applied_ = 0;          // How many results of that reply have been applied.
  // Its `state` advances when a batch is sent, and becomes 0 when the host's instance may differ from the record.
  InstanceRef instance_;
  RowLoader rows_{record_};  // Loads the data rows that the host's last reply has asked for.
  // The host's last reply has said that the next turn may run only once all earlier turns are committed.
  bool needs_commit_ = false;
  // The limit for the next batch. It drops to 1 when results are discarded, since that is likely to happen again, and
  // doubles with each later reply that has results or is a heartbeat.
  size_t max_turns_ = kMaxTurnsInBatch;
  // Null until a host refuses a batch, and again once a host accepts one or another turn comes first.
  std::unique_ptr<Refusals> refusals_;
  HostBackoff backoff_;
  // The error that began the current pause of `backoff_`. Asks that would have to wait behind the inbox fail with it.
  absl::Status host_error_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_TURN_RUNNER_H_
