// An actor of this process: its mailbox, its incarnations, its place in the supervision tree.
//
// Everything that happens to the actor happens in its turns, one at a time: messages, signals of the runtime (stop,
// a child's end, a fired timer, a continuation) and supervision. Other threads only push to the mailbox.
//
// Life: starting -> running -> stopping -> terminated. A failure that ends in a restart goes from running through
// restarting (until all children are gone, and over the backoff) to starting again. In every state but running the
// user queue waits.
//
// Read next: rare_state.h (the parts that do everything besides life, turns and failures), supervision.h, cell_host.h.
#ifndef TROUPE_ACTOR_CELL_LOCAL_CELL_H_
#define TROUPE_ACTOR_CELL_LOCAL_CELL_H_

#include <atomic>
#include <coroutine>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "actor/cell/actor_info.h"
#include "actor/cell/particulars.h"
#include "actor/cell/posted_signal.h"
#include "actor/cell/spawn_options.h"
#include "actor/cell/turn_flags.h"
#include "actor/executor/executor.h"
#include "actor/mailbox/mailbox.h"
#include "actor/message/cell.h"
#include "actor/message/dead_letter.h"

namespace troupe {

class ActorBase;
class CellHost;
namespace internal {
class RareState;
}

class LocalCell : public TurnCell {
 public:
  // `parent` is null for a top-level actor. It outlives its child's last turn.
  LocalCell(CellHost& host, ActorId id, LocalCell* parent, const SpawnOptions& options);
  ~LocalCell() override;

  // Any thread may call the functions from here to RemoveName.
  bool Deliver(std::unique_ptr<Envelope> envelope) override;
  Offered Offer(std::unique_ptr<Envelope>& envelope) override;
  void AwaitRoom(Reply<void> room) override;
  bool PostSignal(std::unique_ptr<Signal> signal) override;
  // Runs `fn` in a turn. Returns false if the actor has terminated; `fn` was then destroyed unrun.
  template <typename F>
  bool Post(F fn) {
    return PostSignal(internal::MakeAs<Signal, internal::PostedSignal<F>>(std::move(fn)));
  }
  // Runs `fn` in a turn of this incarnation, guarded. If the incarnation has ended by then, destroys `fn` unrun.
  // RunInIncarnation does the same at once, for callers in the actor's turn.
  template <typename F>
  void PostToIncarnation(uint64_t incarnation, F fn) {
    Post([this, incarnation, fn = std::move(fn)]() mutable { RunInIncarnation(incarnation, [&fn] { fn(); }); });
  }
  void Stop() override;
  // Ends the actor once it has handled the user messages that wait now, and its children have then handled theirs in
  // the same way. Later messages are not handled, and the actor gets no Terminated of these children. A restart goes on
  // with the messages that are left; a Stop does not wait for them.
  void Drain();
  void AddWatcher(std::shared_ptr<Cell> watcher) override;
  void RemoveWatcher(ActorId watcher) override;
  void NotifyTerminated(ActorId who, absl::Status reason) override;
  ActorId id() const override { return id_; }
  uint64_t trace_id() const override { return id_.value; }
  bool alive() const final { return state_.load() != ActorState::kTerminated; }
  bool top_level() const { return parent_id_.value == 0; }
  std::string label() const override;
  Executor& executor() override;
  ActorInfo Info() const;
  // Adds this actor's figures to the row of its name or type, unless it has terminated.
  void AddMetrics(internal::MetricsRows& rows) const;
  virtual const std::type_info& actor_type() const = 0;
  // A number that stands for actor_type().
  virtual size_t type_slot() const = 0;
  // Returns false if the actor has terminated.
  bool AddName(const std::string& name) { return particulars_.AddName(name, type_kind()); }
  void RemoveName(const std::string& name) { particulars_.RemoveName(name, type_kind()); }

  // The system calls HoldItself and then Start, once each. The cell holds itself until its last turn.
  void Start() { turn_executor().Schedule(*this); }
  void HoldItself(std::shared_ptr<LocalCell> self) { self_ = std::move(self); }
  // The system calls this instead of Start: the actor terminates with this reason, without an incarnation.
  void Refuse(absl::Status reason);
  // Ends the actor without hooks, when the executor has stopped for good. The mail that waits becomes dead letters.
  void Abandon();
  // Null before and after the actor's life. To be called in the actor's turns, or under the lock of the system's table.
  const std::shared_ptr<LocalCell>& self() const { return self_; }
  std::shared_ptr<TurnCell> Hold() const override { return self_; }
  void RunTurn(int max_messages) override;

  // From here on, everything is for the actor's Context and its parts, and may be called only in the actor's turn.
  CellHost& host() { return host_; }
  // Null for a top-level actor. Not to be called once this actor has told its parent of its end.
  LocalCell* parent() const;
  const SpawnOptions& options() const { return particulars_.options(); }
  // Gives the actor its turns. It may be gone after the last one.
  Executor& turn_executor() const;
  Mailbox& mailbox() { return mailbox_; }
  internal::TurnFlags& flags() { return flags_; }
  internal::RareState& rare();
  uint64_t incarnation() const { return incarnation_; }
  const absl::Status& end_reason() const;
  bool running() const { return state_.load(std::memory_order_relaxed) == ActorState::kRunning; }
  bool user_queue_open() const { return running() && !flags_.user_queue_shut; }
  // A draining actor handles only the messages that waited when the draining began, and those come by Replay.
  bool takes_mail() const { return user_queue_open() && !flags_.draining; }
  bool Expired(const Envelope& envelope) const;

