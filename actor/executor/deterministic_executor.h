// Actors without threads: one seed decides the order of everything, time moves only when nothing else is left to do,
// and the same seed gives the same run to the last event. A whole cluster runs in one Simulator: each node has a
// DeterministicExecutor, and all of these share the Simulator.
//
//   Simulator simulator(/*seed=*/7);
//   DeterministicExecutor executor(simulator, /*node=*/1);
//   ActorSystem system(executor);
//   ... system.Spawn, Ask(...).Then ...
//   simulator.RunFor(absl::Seconds(1));
//
// A step is one message of one ready actor, chosen by the seed among all ready actors of all nodes, or an event that is
// due at this very moment. When nothing is ready, the clock moves to the earliest event: a timer, the end of blocking
// work, or an event that the test put in. Events of one instant come in a seeded order.
//
// A test may hold up one actor of its choice (Pause, Resume, Slow) or give it its next message by hand (StepOne), while
// everything else goes on.
//
// The trace hash is a rolling hash over every step: virtual time, node, kind, payload. If two runs of one seed differ
// in it, there is a bug: something depends on an order that the seed does not decide, such as the order of a hash map
// or of addresses.
#ifndef TROUPE_ACTOR_EXECUTOR_DETERMINISTIC_EXECUTOR_H_
#define TROUPE_ACTOR_EXECUTOR_DETERMINISTIC_EXECUTOR_H_

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "actor/base/random.h"
#include "actor/executor/executor.h"
#include "actor/executor/this_worker.h"

namespace troupe {

// Not thread-safe: everything happens on the thread that calls Run*.
class Simulator {
 public:
  // The kinds of steps in the trace. The numbers are part of the hash: add new ones at the end, and never change one.
  enum class Kind : uint8_t { kTurn = 1, kTimer = 2, kBlockingDone = 3, kEvent = 4, kNote = 5, kDelay = 6 };
  using EventId = uint64_t;

  explicit Simulator(uint64_t seed);

  Instant Now() const { return now_; }
  uint64_t seed() const { return seed_; }
  // A random stream for one purpose, so that draws for one purpose do not shift those for another.
  Random StreamFor(std::string_view purpose) const { return root_.Split(purpose); }

  // Calls back at `when`, or now if that has passed. Node 0 belongs to no executor: links, test plans and faults use
  // it.
  EventId At(Instant when, uint32_t node, Kind kind, absl::AnyInvocable<void()> callback);
  bool Cancel(EventId id);
  void MakeReady(uint32_t node, Runnable& runnable);
  // Drops all that a node has ready, and all its events. For DeterministicExecutor::Stop, which also refuses new ones.
  void DropNode(uint32_t node);
  // Holds up the whole node for a while, as SIGSTOP does with a process: it takes no turn, and its events come late.
  void Freeze(uint32_t node, Duration duration);

  // Control over one Runnable: an actor, named by its executor's node and its id (testkit.h has the same by address). A
  // paused actor takes no turn and its mail waits, while time and all other actors go on.
  void Pause(uint32_t node, uint64_t id);
  void Resume(uint32_t node, uint64_t id);
  // From now on each message to this actor waits for `delay` before it is handled; zero ends that.
  void Slow(uint32_t node, uint64_t id, Duration delay);
  // Gives the actor a turn of one message now, paused or not. Returns false if it has nothing to do.
  bool StepOne(uint32_t node, uint64_t id);

  // Takes one step. Returns false if nothing is left to do, now or later.
  bool Step();
  // Steps until the condition holds. Returns false if it does not hold within `limit` of virtual time.
  bool RunUntil(const std::function<bool()>& condition, Duration limit);
  // Steps until this much time has passed and everything due by then is done.
  void RunFor(Duration duration);

  // Adds something of the caller's to the trace hash, such as the content of a message on a link.
  void Note(uint32_t node, uint64_t payload) { Trace(Kind::kNote, node, payload); }
  uint64_t trace_hash() const { return trace_hash_; }
  uint64_t steps() const { return steps_; }

 private:
  struct Event {
    uint32_t node = 0;
    Kind kind = Kind::kEvent;
    absl::AnyInvocable<void()> callback;
  };
  struct Ready {
    uint32_t node = 0;
    Runnable* runnable = nullptr;
  };
  struct EventKey {
    Instant when;
    uint64_t tie = 0;  // drawn from the seed, so that events of one instant are shuffled
    EventId id = 0;
    friend auto operator<=>(const EventKey&, const EventKey&) = default;
  };

