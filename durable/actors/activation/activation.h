// One actor at its owner, as a pure state machine. The driver gives it calls and the results of I/O, calls Advance, and
// does the I/O that this returns. After any failure of storage, it aborts the activation and makes a new one.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_ACTIVATION_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_ACTIVATION_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "durable/actors/activation/actor_record.h"
#include "durable/actors/activation/deletion.h"
#include "durable/actors/activation/inbox.h"
#include "durable/actors/activation/outbox.h"
#include "durable/actors/activation/turn_runner.h"
#include "durable/actors/activation/waiting_calls.h"
#include "durable/actors/loaded_actor.h"

namespace troupe::durable {

class Activation {
 public:
  struct Output {
    std::optional<pb::TurnBatch> turns;
    std::optional<WriteKeys> commit;
    bool check = false;  // see CommitQueue::BeginCheck
    std::vector<RowRead> reads;
    std::vector<pb::OwnerCall> deliveries;
    std::vector<actor::v1::Call> tells;
    bool lists_dead_letters = false;  // for OnDeadLetters
    bool drops_instance = false;      // at its host
    // Wake must be called at this time, which the due index may not have; 0 if there is none.
    int64_t wake_ms = 0;
  };

  // An actor that is not durable needs no Load.
  Activation(std::string name, bool durable, OwnerIdentity& owner, TypeStats& stats)
      : durable_(durable), record_(std::move(name), stats), turns_(durable, owner, record_, calls_, inbox_, outbox_) {}

  void Load(LoadedActor actor, uint64_t host_state);
  void Add(WaitingCall call) { calls_.Add(std::move(call)); }
  // `row_ms` is the time of a row in the due index, which is deleted if the head does not name it; or 0.
  void Wake(int64_t row_ms) { woken_by_ = row_ms; }
  void OnRead(const RowRead& read, ActorRecord::Row row) { record_.OnRead(read, std::move(row)); }
  void OnTurns(absl::StatusOr<pb::TurnResults> results, const ActorTime& now) {
    turns_.OnResults(std::move(results), now);
  }
  void OnDeadLetters(std::vector<std::string> keys) { deletion_.OnDeadLetters(std::move(keys)); }
  void OnDelivered(std::string target, absl::Status status) {
    outbox_.OnDelivered(std::move(target), std::move(status));
  }
  // The commit or the check has succeeded, and the head has this version.
  void OnCommitted(uint64_t version);
  // Fails all calls; the arguments are those of CommitQueue::Abort. Nothing may be called afterwards.
  void Abort(const absl::Status& error, bool unknown);

  // `hosts` may be kSomeHosts without background work, and if there is a host and no attempt has failed.
  Output Advance(const ActorTime& now, const DiskShortage& shortage = {}, HostsVersion hosts = kSomeHosts);
  std::vector<WaitingCall*> NestedAsks() { return calls_.NestedAsks(); }
  bool has_background_work() const { return !inbox_.queue().empty() || !record_.head().reminders().empty(); }

  // After Advance: whether nothing is in progress. All future work is then in the due index, unless that is overdue.
  bool idle(const ActorTime& now) const;
  // Work that has to wait leaves the actor's row in the index as it is, and that row has had its wake. So the driver
  // must call Wake at NextTimer, when a shortage may have ended, and, if it waits for a host, when the hosts change.
  bool overdue(const ActorTime& now) const {
    return record_.head().due_ms() != 0 && record_.head().due_ms() <= now.wall_ms;
  }
  bool waits_for_host(const ActorTime& now) const;
  // The first that is in the future; 0 if there is none.
  int64_t NextTimer(const ActorTime& now) const;
  // Whether Load needs no more than the head to rebuild an idle activation.
  bool is_only_head() const { return inbox_.queue().empty() && outbox_.queue().empty() && turns_.events().empty(); }
  size_t MemoryUsage() const;
  bool durable() const { return durable_; }
  const ActorRecord& record() const { return record_; }
  bool host_has_failed() const { return turns_.backoff().failed(); }
  bool has_turns_at_host() const { return turns_.busy(); }
  bool pinned() const { return turns_.pinned(); }
  uint64_t host_state() const { return turns_.host_state(); }

 private:
  void Commit(const ActorTime& now, Output& output);
  // Moves the row in the due index. Returns false if it is time to delete the head instead.
  bool UpdateDue(const ActorTime& now);
  bool InboxIsDue(const ActorTime& now) const { return !inbox_.queue().empty() && !inbox_.paused(now); }
  // Meanwhile reminders do not fire, since their ticks could only wait.
  bool HostIsMissing() const {
    return turns_.backoff().hostless() || (turns_.backoff().failed() && !inbox_.queue().empty());
  }
  int64_t TakeWakeTime(const ActorTime& now);

  const bool durable_;
  bool loaded_ = !durable_;
  ActorRecord record_;
  WaitingCalls calls_{record_};
  Outbox outbox_{record_};
  Inbox inbox_{record_, outbox_};
  TurnRunner turns_;
  Deletion deletion_{record_, calls_, inbox_, turns_};
  std::optional<int64_t> woken_by_;
  int64_t reported_timer_ = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_ACTIVATION_H_
