#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "bench/actors/job_worker.h"
#include "bench/actors/virtual_benchmark.h"
#include "bench/harness/machine.h"
#include "bench/harness/report.h"
#include "clients/cpp/actor_client.h"
#include "clients/cpp/client.h"
#include "clients/cpp/virtual_actor_client.h"

namespace troupe::bench {
namespace {

// Three nodes, their workers, and jobs that wait for those. A job is one tell to an actor of its own.
class BacklogCluster {
 public:
  explicit BacklogCluster(const BenchRun& run) : run_(run), nodes_(run, {.flags = {"--memory=256MiB"}}) {}

  // Queues the jobs while a worker with one place runs, and then adds the other two workers.
  absl::Status Start(size_t jobs, uint32_t medium, uint32_t large) {
    absl::Status status = AwaitSteadyCluster(nodes_);
    if (status.ok()) status = AddWorker(1);
    if (status.ok()) status = QueueJobs(jobs);
    if (status.ok()) status = AddWorker(medium);
    return status.ok() ? AddWorker(large) : status;
  }

  // Connects it to the next node.
  absl::Status AddWorker(uint32_t concurrency) {
    const JobWorker& worker = workers_.emplace_back(nodes_.endpoints(), workers_.size(), concurrency, log_);
    return Await("the worker is connected", kTimeout, [&] { return worker.connected(); });
  }

  // Adds the share of the workers' places that are in use, for each run.
  absl::Status MeasureShare(const std::string& name) {
    const absl::Duration length = run_.config.seconds;
    const absl::Time begin = absl::Now() + std::min(length, kWarmUp), end = begin + run_.config.runs * length;
    absl::Status status = Await("the runs end", absl::InfiniteDuration(), [&] { return absl::Now() > end; });
    if (!status.ok()) return status;
    const std::vector<absl::Time> starts = log_.Starts();
    if (starts.size() == jobs_) return absl::OutOfRangeError("no job was left for " + name);
    uint32_t places = 0;
    for (const JobWorker& worker : workers_) places += worker.concurrency();
    for (absl::Time from = begin; from < end; from += length) {
      absl::Duration busy;
      for (const absl::Time start : starts) {
        busy += std::max(absl::ZeroDuration(), std::min(start + kJobLength, from + length) - std::max(start, from));
      }
      run_.results.Add(name, absl::FDivDuration(busy, places * length), "x");
    }
    return absl::OkStatus();
  }

  // Waits for all jobs. NAME.per_s is the rate of the next `window` of them, without its first and last tenth.
  absl::Status MeasureDrain(const std::string& name, size_t window) {
    const absl::Time begin = absl::Now();
    const size_t earlier = log_.size(), first = earlier + window / 10;
    const size_t last = std::min(earlier + window, jobs_) - window / 10;
    if (first >= last) return absl::OutOfRangeError("no job was left for " + name);
    for (size_t started = earlier; started < jobs_; started = log_.size()) {
      absl::Status status = Await(absl::StrCat("one of the last ", jobs_ - started, " jobs starts"), kTimeout,
                                  [&] { return log_.size() > started; });
      if (!status.ok()) return status;
    }
    const std::vector<absl::Time> starts = log_.Starts();
    const auto rate = [](size_t jobs, absl::Duration time) {
      return static_cast<double>(jobs) / absl::ToDoubleSeconds(time);
    };
    run_.results.Add(name + ".per_s", rate(last - first, starts[last] - starts[first]), "1/s");
    run_.results.Add(name + ".whole_per_s", rate(jobs_ - earlier, starts.back() + kJobLength - begin), "1/s");
    run_.results.Add(name + ".peak_mib", nodes_.Max(PeakResidentMib), "MiB");
    return absl::OkStatus();
  }

  // One caller alternates between the status of a job and a read of a key. Adds each run's median latencies.
  absl::Status MeasureStatus() {
    constexpr size_t kKeys = 256, kValueBytes = 100, kJobStride = 7919;
    const auto key = [](size_t call) { return absl::StrCat("key:", call % kKeys); };
    Client store(nodes_.endpoints());
    VirtualActorClient actors(nodes_.endpoints());
    absl::Status status;
    for (size_t i = 0; i < kKeys && status.ok(); ++i)
      status = store.Set(key(i), std::string(kValueBytes, 'v'), {}, kTimeout).Wait().status();
    size_t calls = 0;
    for (int run = 0; run < run_.config.runs; ++run) {
      std::vector<double> status_ms, get_ms;
      for (const absl::Time end = absl::Now() + run_.config.seconds; get_ms.empty() || absl::Now() < end; ++calls) {
        actor::v1::GetActorStatusRequest request;
        request.set_actor(absl::StrCat("job:", calls * kJobStride % jobs_));
        const absl::Time begin = absl::Now();
        status.Update(actors.GetActorStatus(request, kTimeout).status());
        const absl::Time middle = absl::Now();
        status.Update(store.Get(key(calls), kTimeout).Wait().status());
        get_ms.push_back(absl::ToDoubleMilliseconds(absl::Now() - middle));
        status_ms.push_back(absl::ToDoubleMilliseconds(middle - begin));
        if (run_.stop) return absl::CancelledError("interrupted");
        if (!status.ok()) return status;
      }
      run_.results.Add("status.p50_ms", SpreadOf(std::move(status_ms)).median, "ms");
      run_.results.Add("status.get_p50_ms", SpreadOf(std::move(get_ms)).median, "ms");
    }
    run_.results.Add("status.jobs_left", static_cast<double>(jobs_ - log_.size()), "jobs");
    return status;
  }

