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
// Each batch names the state that it follows, and a host replaces an instance that has another. An actor that is not
// durable is bound to its last host instead. If a nested ask is refused as overload, or has not begun after half of its
// timeout or 5 s, the turns that wait for it are told, and their failure counts no attempt.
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
             TurnEffects& effects)
      : durable_(durable), owner_(owner), record_(record), calls_(calls), inbox_(inbox), effects_(effects) {}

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
  // The actor is being deleted. The results of a batch in flight are ignored.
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
    bool queued = false;
    uint64_t number = 0;  // in the inbox, or that of the ask
    bool operator==(const Turn&) const = default;
  };
  struct Batch {
    enum class Purpose : uint8_t { kTurns, kReservation, kStateCheck };
    Purpose purpose = Purpose::kTurns;
    std::vector<Turn> turns;  // those whose results are still to be applied
    size_t sent_turns = 0;    // how many it had at first
    uint64_t state_before = 0;
    uint32_t priority = 0;
    uint32_t crashes = 0;
    bool only_waits = false;  // for an abandoned run of its queued message
    bool begun = false;
    bool withdrawn = false;  // since the last request
    bool inbox_is_first() const { return turns.empty() || turns.front().queued; }
  };
  // While two versions of a program run, some hosts cannot run a turn. `closest` explains best why none could.
  struct Refusals {
    Turn turn;
    HostIds hosts = {};
    pb::TurnResults closest = {};
    bool awaits_abandoned_run = false;
  };

  bool has_place() const { return phase_ == Phase::kForming && results_.has_place(); }
  bool AwaitsAbandonedRun(Turn turn) const;
  void SelectTurns(Batch& batch, pb::TurnBatch& wire, const ActorTime& now);
  // These return false if the batch takes no further turn.
  bool SelectQueued(const MessageQueue::Item& item, Batch& batch, pb::TurnBatch& wire, const ActorTime& now);
  bool SelectAsk(WaitingCalls::List::iterator& ask, Batch& batch, pb::TurnBatch& wire, const ActorTime& now);
  Turn FirstTurn() const;
  void Describe(pb::TurnBatch& wire, const ActorTime& now);
  bool IsOutdated() const;
  // The host has started no handler for the turns after the batch's first `started_turns`.
  void DiscountStartsAfter(size_t started_turns);
  void OnAccepted();
  void OnNoHostLeft(const ActorTime& now);
  void OnHostFailed(const absl::Status& error, const ActorTime& now);
  // Gives the error for an ask whose host was lost.
  absl::Status CountCrash(const pb::OwnerCall& ask, const absl::Status& error, const ActorTime& now);

  const bool durable_;
  OwnerIdentity& owner_;
  ActorRecord& record_;
  WaitingCalls& calls_;
  Inbox& inbox_;
  TurnEffects& effects_;
  Phase phase_ = Phase::kIdle;
  Batch batch_;              // while forming, the last one: it has run no turn, and the next takes up its purpose
  pb::TurnResults results_;  // the host's last reply, while forming or applying
  int applied_ = 0;
  InstanceRef instance_;
  RowLoader rows_{record_};
  bool needs_commit_ = false;
  size_t max_turns_ = kMaxTurnsInBatch;  // small after results were discarded, which is likely to happen again
  std::unique_ptr<Refusals> refusals_;
  HostBackoff backoff_;
  absl::Status host_error_;  // for the asks behind an inbox that backs off
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_TURN_RUNNER_H_
