#include "bench/kv/watch_load.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "actor/base/random.h"
#include "bench/harness/call_loop.h"
#include "bench/harness/machine.h"
#include "bench/kv/bench_keys.h"
#include "bench/kv/delivery_check.h"
#include "bench/kv/store_connection.h"

namespace troupe {
namespace {

constexpr size_t kWatchConnections = 4 * ComparedStore::kNodes;
constexpr absl::Duration kEstablishTimeout = absl::Minutes(2);
constexpr absl::Duration kDeliveryTimeout = absl::Seconds(30);

}  // namespace

// Watchers on up to kWatchConnections connections, and the loop that runs them.
class WatcherGroup {
 public:
  using OnEvent = std::function<void(size_t watcher, const std::string& key)>;

  explicit WatcherGroup(const std::atomic<bool>& stop) : loop_(stop) {}

  // Returns when there is a watcher for each prefix.
  absl::Status Open(ComparedStore& cluster, const std::vector<std::string>& prefixes, size_t first_node,
                    const OnEvent& on_event, int64_t start_revision = 0) {
    const size_t count = std::min(prefixes.size(), kWatchConnections);
    watchers_.resize(count);
    for (size_t i = 0; i < prefixes.size(); ++i) watchers_[i % count].prefixes.push_back(prefixes[i]);
    for (size_t i = 0; i < count; ++i) {
      watchers_[i].start_revision = start_revision;
      watchers_[i].on_event = [=](size_t watcher, const std::string& key) { on_event(watcher * count + i, key); };
      connections_.push_back(cluster.Connect((first_node + i) % ComparedStore::kNodes));
      connections_.back()->BeginWatches(loop_, watchers_[i]);
    }
    absl::Status status =
        loop_.RunUntil([&] { return Established() == prefixes.size(); }, absl::Now() + kEstablishTimeout);
    if (!absl::IsDeadlineExceeded(status)) return status;
    return absl::DeadlineExceededError(absl::StrCat(Established(), " of ", prefixes.size(),
                                                    " watchers were established in ",
                                                    absl::FormatDuration(kEstablishTimeout)));
  }

  CallLoop& loop() { return loop_; }

 private:
  size_t Established() const {
    size_t sum = 0;
    for (const ConnectionWatchers& each : watchers_) sum += each.established;
    return sum;
  }

  std::vector<std::unique_ptr<StoreConnection>> connections_;
  std::vector<ConnectionWatchers> watchers_;
  CallLoop loop_;  // the last member: its calls use the others
};

namespace {

class DeliveryRun {
 public:
  DeliveryRun(ComparedStore& cluster, const DeliveryLoad& load, const std::atomic<bool>& stop)
      : cluster_(cluster), load_(load), check_(load.watchers), group_(stop) {
    for (size_t node = 0; node < ComparedStore::kNodes; ++node) writers_.push_back(cluster.Connect(node));
  }

  absl::StatusOr<LoadResult> Run(absl::Duration duration) {
    absl::Status status = group_.Open(cluster_, std::vector(load_.watchers, prefix_), load_.first_node,
                                      [this](size_t watcher, const std::string& key) { TakeEvent(watcher, key); });
    if (!status.ok()) return status;
    const SteadyTime begin = SteadyNow();
    const SteadyTime end = begin + absl::ToChronoNanoseconds(duration);
    const auto write_until_done = [&] {
      if (SteadyNow() >= end) return writing_ == 0 && check_.missing() == 0;
      while (writing_ < load_.writers && check_.missing() < load_.backlog * load_.watchers) BeginWrite();
      return false;
    };
    status = group_.loop().RunUntil(write_until_done, absl::Now() + duration + kDeliveryTimeout);
    if (absl::IsDeadlineExceeded(status)) {
      return absl::DataLossError(absl::StrCat(check_.missing(), " events and ", writing_, " responses are missing ",
                                              absl::FormatDuration(kDeliveryTimeout), " after the last write"));
    }
    if (!status.ok()) return status;
    result_.seconds = SecondsBetween(begin, SteadyNow());
    return std::move(result_);
  }

