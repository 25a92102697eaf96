// The front door of actor/system: the actors of one process as a whole. An ActorSystem spawns top-level actors, knows
// all actors and their names, and ends them in order.
//
// The path of a Spawn: FindPlace asks the executor for the actor's threads (Dispatch), a SpawnedCell is made that keeps
// the constructor's arguments for restarts, and the CellHost, which holds what all actors share, lists it. The actor is
// constructed and its Started hook runs in its first turn.
//
// Read next: ../cell/cell_host.h (what the actors share), ../cell/spawn_options.h (mailbox, restarts, threads),
// coordinated_shutdown.h (an end in phases), actor_types.h (actors by TYPE:ID).
#ifndef TROUPE_ACTOR_SYSTEM_ACTOR_SYSTEM_H_
#define TROUPE_ACTOR_SYSTEM_ACTOR_SYSTEM_H_

#include <atomic>
#include <concepts>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <typeinfo>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/callback_guard.h"
#include "actor/base/log_limit.h"
#include "actor/cell/cell_host.h"
#include "actor/cell/local_cell.h"
#include "actor/cell/name_table.h"
#include "actor/executor/executor.h"
#include "actor/executor/home_process.h"
#include "actor/executor/stall_detector.h"
#include "actor/message/address.h"
#include "actor/message/dead_letter.h"
#include "actor/metrics/actor_metrics.h"
#include "actor/system/actor_types.h"

namespace troupe {

template <typename A, typename... Args>
class SpawnedCell;

struct ActorSystemStats {
  uint64_t alive = 0;
  uint64_t restarts = 0;
  uint64_t dead_letters = 0;
  uint64_t stalls = 0;  // handlers that have held a worker for too long
};

//   Threads:  any thread may call any function, except that no actor may call Shutdown.
//   Limits:   a name has 1 to 255 bytes.
//   Lifetime: an executor serves one system, which stops it in its destructor. An executor that the caller provides
//             must outlive the system. Addresses may outlive both, but may then only be destroyed: an ask
//             through one ends the process with a message.
//   Exit:     if a handler calls exit(), the destructor of a static system stops no actor.
//   Forks:    the child of a fork has none of the threads. Its asks fail at once, and its destructor stops no actor.
class ActorSystem {
 public:
  // Makes its own executor, a ThreadExecutor with one worker for each core.
  ActorSystem();
  // Randomness (the jitter of restarts) comes from the executor's seed.
  explicit ActorSystem(Executor& executor);
  // With an executor of its own, shuts down first, and waits at most 10 s for that. Then stops the executor, which
  // waits for running handlers and blocking work, and drops the rest: no hook of an actor or for dead letters is
  // called, askers get a status, and the log says how many messages were lost. Blocking work that runs until its stop
  // token ends it (Context::StopToken) ends only with its actor, so with an executor of the caller's, call Shutdown
  // first.
  ~ActorSystem();

  // Spawns a top-level actor. It is constructed from copies of the arguments, and again at each restart. After Shutdown
  // has begun, returns the address of an actor that has terminated.
  template <typename A, typename... Args>
  Address<A> Spawn(Args... args) requires std::constructible_from<A, Args...> {
    return SpawnUnder<A>(nullptr, UsualOptions(), std::move(args)...);
  }
  template <typename A, typename... Args>
  Address<A> Spawn(const SpawnOptions& options, Args... args) {
    return SpawnUnder<A>(nullptr, options, std::move(args)...);
  }