  // Runs a callback of the actor. Returns false if it failed; TakeFailure then returns the failure.
  template <typename F>
  [[nodiscard]] bool RunGuarded(F callback) {
    try {
      callback();
    } catch (...) {
      KeepException();
    }
    return !failure_pending_;
  }
  // Returns OK if the callback did not fail.
  absl::Status TakeFailure();
  void RunInIncarnation(uint64_t incarnation, absl::FunctionRef<void()> callback);
  void EndTurnSoon() override { flags_.turn_ends = true; }
  void Resume(internal::TaskRun& run, std::coroutine_handle<> at) override;
  std::unique_ptr<Envelope> NextInBatch(const std::type_info& envelope_type) override;
  void HandleItem(std::unique_ptr<MailboxItem> item);
  // HandleMail is for messages of others, which count as activity; HandleEnvelope is also for own timers and notices.
  void HandleMail(std::unique_ptr<Envelope> envelope);
  void HandleEnvelope(std::unique_ptr<Envelope> envelope);
  void Bury(DeadLetterReason reason, Envelope& envelope);
  // Does the rest of Bury for an envelope whose asker already has its error.
  void CountDeadLetter(DeadLetterReason reason, const Envelope& envelope);

  void Fail(absl::Status status);  // fails the current callback
  void HandleFailure(absl::Status failure);
  void KeepLastFailure(const absl::Status& failure) { particulars_.KeepLastFailure(failure); }
  void StopAfterCallback() { flags_.stop_requested = true; }
  void StopIfRequested();
  void BeginStop(absl::Status reason);
  void BeginRestart(absl::Status failure, Duration backoff);
  // Begins the incarnation that follows `after`, unless the actor has stopped or has begun that incarnation meanwhile.
  void CreateIncarnation(uint64_t after);

 protected:
  virtual std::unique_ptr<ActorBase> MakeActor() = 0;
  // Destroys the arguments for MakeActor, since there will be no further incarnation.
  virtual void DropArguments() = 0;
  // The actor has stopped and its children are gone, but its mailbox is still open. An override must lead to Terminate
  // or StartAgain, and may be called again until then.
  virtual void OnStopped() { Terminate(); }
  void Terminate();
  // Begins a new incarnation, which gets the waiting messages as after a restart.
  void StartAgain();
  uint64_t handled() const { return handled_.load(std::memory_order_relaxed); }

 private:
  friend class CellTable;
  internal::ActorKind& type_kind() const;
  internal::Figures figures() const;
  void HandleTimed(std::unique_ptr<Envelope> envelope);
  void Defer(std::unique_ptr<Envelope> envelope);
  void KeepException();
  // Answers the handler's asker with the failure, which then counts as a failure of the actor.
  void FailHandler(std::unique_ptr<Envelope> envelope, absl::Status failure);
  void BeginRequestedStop();
  OnFailure DecisionOn(const absl::Status& failure);
  void EndIncarnation();
  void OnChildTerminated(ActorId child, absl::Status escalated);
  // Goes on with a restart or stop that waits for the children, if none is left.
  void ContinueWhenChildless();
  void SetState(ActorState state) {
    state_.store(state, std::memory_order_release);
    flags_.not_running = state != ActorState::kRunning;
  }
  bool LetGo();
  bool IsPlain(const MailboxItem& item) const;
  void RunUnusualTurn(int max_messages);
  void TellSenders();
  void NoteWaiting(size_t waiting);
  void Invoke(Envelope* envelope);
  void InvokeTraced(Envelope* envelope);
  void TraceInBatch(const Envelope& envelope);
  void GoOnAfterMail(int max_messages);
  void AfterHandler(Envelope* invoked);
  bool PushHeld(MailboxItem* item, MailboxQueue queue);
  bool PushIdle(MailboxItem* item, MailboxQueue queue);
  Mailbox::PushResult PushToStack(std::unique_ptr<MailboxItem>& item, MailboxQueue queue, bool may_drop);
  bool DeliverByStack(Envelope* envelope);
  Offered OfferUnheld(std::unique_ptr<Envelope>& envelope);

  void SetEndReason(absl::Status reason);

  // There may be a million cells, so the order of the members leaves no gaps, and [[no_unique_address]] lets small ones
  // into the last gap of the large one before them. tests/actor/spawn_memory_test.cc says how large a cell may be.
  std::atomic<ActorState> state_{ActorState::kStarting};  // written in the actor's turn, read by any thread
  // Touched only in the actor's turn.
  internal::TurnFlags flags_;
  uint32_t incarnation_ = 0;  // 0 before the actor's first turn
  // These are fixed at construction.
  CellHost& host_;
  const ActorId id_;
  const ActorId parent_id_;

  [[no_unique_address]] Mailbox mailbox_;
  // Touched only in the actor's turn.
  bool senders_wait_ = false;  // for room in the mailbox
  const bool placed_;          // whether the options name an executor for the turns; fixed at construction
  std::atomic<uint32_t> mailbox_high_mark_{0};  // written in the actor's turn, read by any thread
  // Written in the actor's turn, read by any thread.
  std::atomic<uint64_t> handled_{0};
  // Touched only in the actor's turn.
  std::unique_ptr<ActorBase> actor_;
  std::unique_ptr<internal::RareState> rare_;  // null until the first use
  std::shared_ptr<LocalCell> self_;

  LocalCell* next_in_table_ = nullptr;  // guarded by the system's table
  internal::Particulars particulars_;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_CELL_LOCAL_CELL_H_
