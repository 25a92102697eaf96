// One actor at its owner, as a pure state machine. The driver gives it calls and the results of I/O, calls Advance, and
// does the I/O that this returns. After any failure of storage, it aborts the activation and makes a new one.
//
// The *head* is the actor's main row. The *due index* has a row for each actor with stored work or a timer, by which an
// owner finds actors that are not loaded. A *place* is one of a host's concurrency slots, and a type's *backlog* holds
// the actors that wait for one. See docs/internals/durable-actors.md.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_ACTIVATION_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_ACTIVATION_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "durable/actors/activation/actor_record.h"
#include "durable/actors/activation/deletion.h"
#include "durable/actors/activation/inbox.h"
#include "durable/actors/activation/outbox.h"
#include "durable/actors/activation/run_driver.h"
#include "durable/actors/activation/turn_runner.h"
#include "durable/actors/activation/waiting_calls.h"
#include "durable/actors/rows/loaded_actor.h"

namespace troupe::durable {

// What the driver knows of the world around an actor.
struct ActorConditions {
  DiskShortage shortage = {};
  // The version of the type's hosts. The driver may give kSomeHosts instead in two cases: the actor has no background
  // work, or its type has a host and no attempt to reach one has failed.
  HostsVersion hosts = kSomeHosts;
  bool backlogged = false;          // other actors of its type have waited longer for a place
  bool deposed = false;             // the shard has another owner by now
  std::string_view congested = {};  // see Outbox::congested
  uint64_t number_floor = 0;        // as in ClusterMap
  bool short_of_memory = false;     // its type has used up its share of the BacklogMemory
  uint64_t workflow_keep_ms = 0;    // as in the catalog's declaration of its type
};

// Where the next message of an inbox is on its way to a handler.
enum class InboxStage : uint8_t { kNone, kInBacklog, kAwaitsPlace, kRunning };

class Activation {
 public:
  struct Output {
    std::optional<pb::TurnBatch> turns;
    bool withdraws = false;  // the batch that was given last
    std::vector<PageRead> pages;
    std::optional<WriteKeys> commit;
    bool check = false;  // see CommitQueue::BeginCheck
    std::vector<RowRead> reads;
    std::vector<pb::OwnerCall> deliveries;
    std::vector<pb::TurnBatch> attempts;  // of other actors; see direct_attempts.h
    std::vector<actor::v1::Call> tells;
    bool holds_commit = false;        // EndHold must be called soon; see RunDriver::BeginHold
    bool lists_dead_letters = false;  // for OnDeadLetters
    bool drops_instance = false;      // at its host
    // Wake must be called at this time, which the due index may not have; 0 if there is none.
    int64_t wake_ms = 0;
  };

  // An actor that is not durable needs no Load.
  Activation(std::string name, bool durable, OwnerIdentity& owner, TypeStats& stats)
      : durable_(durable),
        record_(std::move(name), owner, stats),
        turns_(durable, owner, record_, calls_, inbox_, effects_, run_) {}

  // See Inbox::Load for `in_process`.
  absl::Status Load(LoadedActor actor, bool in_process = false);
  void set_instance(InstanceRef instance) { turns_.set_instance(std::move(instance)); }
  void Add(WaitingCall&& call) { calls_.Add(std::move(call)); }
  // For a new activation, whose first call is at its host already; see BatchOfDirectCall. OnTurns must follow.
  void AdoptDirectCall(WaitingCall&& call) {
    calls_.Add(std::move(call));
    turns_.AdoptDirectCall();
  }
  // `row_ms` is the time of a row in the due index, which is deleted if the head does not name it; or 0.
  void Wake(int64_t row_ms) { woken_by_ = row_ms; }
  void OnRead(const RowRead& read, ActorRecord::Row row) { record_.OnRead(read, std::move(row)); }
  void OnTurns(absl::StatusOr<pb::TurnResults>&& results, const ActorTime& now) {
    turns_.OnResults(std::move(results), now);
  }
  absl::Status OnPage(const PageRead& read, std::vector<pb::QueuedMessage> messages);
  void OnDeadLetters(std::vector<std::string> keys) { deletion_.OnDeadLetters(std::move(keys)); }
  void OnDelivered(std::string target, absl::Status status) {
    outbox_.OnDelivered(std::move(target), std::move(status));
  }
  void OnAttempted(const std::string& target, absl::StatusOr<pb::TurnResults> results) {
    outbox_.OnAttempted(target, std::move(results));
  }
  bool holds_commit() const { return holds_commit_; }
  void EndHold() { run_.EndHold(); }
  // The commit or the check has succeeded, and the head has this version.
  void OnCommitted(uint64_t version);
  // Fails all calls; the arguments are those of CommitQueue::Abort. Nothing may be called afterwards.
  void Abort(const absl::Status& error, bool unknown);

  Output Advance(const ActorTime& now, const ActorConditions& conditions = {});
  // What holds after each Advance, whatever is stored and whatever a host replies.
  void CheckInvariants(const ActorTime& now) const;
  std::vector<WaitingCall*> NestedAsks() { return calls_.NestedAsks(); }
  const WaitingCall* running_ask() const { return turns_.runs_ask() ? &calls_.asks().front() : nullptr; }
  void OnAskDelayed() {
    if (!turns_.runs_ask()) inbox_.OnAskDelayed();
  }
  bool has_background_work() const { return !inbox_.empty() || !record_.head().reminders().empty(); }