  // Registers a local name for an actor until the actor terminates. An actor may have several names. Fails with
  // kAlreadyExists if the name is taken, with kFailedPrecondition if the actor has terminated.
  template <typename A>
  absl::Status Register(const std::string& name, const Address<A>& address) {
    absl::StatusOr<Registration> registration = RegisterScoped(name, address);
    if (!registration.ok()) return registration.status();
    (*std::move(registration)).Keep();
    return absl::OkStatus();
  }
  // Like Register, but the name can be given up: only the returned Registration can do so, by a call or by its
  // destructor.
  template <typename A>
  absl::StatusOr<Registration> RegisterScoped(const std::string& name, const Address<A>& address) {
    absl::StatusOr<uint64_t> token =
        host_.names()->Register(name, std::dynamic_pointer_cast<LocalCell>(address.cell()));
    if (!token.ok()) return token.status();
    return Registration(host_.names(), name, *token);
  }
  // The actor that is registered under this name. Fails with kNotFound if there is none, with kFailedPrecondition if it
  // is not an A.
  template <typename A>
  absl::StatusOr<Address<A>> Lookup(std::string_view name) {
    absl::StatusOr<std::shared_ptr<Cell>> cell = host_.names()->Lookup(name, typeid(A));
    if (!cell.ok()) return cell.status();
    return Address<A>(*std::move(cell));
  }

  // Registers a type of actors that their first message creates, as A(id, args...), and that stop when idle. Fails with
  // kAlreadyExists, or with kInvalidArgument for a malformed type or an idle timeout that is not positive.
  template <typename A, typename... Args>
  absl::Status RegisterType(const std::string& type, const LocalTypeOptions& options = {},
                            Args... args) requires std::constructible_from<A, std::string, const Args&...> {
    static_assert(alignof(A) <= internal::kBlockGrain, "an actor is aligned to 16 bytes at most");
    auto make = [args...](std::string id) { return std::make_unique<A>(std::move(id), args...); };
    return types_->Register(type, {&typeid(A), internal::TypeSlotOf<A>(), options, std::move(make)});
  }
  // An address for TYPE:ID, which stays valid while the actor stops and starts, and never sends Terminated. Each call
  // returns an address with its own id(), so keep it to compare or unsubscribe. Fails with kNotFound for an unknown
  // type, with kFailedPrecondition if its class is not A, and with kInvalidArgument for a malformed name.
  template <typename A>
  absl::StatusOr<Address<A>> ActorFor(std::string_view name) {
    absl::StatusOr<std::shared_ptr<Cell>> cell = types_->Resolve(name, typeid(A));
    if (!cell.ok()) return cell.status();
    return Address<A>(*std::move(cell));
  }

  // The actor with this id; null if there is none, or if it has terminated.
  std::shared_ptr<LocalCell> Find(ActorId id) const { return host_.Find(id); }
  // All actors, in ascending order of their ids.
  std::vector<ActorInfo> List() const;
  ActorSystemStats stats() const;
  // Returns the counts of all actors, by name; actor_metrics.h says what this call costs. The row "actors of other
  // nodes" has the dead letters for those actors.
  SystemMetrics Metrics() const { return host_.Metrics(); }
  // The hook is called for each dead letter, on the thread that caused it, and must be quick. An exception is logged
  // and does no harm. Must be set before the first message.
  void OnDeadLetter(std::function<void(const DeadLetter&)> hook) { host_.OnDeadLetter(std::move(hook)); }

  // The hook is called for each failure of an actor, on the thread of its turn, and must be quick. An exception is
  // logged. Must be set before the first message.
  void OnActorFailure(std::function<void(const ActorFailure&)> hook) { host_.OnActorFailure(std::move(hook)); }

  // The observer is called for each handled message (message_trace.h), in the actor's turn, so on several threads at
  // once. It must be quick. An exception is logged. Must be set before the first actor is spawned.
  void OnMessage(std::function<void(const MessageTrace&)> observer) { host_.OnMessage(std::move(observer)); }

  // The hook is called for each stall (stall_detector.h), on the timers' thread, and must be quick. An exception is
  // logged. Must be set before the first message.
  void OnStall(std::function<void(const Stall&)> hook) { on_stall_ = std::move(hook); }

  // Tells all top-level actors to stop; these stop their children. terminated() says when all actors are gone.
  void BeginShutdown();
  bool terminated() const { return host_.alive() == 0; }
  // Calls BeginShutdown, and waits until all actors are gone. kDeadlineExceeded names an actor that is still there.
  absl::Status Shutdown(Duration timeout);
  // May be called after BeginShutdown. Calls back once all actors are gone: in the last actor's last turn, or at once
  // if they are gone already. The callback must be short; an exception is logged.
  void OnTerminated(absl::AnyInvocable<void()> callback) { host_.OnEmpty(std::move(callback)); }
  // A text for people: how many actors have not terminated, and which one is the first of them.
  std::string WhoIsLeft() const;