  TroupeCluster& nodes() { return nodes_; }

 private:
  static constexpr size_t kTellsInFlight = 256;
  static constexpr absl::Duration kTimeout = absl::Minutes(1);
  static constexpr absl::Duration kPollInterval = absl::Milliseconds(20);
  static constexpr absl::Duration kWarmUp = absl::Seconds(1);

  absl::Status QueueJobs(size_t count) {
    ActorClient client(nodes_.endpoints());
    for (std::deque<Future<actor::v1::Accepted>> tells; jobs_ < count || !tells.empty(); tells.pop_front()) {
      if (run_.stop) return absl::CancelledError("interrupted");
      while (jobs_ < count && tells.size() < kTellsInFlight) {
        tells.push_back(client.TellJson(absl::StrCat("job:", jobs_++), "run", "null", {.timeout = kTimeout}));
      }
      if (const auto accepted = std::move(tells.front()).Wait(); !accepted.ok()) return accepted.status();
    }
    return absl::OkStatus();
  }

  template <typename Condition>
  absl::Status Await(const std::string& what, absl::Duration timeout, Condition condition) {
    absl::Status status = nodes_.Await(what, timeout, kPollInterval, [&] {
      return condition() ? absl::OkStatus() : absl::UnavailableError("it did not happen");
    });
    for (const JobWorker& worker : workers_) status.Update(worker.Check());
    return status;
  }

  const BenchRun& run_;
  TroupeCluster nodes_;
  size_t jobs_ = 0;
  JobLog log_;
  std::deque<JobWorker> workers_;
};

}  // namespace

absl::Status MeasureBacklog(const BenchRun& run) {
  const uint32_t medium = run.config.quick ? 2 : 4, large = medium * medium, added = run.config.quick ? 1 : 11;
  // All jobs are queued first, because new ones would hide what has happened to those that waited.
  constexpr absl::Duration kTimeForRestarts = absl::Seconds(45);
  const absl::Duration length = 3 * run.config.runs * run.config.seconds + kTimeForRestarts;
  BacklogCluster backlog(run);
  absl::Status status = backlog.Start((1 + medium + large + added) * (length / kJobLength), medium, large);
  if (status.ok()) status = backlog.MeasureShare("backlog.steady.share");
  if (status.ok()) status = backlog.AddWorker(added);
  if (status.ok()) status = backlog.MeasureShare("backlog.added_worker.share");
  if (status.ok()) status = RestartAll(backlog.nodes());
  return status.ok() ? backlog.MeasureShare("backlog.restarted.share") : status;
}

absl::Status MeasureStatusUnderBacklog(const BenchRun& run) {
  constexpr uint32_t kMedium = 4, kLarge = 16;
  constexpr absl::Duration kTimeForSetup = absl::Seconds(6);
  const size_t done_meanwhile =
      (1 + kMedium + kLarge) * ((run.config.runs * run.config.seconds + kTimeForSetup) / kJobLength);
  BacklogCluster backlog(run);
  run.results.Compare("status.get_ratio", "status.p50_ms", "status.get_p50_ms");
  const absl::Status started = backlog.Start((run.config.quick ? 100 : 10'000) + done_meanwhile, kMedium, kLarge);
  return started.ok() ? backlog.MeasureStatus() : started;
}

absl::Status MeasureBacklogDrain(const BenchRun& run) {
  const size_t few = run.config.quick ? 1000 : 10'000, many = run.config.quick ? 2000 : 100'000;
  const auto drain = [&](const std::string& name, size_t jobs) {
    return run.InNewDirectory([&](const BenchRun& part) {
      BacklogCluster backlog(part);
      const absl::Status started = backlog.Start(jobs, /*medium=*/31, /*large=*/96);
      return started.ok() ? backlog.MeasureDrain(name, few) : started;
    });
  };
  run.results.Compare("drain.ratio", "drain.long.per_s", "drain.short.per_s");
  const absl::Status status = drain("drain.short", few);
  return status.ok() ? drain("drain.long", many) : status;
}

}  // namespace troupe::bench
