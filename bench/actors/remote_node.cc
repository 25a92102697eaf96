// Troupe's side of the remote benchmark: a node on the public library. remote_pair.h describes the workloads.
//
// Without --workloads it is the receiver. With that flag it joins the node "receiver", measures, and prints the
// results. The virtual benchmark uses the same program; see virtual_workload.h.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <fstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "bench/actors/node_workload.h"
#include "bench/actors/remote.pb.h"
#include "bench/actors/virtual_workload.h"
#include "troupe/node.h"

TROUPE_REPLY(troupe::remote_bench::GetCount, troupe::remote_bench::ItemCount);

namespace troupe::remote_bench {
namespace {

using SinkRef = Ref<Item, Echo, GetCount>;

constexpr int kBatch = 1000;   // tells between two requests for the count
constexpr size_t kWindow = 8;  // unacknowledged batches
constexpr int kCallers = 64;
// Their payloads alone exceed the 64 MiB that a stalled receiver may cost.
constexpr int64_t kMinStallTells = 1'000'000;

// Returns a line of /proc/self/status, such as "VmRSS:", in MiB.
double MemoryMib(const std::string& key) {
  std::ifstream status("/proc/self/status");
  std::string word;
  double kib = 0;
  while (status >> word) {
    if (word == key && status >> kib) return kib / 1024;
  }
  Require(absl::NotFoundError(key), "/proc/self/status");
  return 0;
}

class Sink : public Actor<Sink> {
 public:
  void Handle(const Item& item, Context&) {
    if (item.payload().size() == kPayloadBytes) ++items_;
  }
  Echo Handle(Echo echo, Context&) { return echo; }
  ItemCount Handle(const GetCount&, Context&) const {
    ItemCount count;
    count.set_items(items_);
    return count;
  }

 private:
  int64_t items_ = 0;
};

// The reply is the number of tells.
struct TellFor {
  using Result = int64_t;
  Seconds length;
};
// The reply is the sorted round-trip times, in microseconds.
struct TimeAsksFor {
  using Result = std::vector<double>;
  Seconds length;
};

// Generates load from the shared workers, as an application's actors do.
class LoadActor : public Actor<LoadActor> {
 public:
  explicit LoadActor(SinkRef sink) : sink_(std::move(sink)) {}

  Task<int64_t> Handle(TellFor run, Context&) {
    const auto begin = SteadyClock::now();
    const int64_t before = told_;
    std::deque<Future<ItemCount>> pending;
    int64_t acknowledged = told_;
    bool sending = true;
    while (sending || !pending.empty()) {
      if (sending && pending.size() < kWindow) {
        for (int i = 0; i < kBatch; ++i) {
          if (!sink_.Tell(item_)) co_return absl::ResourceExhaustedError("a tell was rejected");
        }
        told_ += kBatch;
        pending.push_back(sink_.Ask(GetCount()));
        sending = Since(begin) < run.length;
        continue;
      }
      Future<ItemCount> oldest = std::move(pending.front());
      pending.pop_front();
      const absl::StatusOr<ItemCount> count = co_await std::move(oldest);
      if (!count.ok()) co_return count.status();
      acknowledged += kBatch;
      if (count->items() != acknowledged) {
        co_return absl::DataLossError(absl::StrCat("the receiver counted ", count->items(), " of ", acknowledged));
      }
    }
    co_return acknowledged - before;
  }

  Task<int64_t> Handle(AskFor run, Context&) {
    const auto begin = SteadyClock::now();
    int64_t asks = 0;
    for (; asks == 0 || Since(begin) < run.length; ++asks) {
      Future<Echo> asked = sink_.Ask(echo_);
      const absl::StatusOr<Echo> reply = co_await std::move(asked);
      if (absl::Status status = CheckEcho(reply, echo_); !status.ok()) co_return status;
    }
    co_return asks;
  }

  Task<std::vector<double>> Handle(TimeAsksFor run, Context&) {
    const auto begin = SteadyClock::now();
    std::vector<double> micros;
    for (Seconds last{0}; last < run.length;) {
      Future<Echo> asked = sink_.Ask(echo_);
      const absl::StatusOr<Echo> reply = co_await std::move(asked);
      if (absl::Status status = CheckEcho(reply, echo_); !status.ok()) co_return status;
      const Seconds now = Since(begin);
      micros.push_back((now - last).count() * 1e6);
      last = now;
    }
    std::sort(micros.begin(), micros.end());
    co_return micros;
  }

