// Transactions that share keys, each compared with a baseline that has no conflicts.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/mutex.h"
#include "bench/harness/delayed_links.h"
#include "bench/kv/cluster_benchmark.h"
#include "clients/cpp/client.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

constexpr absl::Duration kContendedTimeout = absl::Seconds(10);
constexpr int kContendedShards = 64;
constexpr int kFencedWriters = 32;
constexpr int kHotKeyCallers = 256;
constexpr int kWideKeys = 200;

// Returns a key that begins with `key`, and is not in the shard of `other`.
std::string InAnotherShard(std::string key, const std::string& other) {
  constexpr auto kSlotsPerShard = kSlots / kContendedShards;
  while (SlotOf(key) / kSlotsPerShard == SlotOf(other) / kSlotsPerShard) key += '+';
  return key;
}

Txn FencedWrite(int caller, const LockApi::Entry& lock) {
  Txn txn;
  txn.If(lock.StillHeld()).Then(Txn::Put(InAnotherShard(absl::StrCat("job/", caller), lock.key), "v"));
  return txn;
}

class ContentionBenchmark {
 public:
  ContentionBenchmark(const BenchRun& run, const TroupeCluster& nodes) : run_(run), nodes_(nodes) {
    // The advertised addresses may be those of relays, which would delay the clients too.
    for (const std::string& endpoint : nodes.endpoints()) {
      clients_.push_back(std::make_unique<Client>(std::vector{endpoint}, ClientOptions{.endpoints_only = true}));
    }
  }

  absl::Status MeasureFenced(const std::string& name) {
    Client& client = *clients_.front();
    const auto lease = client.leases().Grant(absl::Hours(24));
    if (!lease.ok()) return lease.status();
    std::vector<LockApi::Entry> locks;
    std::vector<Txn> shared, separate;
    for (int i = 0; i < kFencedWriters && !run_.stop; ++i) {
      absl::StatusOr<LockApi::Entry> lock = client.locks().Lock(absl::StrCat("guard", i), lease->id);
      if (!lock.ok()) return lock.status();
      locks.push_back(*std::move(lock));
      shared.push_back(FencedWrite(i, locks.front()));
      separate.push_back(FencedWrite(i, locks.back()));
    }
    return Compare(name, shared, separate);
  }

  absl::Status MeasureHotKey(const std::string& name) {
    std::vector<Txn> callers(kHotKeyCallers);
    for (size_t i = 0; i < callers.size(); ++i) {
      callers[i].Then(Txn::Increment("hot", 1), Txn::Increment(InAnotherShard(absl::StrCat("own/", i), "hot"), 1));
    }
    return Compare(name, callers, {callers.front()});
  }

  absl::Status MeasureWide(const std::string& name) {
    Txn txn;
    for (int i = 0; i < kWideKeys; ++i) txn.Then(Txn::Increment(absl::StrCat("account/", i), 1));
    return Compare(name, {txn, txn}, {txn});
  }

 private:
  absl::Status Compare(const std::string& name, const std::vector<Txn>& contended, const std::vector<Txn>& baseline) {
    run_.results.Compare(name + ".ratio", name + ".per_s", name + ".baseline.per_s");
    for (int run = 0; run < run_.config.runs; ++run) {
      absl::Status status =
          run_.MeasureLoad(name + ".baseline", nodes_, [&](absl::Duration time) { return Repeat(baseline, time); });
      if (status.ok())
        status = run_.MeasureLoad(name, nodes_, [&](absl::Duration time) { return Repeat(contended, time); });
      if (!status.ok()) return status;
      run_.results.Add(name + ".failed", static_cast<double>(failed_), "calls");
      run_.results.Add(name + ".min_commits", std::ranges::min(commits_), "commits");
    }
    run_.results.Flush();
    return absl::OkStatus();
  }

  // Each transaction is repeated by a caller of its own.
  LoadResult Repeat(const std::vector<Txn>& txns, absl::Duration duration) {
    Mutex mutex;
    LoadResult result;
    commits_.assign(txns.size(), 0);
    const SteadyTime begin = SteadyNow(), end = SteadyAfter(duration);
    const auto repeat = [&](size_t caller) {
      for (size_t turn = caller; (turn == caller || SteadyNow() < end) && !run_.stop; ++turn) {
        const SteadyTime sent = SteadyNow();
        auto reply = clients_[turn % clients_.size()]->Commit(txns[caller], kContendedTimeout).Wait();
        if (reply.ok() && !reply->succeeded) reply = absl::InternalError("the lock was lost");
        const MutexLock lock(mutex);
        result.Record(SteadyNow() - sent, reply.status());
        if (reply.ok()) ++commits_[caller];
      }
    };
    std::vector<std::thread> callers(txns.size());
    for (size_t i = 0; i < callers.size(); ++i) callers[i] = std::thread(repeat, i);
    for (std::thread& caller : callers) caller.join();
    result.seconds = SecondsBetween(begin, SteadyNow());
    failed_ = result.failed;
    return result;
  }

  const BenchRun& run_;
  const TroupeCluster& nodes_;
  std::vector<std::unique_ptr<Client>> clients_;
  // Each Repeat replaces these.
  std::vector<int> commits_;  // by caller
  uint64_t failed_ = 0;
};

constexpr std::pair<const char*, absl::Status (ContentionBenchmark::*)(const std::string&)> kContentionWorkloads[] = {
    {"contention.fenced", &ContentionBenchmark::MeasureFenced},
    {"contention.hot_key", &ContentionBenchmark::MeasureHotKey},
    {"contention.wide", &ContentionBenchmark::MeasureWide}};

}  // namespace

std::vector<std::string> ContentionWorkloads() {
  std::vector<std::string> names;
  for (const auto& [name, measure] : kContentionWorkloads) names.emplace_back(name);
  return names;
}

absl::Status MeasureContention(const BenchRun& run) {
  DelayedLinks links;
  TroupeCluster nodes(run, {.shards = kContendedShards, .links = run.config.round_trip_ms > 0 ? &links : nullptr});
  absl::Status status = nodes.StartBalanced();
  if (!status.ok()) return status;
  links.SetRoundTrip(absl::Milliseconds(run.config.round_trip_ms));
  ContentionBenchmark benchmark(run, nodes);
  for (const auto& [workload, measure] : kContentionWorkloads) {
    const std::string name = absl::StrCat("kv3.", workload);
    if (status.ok() && run.config.Wants(name)) status = (benchmark.*measure)(name);
  }
  return status;
}

}  // namespace troupe