  // The means by which a test holds up one Runnable.
  struct Control {
    bool paused = false;
    Duration delay;
    EventId wait = 0;          // the event that ends the delay; 0 if there is none
    Runnable* held = nullptr;  // ready, but held up by the pause or the delay; null if it is not ready
  };
  using ControlKey = std::pair<uint32_t, uint64_t>;

  // Returns true if the Runnable is held up and must not become ready.
  bool HoldUp(uint32_t node, Runnable& runnable);
  void LetGo(const ControlKey& key, Control& control);
  void PushReady(const Ready& ready);
  bool Frozen(uint32_t node) const;
  // Takes a Runnable out of ready_; null if it is not there.
  Runnable* TakeReady(const ControlKey& key);
  void RunTurn(const Ready& chosen);
  void RunReady(size_t choice);
  void RunEarliest();
  void Trace(Kind kind, uint32_t node, uint64_t payload);

  // Stands for the one worker that gives all turns, so that actors are held here as they are on threads.
  OwnerLock worker_;
  internal::Crossings crossings_;
  const uint64_t seed_;
  const Random root_;
  Random schedule_;
  Random ties_;
  Instant now_;
  EventId next_event_ = 1;
  std::map<EventKey, Event> events_;
  std::unordered_map<EventId, EventKey> event_keys_;  // no order that matters depends on this map
  std::vector<Ready> ready_;
  std::map<uint32_t, Instant> frozen_until_;
  std::vector<Ready> ready_in_frozen_;
  std::map<ControlKey, Control> controls_;
  uint64_t steps_ = 0;
  uint64_t steps_at_now_ = 0;
  uint64_t trace_hash_ = 0xCBF29CE484222325;
};

struct DeterministicExecutorOptions {
  // The bounds of the time that blocking work takes, drawn evenly. Several pieces of work at once may overtake each
  // other.
  Duration blocking_min = absl::Microseconds(50);
  Duration blocking_max = absl::Microseconds(500);
  size_t blocking_queue_limit = 4096;
};

// One node's view of a Simulator, which must outlive the executor.
class DeterministicExecutor final : public Executor {
 public:
  DeterministicExecutor(Simulator& simulator, uint32_t node, DeterministicExecutorOptions options = {});
  ~DeterministicExecutor() override { Stop(); }

  Instant Now() const override { return simulator_.Now(); }
  // The time of day begins in 1970 and moves with the simulator's time. A test may make this node's time of day jump.
  absl::Time WallTime() const override { return Executor::WallTime() + wall_offset_; }
  void SetWallTime(absl::Time now) { wall_offset_ = now - Executor::WallTime(); }
  uint32_t node() const { return node_; }
  // Returns a seed made of the simulator's seed and the node's number, so each node has its own.
  uint64_t Seed() override;
  void Schedule(Runnable& runnable) override;
  // The end of the batch is one of the ready things among which the seed chooses, so it comes before time moves.
  void AtEndOfTurn(std::shared_ptr<EndOfTurnHook> hook) override;
  [[nodiscard]] bool RunBlocking(absl::AnyInvocable<void()> work) override;
  TimerId RunAt(Instant when, absl::AnyInvocable<void()> callback) override;
  bool CancelTimer(TimerId id) override { return simulator_.Cancel(id); }
  void Arm(Deadline& deadline, Instant when) override;
  void Disarm(Deadline& deadline) override { simulator_.Cancel(deadline.timer_); }
  void Stop() override;

 private:
  class BatchEnd final : public Runnable {
   public:
    void RunTurn(int) override { hooks.Run(); }
    uint64_t trace_id() const override { return UINT64_MAX; }
    EndOfTurnHooks hooks;
  };

  Simulator& simulator_;
  const uint32_t node_;
  const DeterministicExecutorOptions options_;
  Random latency_;
  size_t blocking_in_flight_ = 0;
  absl::Duration wall_offset_;
  BatchEnd batch_end_;
  internal::CallbackGuard blocking_guard_{"blocking work"};
  internal::CallbackGuard timer_guard_{"a timer's callback"};
  bool stopped_ = false;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_DETERMINISTIC_EXECUTOR_H_
