#include "bench/actors/virtual_workload.h"

#include <cstddef>
#include <cstdint>
#include <fstream>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "bench/actors/node_workload.h"
#include "troupe/counter/v1/counter.pb.h"

TROUPE_REPLY(troupe::counter::v1::Add, troupe::counter::v1::Value);
TROUPE_REPLY(troupe::counter::v1::Get, troupe::counter::v1::Value);

namespace troupe::remote_bench {
namespace {

constexpr int kEchoActors = 10'000;

using EchoRefs = std::vector<Ref<Echo>>;

class VirtualEcho : public VirtualActor {
 public:
  Echo Handle(Echo echo, Context&) { return echo; }
};

// For `troupe-bench load --durable=false`.
class InMemoryCounter : public VirtualActor {
 public:
  counter::v1::Value Handle(const counter::v1::Add& add, Context&) {
    value_.set_value(value_.value() + add.n());
    return value_;
  }
  counter::v1::Value Handle(const counter::v1::Get&, Context&) { return value_; }

 private:
  counter::v1::Value value_;
};

class VirtualCaller : public Actor<VirtualCaller> {
 public:
  VirtualCaller(std::shared_ptr<const EchoRefs> targets, uint64_t seed) : targets_(std::move(targets)), random_(seed) {}

  Task<int64_t> Handle(AskFor run, Context&) {
    const auto begin = SteadyClock::now();
    int64_t asks = 0;
    for (; asks == 0 || Since(begin) < run.length; ++asks) {
      Future<Echo> asked = (*targets_)[random_.Below(targets_->size())].Ask(echo_);
      const absl::StatusOr<Echo> reply = co_await std::move(asked);
      if (absl::Status status = CheckEcho(reply, echo_); !status.ok()) co_return status;
    }
    co_return asks;
  }

 private:
  const std::shared_ptr<const EchoRefs> targets_;
  const Echo echo_ = WithPayload<Echo>();
  Random random_;
};

// Runs the commands in a FIFO until it is closed. It blocks, so it has to be pinned to a thread.
class CommandReader : public Actor<CommandReader> {
 public:
  CommandReader(ActorRegistry* registry, std::string fifo) : registry_(registry), fifo_(std::move(fifo)) {}

  void Started(Context& context) {
    std::ifstream commands(fifo_);
    if (!commands) Require(absl::NotFoundError(fifo_), "--commands");
    Random seeds(std::hash<std::string>()(fifo_));
    std::shared_ptr<const EchoRefs> targets;
    std::vector<Address<VirtualCaller>> callers;
    double seconds = 0;
    for (int count = 0; commands >> seconds >> count;) {
      if (targets == nullptr) targets = LookUpTargets();
      while (std::ssize(callers) < count) callers.push_back(context.Spawn<VirtualCaller>(targets, seeds.Next()));
      Print("asks_per_s", RateOf<AskFor>(callers, count, Seconds(seconds)));
    }
  }

 private:
  std::shared_ptr<const EchoRefs> LookUpTargets() const {
    auto targets = std::make_shared<EchoRefs>();
    for (int id = 0; id < kEchoActors; ++id) {
      absl::StatusOr<Ref<Echo>> ref = registry_->Lookup<Echo>(absl::StrCat("echo:", id));
      Require(ref.status(), "the lookup failed");
      targets->push_back(*std::move(ref));
    }
    return targets;
  }

  ActorRegistry* const registry_;
  const std::string fifo_;
};

}  // namespace

void AddVirtualWorkload(App& app) {
  const auto directory = std::make_shared<std::string>();
  app.Flag("commands", directory.get(), "call virtual actors as told by NAME.fifo in this directory");
  // The handler takes microseconds, so it shares the workers with the callers, as the peer's does.
  app.Virtual<VirtualEcho, Echo>("echo", VirtualOptions{.dispatch = Dispatch()});
  // A counter must outlast the longest load test, which checks its value at the end.
  app.Virtual<InMemoryCounter, counter::v1::Add, counter::v1::Get>(
      "counter", VirtualOptions{.idle_timeout = absl::Hours(48), .dispatch = Dispatch()});
  app.OnStart([directory](ActorRegistry& registry) {
    if (directory->empty()) return absl::OkStatus();
    registry.system().Spawn<CommandReader>({.dispatch = Dispatch::Pinned()}, &registry,
                                           absl::StrCat(*directory, "/", registry.node(), ".fifo"));
    return absl::OkStatus();
  });
}

}  // namespace troupe::remote_bench