 private:
  void BeginWrite() {
    const std::string key = NumberedKey(prefix_, check_.AddWrite());
    ++writing_;
    sent_.push_back(SteadyNow());
    writers_[cluster_.LeaderOf(key)]->BeginSet(group_.loop(), key, DrawValue(random_), [this] { --writing_; });
  }

  void TakeEvent(size_t watcher, const std::string& key) {
    uint64_t write = 0;
    if (!key.starts_with(prefix_) || !absl::SimpleAtoi(key.c_str() + prefix_.size(), &write)) {
      return group_.loop().Fail(absl::DataLossError("a watcher got the unknown key " + key));
    }
    if (absl::Status added = check_.AddEvent(watcher, write); !added.ok()) return group_.loop().Fail(added);
    result_.Record(SteadyNow() - sent_[write]);
  }

  ComparedStore& cluster_;
  const DeliveryLoad load_;
  const std::string prefix_ = UnusedPrefix();
  Random random_{1};
  DeliveryCheck check_;
  std::vector<SteadyTime> sent_;  // for each write
  size_t writing_ = 0;
  LoadResult result_;
  std::vector<std::unique_ptr<StoreConnection>> writers_;  // for each node
  WatcherGroup group_;                                     // the last member: its calls use the others
};

}  // namespace

absl::StatusOr<LoadResult> DeliverEvents(ComparedStore& cluster, const DeliveryLoad& load, absl::Duration duration,
                                         const std::atomic<bool>& stop) {
  return DeliveryRun(cluster, load, stop).Run(duration);
}

absl::StatusOr<double> ResumeWatchers(ComparedStore& cluster, const BenchKeys& keys, const std::atomic<bool>& stop) {
  std::vector<std::string> prefixes;
  for (uint64_t number = keys.begin; number < keys.end; ++number) prefixes.push_back(keys.key_of(number));
  std::set<std::string> missing(prefixes.begin(), prefixes.end());
  WatcherGroup group(stop);
  const auto take = [&](size_t watcher, const std::string& key) {
    if (key != prefixes[watcher] || missing.erase(key) == 0) {
      group.loop().Fail(absl::DataLossError("a resumed watcher got a wrong or repeated event of " + key));
    }
  };
  const double before = cluster.nodes().Sum(CpuSeconds);
  absl::Status status = group.Open(cluster, prefixes, /*first_node=*/0, take, /*start_revision=*/1);
  if (status.ok()) status = group.loop().RunUntil([&] { return missing.empty(); }, absl::Now() + kEstablishTimeout);
  if (!status.ok()) return status;
  return cluster.nodes().Sum(CpuSeconds) - before;
}

IdleWatchers::IdleWatchers(const std::atomic<bool>& stop) : group_(std::make_unique<WatcherGroup>(stop)) {}

IdleWatchers::~IdleWatchers() { Close().IgnoreError(); }

absl::Status IdleWatchers::Open(ComparedStore& cluster, size_t watchers) {
  std::vector<std::string> prefixes(watchers);
  for (size_t i = 0; i < watchers; ++i) prefixes[i] = NumberedKey("idle:", i) + "/";
  absl::Status status = group_->Open(cluster, prefixes, /*first_node=*/0, [this](size_t, const std::string& key) {
    group_->loop().Fail(absl::DataLossError("an idle watcher got the key " + key));
  });
  if (!status.ok()) return status;
  reader_ = std::thread(
      [this] { outcome_ = group_->loop().RunUntil([this] { return closing_.load(); }, absl::InfiniteFuture()); });
  return absl::OkStatus();
}

absl::Status IdleWatchers::Close() {
  closing_ = true;
  if (reader_.joinable()) reader_.join();
  group_.reset();
  return outcome_;
}

}  // namespace troupe
