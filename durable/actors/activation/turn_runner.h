// Orders an actor's turns, has its host run them, and adds their effects to the open batch. Turns run on state that is
// not committed yet, but no reply and no message leaves before it is. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_TURN_RUNNER_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_TURN_RUNNER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "durable/actors/activation/actor_record.h"
#include "durable/actors/activation/host_backoff.h"
#include "durable/actors/activation/host_search.h"
#include "durable/actors/activation/inbox.h"
#include "durable/actors/activation/outbox.h"
#include "durable/actors/activation/row_loader.h"
#include "durable/actors/activation/waiting_calls.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

using AskId = std::pair<uint64_t, uint64_t>;

// Shared by the activations of one owner.
struct OwnerIdentity {
  uint64_t token = 0;
  uint64_t last_state = 0;
  // How many hosts were lost while they had an ask. It outlasts the call, since the router retries it.
  std::map<AskId, uint32_t> crashes = {};
  int64_t crashes_expire_ms = 0;
  // Whether the cluster's version allows a row with several events.
  bool shares_event_rows = false;
  // Whether it allows marking an actor as suspended.
  bool marks_suspensions = false;
};

class TurnRunner {
 public:
  TurnRunner(bool durable, OwnerIdentity& owner, ActorRecord& record, WaitingCalls& calls, Inbox& inbox, Outbox& outbox)
      : durable_(durable), owner_(owner), record_(record), calls_(calls), inbox_(inbox), outbox_(outbox) {}

  // `host_state` is the number of this state if the host has it, and otherwise 0.
  void Load(std::vector<actor::v1::Event> events, uint64_t host_state);

  void SetHosts(HostsVersion hosts) { backoff_.SetHosts(hosts); }
  // The next turns, or the request for further results of the last ones.
  std::optional<pb::TurnBatch> NextBatch(const ActorTime& now);
  void OnResults(absl::StatusOr<pb::TurnResults> results, const ActorTime& now);
  // Applies results while the open batch has space.
  void ApplyResults(const ActorTime& now);
  // The tells that may be sent now. Each is given only once.
  std::vector<actor::v1::Call> TakeTells() {
    return durable_ ? record_.commits().TakeTells() : std::exchange(tells_, {});
  }

  // Has a host try to load the state of a suspended actor that has no turn to run.
  void CheckSuspension() {
    if (!busy_) checks_suspension_ = record_.head().has_suspension();
  }
  // Carries out a SKIP. Gives nothing while it waits for a row.
  std::optional<CallResult> Skip(uint64_t sequence, const ActorTime& now);
  // The actor is being deleted. The results of a batch in flight are ignored.
  void Reset();

  bool busy() const { return busy_; }
  bool loads_rows() const { return rows_.loading(); }
  const HostBackoff& backoff() const { return backoff_; }
  bool pinned() const { return search_.pinned(); }
  // Whether the inbox waits for disk space. Asks pass it meanwhile.
  bool inbox_postponed() const { return record_.shortage().total || inbox_needs_space_; }
  uint64_t host_state() const { return host_state_; }
  // The events after the snapshot.
  const std::vector<actor::v1::Event>& events() const { return events_; }

 private:
  static constexpr size_t kMaxTurnsInBatch = 64;

  // These return false if the batch takes no further turn.
  bool SelectQueued(const MessageQueue::Item& item, pb::TurnBatch& batch, const ActorTime& now);
  bool SelectAsk(WaitingCalls::List::iterator& ask, pb::TurnBatch& batch, const ActorTime& now);
  void SelectTurns(pb::TurnBatch& batch, const ActorTime& now);
  pb::TurnBatch Resumption();
  // These return false if the host's state is no longer this actor's.
  bool ApplyAsk(pb::TurnResult& turn, const ActorTime& now);
  bool ApplyQueued(uint64_t sequence, pb::TurnResult& turn, const ActorTime& now);
  absl::Status CheckOutbox(const pb::TurnResult& turn, bool responds) const;
  bool AddsData(const actor::v1::Call& call, const pb::TurnResult& turn, bool queued) const;
  void ApplyEffects(pb::TurnResult& turn, const ActorTime& now);
  void ApplyEvents(pb::TurnResult& turn);
  void OnNoHostLeft(const ActorTime& now);
  void OnHostFailed(const absl::Status& error, const ActorTime& now);
  // Gives the error for an ask whose host was lost.
  absl::Status CountCrash(const pb::OwnerCall& ask, const absl::Status& error, const ActorTime& now);
  bool InboxIsFirst() const { return running_.empty() || running_.front() != 0; }
  // `needed_rows` are those that the next batch must carry.
  void EndBatch(std::vector<uint64_t> needed_rows = {});

  const bool durable_;
  OwnerIdentity& owner_;
  ActorRecord& record_;
  WaitingCalls& calls_;
  Inbox& inbox_;
  Outbox& outbox_;
  std::vector<actor::v1::Event> events_;
  RowLoader rows_{record_};
  std::vector<actor::v1::Call> tells_;  // if the actor is not durable

  bool busy_ = false;
  bool ignores_results_ = false;
  bool checks_suspension_ = false;
  // For each turn that is left of the batch: its sequence number in the inbox, or 0 for the next ask.
  std::vector<uint64_t> running_;
  std::optional<pb::TurnResults> results_;
  int applied_ = 0;
  std::optional<pb::BatchHandle> unfinished_;  // until the host is asked again
  uint64_t host_state_ = 0;
  uint64_t host_state_before_ = 0;
  uint64_t effects_batch_ = 0;  // the last batch with a turn's effects
  bool needs_commit_ = false;
  bool inbox_needs_space_ = false;
  size_t max_turns_ = kMaxTurnsInBatch;  // small after results were discarded, which is likely to happen again
  HostSearch search_{durable_};
  HostBackoff backoff_;
  absl::Status host_error_;  // for the asks behind an inbox that backs off
  // Counting a suspect's start takes a commit. So after a failure, a batch without turns first waits for a host
  // that can run it.
  enum class Probe : uint8_t { kNotNeeded, kNeeded, kSelected } probe_ = Probe::kNotNeeded;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_TURN_RUNNER_H_