  Executor& executor() { return executor_; }

  // The things that all actors share, for other parts of the runtime.
  CellHost& host() { return host_; }
  // For contexts, which spawn children. A null parent makes a top-level actor.
  template <typename A, typename... Args>
  Address<A> SpawnUnder(LocalCell* parent, const SpawnOptions& options, Args... args) {
    if (options.dispatch.where() == Dispatch::Where::kShared) {
      return SpawnPlaced<A>(parent, options, absl::OkStatus(), std::move(args)...);
    }
    SpawnOptions with_place = options;
    absl::Status placed = host_.FindPlace(with_place.dispatch);
    return SpawnPlaced<A>(parent, with_place, std::move(placed), std::move(args)...);
  }
  // Spawns a top-level cell of the caller's own class; for the test kit.
  template <typename C, typename... Args>
  std::shared_ptr<C> SpawnCell(const SpawnOptions& options, Args&&... args) {
    const ActorId id = host_.NewId();
    auto cell = std::make_shared<C>(host_, id, nullptr, options, std::forward<Args>(args)...);
    host_.Begin(cell, nullptr, absl::OkStatus());
    return cell;
  }
  // Counts a dead letter for an actor of another node, for the layer that serves such actors.
  void CountFarDeadLetter(DeadLetterReason reason, const Cell& recipient, const Envelope& envelope) {
    host_.CountFarDeadLetter(reason, recipient, envelope);
  }

 private:
  // `placed` says whether the dispatch in the options has found its place.
  template <typename A, typename... Args>
  Address<A> SpawnPlaced(LocalCell* parent, const SpawnOptions& options, absl::Status placed, Args... args) {
    const ActorId id = host_.NewId();
    std::shared_ptr<LocalCell> cell = std::allocate_shared<SpawnedCell<A, Args...>>(
        internal::BlockAllocator<LocalCell>(), host_, id, parent, options, std::move(args)...);
    host_.Begin(cell, parent, std::move(placed));
    return Address<A>(std::move(cell));
  }
  void WatchForStalls();
  void ReportStall(const internal::StalledTurn& turn);

  const internal::HomeProcess home_;
  internal::HomePtr<Executor> own_executor_;
  Executor& executor_;
  std::function<void(const Stall&)> on_stall_;
  internal::CallbackGuard stall_guard_{"the hook for stalls"};
  LogLimit stall_log_;
  std::atomic<uint64_t> stalls_{0};
  internal::HomePtr<CellHost> own_host_ = std::make_unique<CellHost>(*this, executor_);
  CellHost& host_ = *own_host_;
  internal::HomePtr<internal::LocalTypes> types_ = std::make_unique<internal::LocalTypes>(host_);
};

// A cell that keeps the arguments from which its actor is constructed.
template <typename A, typename... Args>
class SpawnedCell final : public LocalCell {
 public:
  SpawnedCell(CellHost& host, ActorId id, LocalCell* parent, const SpawnOptions& options, Args... args)
      : LocalCell(host, id, parent, options), args_(Kept(std::move(args)...)) {}

  const std::type_info& actor_type() const override { return typeid(A); }
  size_t type_slot() const override { return internal::TypeSlotOf<A>(); }

 protected:
  std::unique_ptr<ActorBase> MakeActor() override {
    static_assert(alignof(A) <= internal::kBlockGrain, "an actor is aligned to 16 bytes at most");
    auto make = [](const Args&... args) { return std::make_unique<A>(args...); };
    if constexpr (sizeof...(Args) == 0) {
      return make();
    } else {
      return std::apply(make, *args_);
    }
  }
  void DropArguments() override {
    if constexpr (sizeof...(Args) > 0) args_.reset();
  }

 private:
  using Kept = std::tuple<Args...>;
  // Takes no memory if there are no arguments.
  [[no_unique_address]] std::conditional_t<sizeof...(Args) == 0, Kept, std::optional<Kept>> args_;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_SYSTEM_ACTOR_SYSTEM_H_
