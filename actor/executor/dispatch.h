// Dispatch: the choice of threads for an actor's turns, for actors that do not want to share the threads of all others.
//
//   system.Spawn<Journal>({.dispatch = Dispatch::Pinned("journal")});       // its handlers may block
//
//   ThreadExecutor executor({.dispatchers = {{.name = "reports", .workers = 2}}});
//   system.Spawn<Report>({.dispatch = Dispatch::Named("reports")});          // long turns, beside all others
//
// All else is the same for every choice: mailbox, asks, timers, watches, supervision. Under an executor without
// threads, such as the deterministic one, the choice has no effect.
#ifndef TROUPE_ACTOR_EXECUTOR_DISPATCH_H_
#define TROUPE_ACTOR_EXECUTOR_DISPATCH_H_

#include <cstdint>
#include <string_view>

namespace troupe {

class Executor;

// The name is not copied. It must stay valid for as long as actors are spawned with this Dispatch, which pools (pool.h)
// and supervisors do later, so a literal is best. An actor that finds no place never begins: it terminates at once, and
// its watchers are told why: kResourceExhausted (no more pinned threads) or kNotFound (no dispatcher of that name).
class Dispatch {
 public:
  enum class Where : uint8_t { kShared, kPinned, kNamed, kPool = kNamed };

  // The workers that all actors share.
  constexpr Dispatch() = default;

  // A thread of the actor's own, which ends with the actor. `name` (its first 15 bytes) is what debuggers show. The
  // actor's handlers may block and may Wait for answers, since they hold up no other actor. They must not wait for this
  // very actor, and code that also runs under the deterministic executor cannot Wait in a turn at all.
  // ThreadExecutorOptions limits the number of pinned threads.
  static constexpr Dispatch Pinned(std::string_view name = "pinned") { return Dispatch(Where::kPinned, name); }

  // The workers of a dispatcher that ThreadExecutorOptions declares, for a class of actors whose turns are long. These
  // actors hold up only each other; a Wait stays forbidden.
  static constexpr Dispatch Named(std::string_view name) { return Dispatch(Where::kNamed, name); }

  constexpr Where where() const { return where_; }
  constexpr std::string_view name() const { return name_; }

  // For the system, which finds the place of one spawned actor. Null means the executor that all actors share.
  Executor* place() const { return place_; }
  void set_place(Executor* place) { place_ = place; }

 private:
  constexpr Dispatch(Where where, std::string_view name) : where_(where), name_(name) {}

  Where where_ = Where::kShared;
  std::string_view name_;
  Executor* place_ = nullptr;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_EXECUTOR_DISPATCH_H_
