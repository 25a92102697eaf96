// The front door of actor/testing: a test kit for users of the core. Actors under test run on one thread, in virtual
// time, in an order that a seed decides.
//
//   TEST(CashierTest, TellsTheGuestWhatTheStoreHasNot) {
//     RunSeeds(100, [](TestSystem& test) {
//       Probe<Store> store(test);      // stands in for a Store
//       Probe<Receipt, Sorry> guest(test);
//       Address<Cashier> cashier = test.system.Spawn<Cashier>(store.address(), guest.address());
//       cashier.Tell(Order{"tea"});
//       Asked<Take> asked = store.ExpectAsk<Take>();
//       EXPECT_EQ(asked.message.what, "tea");
//       asked.reply(absl::NotFoundError("no tea"));
//       EXPECT_EQ(guest.ExpectMessage<Sorry>().what, "tea");
//       guest.ExpectNoMessage(absl::Seconds(10));
//       cashier.Stop();
//       EXPECT_TRUE(guest.ExpectTerminated(cashier).ok());
//     });
//   }
//
// An expectation that is not met throws ExpectationFailed, which ends the test and says what came instead. The first
// seed that fails is printed; TROUPE_SEED=n in the environment runs that seed alone, TROUPE_SEEDS=n runs n seeds, and
// TROUPE_SEED_FACTOR=n runs n times as many as the test asks for. TROUPE_SEED_OFFSET=n skips the first n seeds.
//
// Read next: schedule_explorer.h (threads under schedules that a seed decides), model_platform.h, datadriven.h.
#ifndef TROUPE_ACTOR_TESTING_TESTKIT_H_
#define TROUPE_ACTOR_TESTING_TESTKIT_H_

#include <concepts>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <source_location>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <typeinfo>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "actor/actor.h"
#include "actor/base/type_name.h"
#include "actor/executor/deterministic_executor.h"
#include "gtest/gtest.h"

namespace troupe::testing {

struct ExpectationFailed : std::runtime_error {
  using std::runtime_error::runtime_error;
};

// An actor that the test chooses by its address, its id or its name.
class Chosen {
 public:
  template <typename A>
  Chosen(const Address<A>& address) : id_(address.id()) {}
  Chosen(ActorId id) : id_(id) {}
  Chosen(std::string_view name) : name_(name) {}
  Chosen(const char* name) : name_(name) {}

  // Throws ExpectationFailed if no actor has the name.
  uint64_t IdIn(const ActorSystem& system) const;

 private:
  ActorId id_;
  std::string name_;
};

// An actor system whose time moves by hand. A failure while it lives is reported with its seed.
class TestSystem {
 public:
  explicit TestSystem(uint64_t seed = 1, std::source_location where = std::source_location::current());

  // Runs until the answer is there, for an hour at most; the deadline of an ask ensures that it comes.
  template <typename R>
  Outcome<R> Await(Future<R> future, std::source_location where = std::source_location::current()) {
    // Shared with the callback, since the answer may come after this function has given up.
    auto outcome = std::make_shared<std::optional<Outcome<R>>>();
    std::move(future).Then([outcome](Outcome<R> result) { *outcome = std::move(result); });
    if (!RunUntil([&] { return outcome->has_value(); }, absl::Hours(1))) Fail(where, "no answer came");
    return *std::move(*outcome);
  }

  // Runs all that can run without time passing.
  void Settle() { RunFor(absl::ZeroDuration()); }
  void RunFor(Duration duration) { simulator.RunFor(duration); }
  // Returns false if the condition did not hold within `limit` of virtual time.
  bool RunUntil(const std::function<bool()>& condition, Duration limit) { return simulator.RunUntil(condition, limit); }

  // A paused actor takes no turn and its mail waits, while time and all other actors go on.
  void Pause(const Chosen& actor) { simulator.Pause(executor.node(), actor.IdIn(system)); }
  void Resume(const Chosen& actor) { simulator.Resume(executor.node(), actor.IdIn(system)); }
  // From now on each message to this actor waits for `delay` before it is handled; zero ends that.
  void Slow(const Chosen& actor, Duration delay) { simulator.Slow(executor.node(), actor.IdIn(system), delay); }
  // Has the actor handle its next message now, paused or not. Returns false if no message waits.
  bool Step(const Chosen& actor) { return simulator.StepOne(executor.node(), actor.IdIn(system)); }

  [[noreturn]] void Fail(std::source_location where, const std::string& what) const;

  Simulator simulator;
  DeterministicExecutor executor;
  ActorSystem system;

 private:
  const ::testing::ScopedTrace trace_;
};

// A message that was asked, and the reply for the test to answer. If it is dropped, the asker gets kUnknown.
template <typename M>
struct Asked {
  M message;
  Reply<ResultOf<M>> reply;
};

namespace internal {

// An actor type that declares handlers for these messages, and is never run.
template <typename... M>
class Takes;
template <typename M>
class Takes<M> : public Actor<Takes<M>> {
 public:
  void Handle(M, Reply<ResultOf<M>>, ActorContext<Takes<M>>&) {}
};
template <typename First, typename Second, typename... Rest>
class Takes<First, Second, Rest...> : public Takes<Second, Rest...> {
 public:
  using Takes<Second, Rest...>::Handle;
  void Handle(First, Reply<ResultOf<First>>, typename Takes<Second, Rest...>::Context&) {}
};

// A cell like any other, except that its messages are kept for the test as they are sent.
class ProbeCell final : public LocalCell {
 public:
  static constexpr size_t kCapacity = 10'000;

  ProbeCell(CellHost& host, ActorId id, LocalCell* parent, const SpawnOptions& options, const std::type_info& type,
            size_t type_slot)
      : LocalCell(host, id, parent, options), type_(type), type_slot_(type_slot) {}