 private:
  const SinkRef sink_;
  const Item item_ = WithPayload<Item>();
  const Echo echo_ = WithPayload<Echo>();
  int64_t told_ = 0;
};

// Runs the workloads in turn. It blocks, so it has to be pinned to a thread.
class WorkloadRunner : public Actor<WorkloadRunner> {
 public:
  WorkloadRunner(ActorRegistry* registry, std::string workloads, Seconds length)
      : registry_(registry), workloads_(std::move(workloads)), length_(length) {}

  void Started(Context& context) {
    const SinkRef sink = FindSink();
    for (int i = 0; i < kCallers; ++i) callers_.push_back(context.Spawn<LoadActor>(sink));
    const std::vector<std::string> workloads = absl::StrSplit(workloads_, ',');
    for (const std::string& workload : workloads) {
      if (workload == "tell") {
        RateOf<TellFor>(callers_, 1, length_ / 4);
        Print("tell.per_s", RateOf<TellFor>(callers_, 1, length_));
      } else if (workload == "ask_64") {
        RateOf<AskFor>(callers_, kCallers, length_ / 4);
        Print("ask_64.per_s", RateOf<AskFor>(callers_, kCallers, length_));
      } else if (workload == "ask_1") {
        Latencies(length_ / 4);
        const std::vector<double> micros = Latencies(length_);
        Print("ask_1.p50_us", micros[micros.size() / 2]);
        Print("ask_1.p99_us", micros[micros.size() * 99 / 100]);
      } else if (workload == "stall") {
        Print("stall.mib", StallGrowthMib(sink));
      } else {
        Require(absl::InvalidArgumentError(workload), "--workloads takes tell, ask_64, ask_1 and stall");
      }
    }
  }

 private:
  // The name needs a moment to reach this node.
  SinkRef FindSink() const {
    const auto begin = SteadyClock::now();
    while (true) {
      absl::StatusOr<SinkRef> sink = registry_->Lookup<Item, Echo, GetCount>("receiver", "sink");
      const absl::Status status = sink.ok() ? sink->Ask(GetCount()).Wait().status() : sink.status();
      if (status.ok()) return *std::move(sink);
      if (Since(begin) > Seconds(kTimeoutSeconds)) Require(status, "the receiver was not found");
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
  }

  Duration Timeout() const { return absl::Seconds(length_.count() + kTimeoutSeconds); }

  std::vector<double> Latencies(Seconds length) const {
    absl::StatusOr<std::vector<double>> micros = callers_[0].Ask(TimeAsksFor{length}, Timeout()).Wait();
    Require(micros.status(), "the workload failed");
    return *std::move(micros);
  }

  double StallGrowthMib(const SinkRef& sink) const {
    std::ofstream("/proc/self/clear_refs") << "5";  // resets the peak
    const double before = MemoryMib("VmRSS:");
    PrintLine("stop_receiver");
    auto begin = SteadyClock::now();
    while (sink.Ask(GetCount(), absl::Milliseconds(100)).Wait().ok()) {
      if (Since(begin) > Seconds(kTimeoutSeconds)) Require(absl::AbortedError("still replies"), "the receiver");
    }
    const Item item = WithPayload<Item>();
    begin = SteadyClock::now();
    for (int64_t told = 0; told < kMinStallTells || Since(begin) < length_; told += kBatch) {
      for (int i = 0; i < kBatch; ++i) sink.Tell(item);
    }
    return std::max(0.0, MemoryMib("VmHWM:") - before);
  }

  ActorRegistry* const registry_;
  const std::string workloads_;
  const Seconds length_;
  std::vector<Address<LoadActor>> callers_;
};

int Main(int argc, char** argv) {
  TuneGrpc();
  std::string workloads;
  std::string seconds = "1";
  App app;
  app.Flag("workloads", &workloads, "send to the node \"receiver\": any of tell,ask_64,ask_1,stall");
  app.Flag("seconds", &seconds, "the length of each workload");
  app.Named<Sink, Item, Echo, GetCount>("sink", SpawnOptions{.mailbox_capacity = kWindow * (kBatch + 1)});
  app.OnStart([&](ActorRegistry& registry) {
    if (workloads.empty()) return absl::OkStatus();
    double length = 0;
    if (!absl::SimpleAtod(seconds, &length) || !(length > 0)) {
      return absl::InvalidArgumentError("--seconds: must be a positive number");
    }
    registry.system().Spawn<WorkloadRunner>({.dispatch = Dispatch::Pinned()}, &registry, workloads, Seconds(length));
    return absl::OkStatus();
  });
  AddVirtualWorkload(app);
  // The nodes share the machine.
  const int workers = std::max(1, static_cast<int>(std::thread::hardware_concurrency()) / 2);
  return NodeMain(argc, argv, std::move(app), {.workers = workers});
}

}  // namespace
}  // namespace troupe::remote_bench

int main(int argc, char** argv) { return troupe::remote_bench::Main(argc, argv); }