  // After Advance: whether nothing is in progress. All future work is then in the due index, unless that is overdue.
  bool idle(const ActorTime& now) const;
  // Work that has to wait leaves the actor's row in the index as it is, and that row has had its wake. So the driver
  // must call Wake at NextTimer, when a shortage may have ended, and, if it waits for a host, when the hosts change.
  bool overdue(const ActorTime& now) const {
    return record_.head().due_ms() != 0 && record_.head().due_ms() <= now.wall_ms;
  }
  bool waits_for_host(const ActorTime& now) const;
  // The earliest retry, timeout or reminder that is in the future; 0 if there is none.
  int64_t NextTimer(const ActorTime& now) const;
  // Whether Load needs no more than the head to rebuild an idle activation.
  bool is_only_head() const {
    const pb::ActorJournal& journal = record_.head().journal();
    return inbox_.empty() && outbox_.queue().empty() && journal.last() == journal.snapshot();
  }
  size_t MemoryUsage() const;
  // The memory that it holds for the sake of stored messages, with the copies in a batch; 0 if it has no such message.
  // Unlike MemoryUsage, this is cheap enough for each Advance.
  size_t BacklogMemoryUsage() const;
  // Whether it has messages to deliver, and waits for no host. That ends within the timeouts of the deliveries.
  bool only_delivers() const { return outbox_.active() && !turns_.has_batch(); }
  bool durable() const { return durable_; }
  const ActorRecord& record() const { return record_; }
  const MessageQueue& inbox() const { return inbox_.queue(); }
  const MessageQueue& outbox() const { return outbox_.queue(); }
  bool host_has_failed() const { return turns_.backoff().failed(); }
  bool has_turns_at_host() const { return turns_.has_batch(); }
  bool running() const { return turns_.running(); }
  bool has_calls() const { return !calls_.empty() || record_.commits().owes_replies(); }
  const InstanceRef& instance() const { return turns_.instance(); }
  bool loaded() const { return loaded_; }
  // The driver must wake an actor that is kInBacklog when its turn has come. Its row is at kDueForPlace.
  InboxStage stage(const ActorTime& now) const;
  Instant first_deadline() const {
    return calls_.asks().empty() ? Instant::Never() : calls_.asks().front().reply.deadline();
  }
  uint64_t HarmlessStart() const { return inbox_.HarmlessStart(); }

 private:
  // The steps of Advance.
  void AdvanceQueues(const ActorTime& now, const ActorConditions& conditions, Output& output);
  void AdvanceNonDurable(const ActorTime& now, const ActorConditions& conditions, Output& output);
  void AdvanceRun();
  void DeleteStrayDueRow();
  void AdmitCalls(const ActorTime& now);
  void StartTurns(const ActorTime& now, const ActorConditions& conditions, Output& output);
  void Commit(const ActorTime& now, Output& output);
  void RequestReads(Output& output);

  // Moves the row in the due index. Returns false if it is time to delete the head instead.
  bool UpdateDue(const ActorTime& now);
  // The time for the row of an actor that has data or work; 0 if it needs no row.
  int64_t NextDueTime(const ActorTime& now) const;
  bool InboxIsDue(const ActorTime& now) const { return !inbox_.empty() && !inbox_.paused(now); }
  bool InboxCanRun(const ActorTime& now) const;
  // Whether nothing is lost if no owner loads the actor until there is a place for it.
  bool NeedsOnlyPlace() const;
  // While this holds, reminders fire only ahead of new calls, since their ticks could only wait.
  bool HostIsMissing() const { return turns_.backoff().hostless() || (turns_.backoff().failed() && !inbox_.empty()); }
  // The memory of the messages and events that are loaded.
  size_t BytesOfRows() const;
  // Gives Output::wake_ms.
  int64_t TakeWakeTime(const ActorTime& now);

  const bool durable_;
  bool loaded_ = !durable_;  // Set by Load. Until then, calls only collect.
  // The last Advance has held the inbox back, because other actors of the type have waited longer for a place.
  bool in_backlog_ = false;
  // The last Advance has held the inbox back until the outbox is delivered, because memory is short.
  bool delivers_first_ = false;
  // The last Advance has begun no commit, because the run's replay is about to add to it.
  bool holds_commit_ = false;
  ActorRecord record_;
  WaitingCalls calls_{record_};
  Outbox outbox_{record_};
  Inbox inbox_{record_, outbox_};
  RunDriver run_{record_, inbox_, outbox_};
  TurnEffects effects_{durable_, record_, calls_, inbox_, outbox_, run_};
  TurnRunner turns_;
  Deletion deletion_{record_, calls_, inbox_, turns_, run_};
  // The argument of Wake, from that call until the end of the next Advance of the loaded actor.
  std::optional<int64_t> woken_by_;
  // The timer that the driver was given last while the actor was busy and overdue, so that each Advance does not report
  // it again. It is 0 at other times.
  int64_t reported_timer_ = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_ACTIVATION_H_