  bool Deliver(std::unique_ptr<Envelope> envelope) override;
  Offered Offer(std::unique_ptr<Envelope>& envelope) override { return Cell::Offer(envelope); }
  const std::type_info& actor_type() const override { return type_; }
  size_t type_slot() const override { return type_slot_; }

  void WatchFor(const std::shared_ptr<Cell>& other);
  void Keep(std::unique_ptr<Envelope> envelope) { kept_.push_back(std::move(envelope)); }
  // Takes the oldest message, skipping those whose askers have given up; null if there is none.
  std::unique_ptr<Envelope> Take(Instant now);
  bool empty() const { return kept_.empty(); }
  // The types of the kept messages, for people.
  std::string Describe() const;

 protected:
  std::unique_ptr<ActorBase> MakeActor() override;
  void DropArguments() override;

 private:
  const std::type_info& type_;
  const size_t type_slot_;
  std::deque<std::unique_ptr<Envelope>> kept_;
};

template <typename... T>
struct Probed {
  using Actor = Takes<T...>;
};
template <std::derived_from<ActorBase> A>
struct Probed<A> {
  using Actor = A;
};

void ForEachSeed(uint64_t seeds, absl::FunctionRef<void(uint64_t)> run);

}  // namespace internal

// An actor whose messages the test reads one by one, in the order in which they were sent, and answers by hand.
// Probe<A> stands in for an actor of type A without being an A; Probe<M...> takes the messages M. Like any actor of the
// system it can be registered, watched and stopped.
//   Limits:   at most 10,000 messages wait for the test; then the probe is full. Waits are in virtual time.
//   Lifetime: a probe must not outlive its TestSystem.
template <typename... T>
class Probe {
 public:
  using Actor = typename internal::Probed<T...>::Actor;

  explicit Probe(TestSystem& test)
      : test_(test),
        cell_(test.system.SpawnCell<internal::ProbeCell>(SpawnOptions{.on_failure = OnFailure::kStop}, typeid(Actor),
                                                         troupe::internal::TypeSlotOf<Actor>())) {}

  Address<Actor> address() const { return Address<Actor>(cell_); }
  void Stop() { cell_->Stop(); }
  // Terminates the probe like an actor that failed.
  void Fail(absl::Status reason) {
    test_.Settle();
    cell_->PostToIncarnation(cell_->incarnation(), [cell = cell_.get(), reason] { cell->Fail(reason); });
  }

  // Runs until the next message is there, which must be an M. If it was asked, its asker gets kUnknown.
  template <typename M>
  M ExpectMessage(Duration within = absl::Seconds(5), std::source_location where = std::source_location::current()) {
    return std::move(*static_cast<M*>(Next(typeid(M), within, where)->message()));
  }
  // Runs until the next message is there, which must be an M, and returns it with its reply.
  template <typename M>
  Asked<M> ExpectAsk(Duration within = absl::Seconds(5), std::source_location where = std::source_location::current()) {
    std::unique_ptr<Envelope> envelope = Next(typeid(M), within, where);
    auto& typed = dynamic_cast<MessageEnvelope<M>&>(*envelope);
    Asked<M> asked{std::move(*static_cast<M*>(typed.message())), typed.TakeReply()};
    if (!asked.reply.asked())
      test_.Fail(where, "a " + TypeName(typeid(M)) + " came by Tell, nobody waits for the reply");
    return asked;
  }
  // Lets `quiet` pass. No message may come meanwhile, and none may wait already.
  void ExpectNoMessage(Duration quiet = absl::ZeroDuration(),
                       std::source_location where = std::source_location::current()) {
    test_.RunFor(quiet);
    if (!cell_->empty()) test_.Fail(where, "expected no message, but got" + cell_->Describe());
  }

  // Watches an actor, whose Terminated will come as a message. ExpectTerminated watches too, if this was not called.
  template <typename A>
  void Watch(const Address<A>& actor) {
    cell_->WatchFor(actor.cell());
  }
  // Runs until the next message is there, which must be the notice of this actor's end, and returns its reason.
  template <typename A>
  absl::Status ExpectTerminated(const Address<A>& actor, Duration within = absl::Seconds(5),
                                std::source_location where = std::source_location::current()) {
    Watch(actor);
    const Terminated terminated = ExpectMessage<Terminated>(within, where);
    if (terminated.id != actor.id()) test_.Fail(where, "another actor terminated than " + actor.label());
    return terminated.reason;
  }

 private:
  std::unique_ptr<Envelope> Next(const std::type_info& type, Duration within, std::source_location where) {
    std::unique_ptr<Envelope> envelope;
    test_.RunUntil([&] { return (envelope = cell_->Take(test_.simulator.Now())) != nullptr; }, within);
    const std::string expected = "expected a " + TypeName(type) + ", but ";
    if (envelope == nullptr) test_.Fail(where, expected + "nothing came within " + absl::FormatDuration(within));
    if (envelope->type() != type) {
      test_.Fail(where, expected + "got a " + TypeName(envelope->type()) + " and then" + cell_->Describe());
    }
    return envelope;
  }

  TestSystem& test_;
  const std::shared_ptr<internal::ProbeCell> cell_;
};

// Runs the test once for each seed from 1 on, with a TestSystem or the seed, and stops at the first that fails.
template <typename F>
void RunSeeds(uint64_t seeds, F test) {
  internal::ForEachSeed(seeds, [&test](uint64_t seed) {
    if constexpr (std::is_invocable_v<F&, TestSystem&>) {
      TestSystem system(seed);
      test(system);
    } else {
      test(seed);
    }
  });
}

}  // namespace troupe::testing

#endif  // TROUPE_ACTOR_TESTING_TESTKIT_H_
