#include "bench/cluster/raft_benchmark.h"

#include <malloc.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/raft/raft.h"

namespace troupe {
namespace {

using raft::LogIndex;
using raft::Message;
using raft::Raft;
using raft::Ready;
using raft::ReplicaId;

constexpr size_t kReplicas = 3;
constexpr size_t kEntryBytes = 128;
constexpr size_t kGroups = 1000;
// The number of ticks that a follower can be timed for before it would campaign.
constexpr int kElectionTicks = 1000;

double Seconds() { return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count(); }

// Three replicas. Their messages arrive at once, and their disks are done at once.
class Group {
 public:
  explicit Group(uint64_t seed) {
    raft::Restored restored;
    for (size_t id = 1; id <= kReplicas; ++id) restored.start.configuration.voters.emplace_back(id);
    for (size_t id = 1; id <= kReplicas; ++id) {
      raft::Options options{.id = ReplicaId(id)};
      options.election_ticks = kElectionTicks;
      options.seed = seed + id;
      replicas_[id - 1] = std::make_unique<Raft>(options, restored);
    }
    // The others vote only if they have not heard a leader for an election timeout, and they must not campaign
    // themselves.
    for (Raft* replica : {&at(1), &at(2)}) {
      for (int i = 0; i < kElectionTicks; ++i) replica->Tick();
    }
    at(0).Campaign();
    Settle();
  }

  Raft& at(size_t replica) { return *replicas_[replica]; }
  Raft& leader() { return at(leader_); }

  void Settle() {
    for (bool busy = true; busy;) {
      busy = false;
      for (auto& replica : replicas_) {
        while (replica->HasReady()) {
          busy = true;
          CarryOut(*replica);
        }
      }
      while (!under_way_.empty()) {
        busy = true;
        at(under_way_.front().to.value() - 1).Step(under_way_.front());
        under_way_.pop_front();
      }
    }
    for (size_t i = 0; i < kReplicas; ++i) {
      if (at(i).role() == raft::Role::kLeader) leader_ = i;
    }
  }

  void Compact() {
    for (auto& replica : replicas_) replica->Compact(replica->commit());
  }

 private:
  void CarryOut(Raft& replica) {
    Ready ready = replica.TakeReady();
    for (auto* messages : {&ready.send_now, &ready.send_after}) {
      std::move(messages->begin(), messages->end(), std::back_inserter(under_way_));
    }
    replica.Persisted(ready.ack);
    if (!ready.apply.empty()) replica.Applied(ready.apply.back()->index);
  }

  std::array<std::unique_ptr<Raft>, kReplicas> replicas_;
  std::deque<Message> under_way_;
  size_t leader_ = 0;
};

// The cost of one entry at one replica, in microseconds.
double EntryCost(size_t at_a_time, double seconds) {
  Group group(1);
  uint64_t entries = 0;
  const double begin = Seconds();
  double took = 0;
  while (took < seconds) {
    for (int i = 0; i < 16; ++i) {
      for (size_t k = 0; k < at_a_time; ++k) group.leader().Propose(std::string(kEntryBytes, 'x'));
      group.Settle();
      entries += at_a_time;
    }
    if (entries % 4096 == 0) group.Compact();
    took = Seconds() - begin;
  }
  return took * 1e6 / static_cast<double>(entries * kReplicas);
}

std::vector<std::unique_ptr<Group>> IdleGroups() {
  std::vector<std::unique_ptr<Group>> groups;
  for (size_t i = 0; i < kGroups; ++i) {
    auto group = std::make_unique<Group>(i * kReplicas);
    for (int k = 0; k < 10; ++k) group->leader().Propose(std::string(kEntryBytes, 'x'));
    group->Settle();
    // Lets all replicas know that all entries are committed.
    group->leader().Tick();
    group->Settle();
    group->Compact();
    groups.push_back(std::move(group));
  }
  return groups;
}

double IdleBytes() {
  const size_t before = mallinfo2().uordblks;
  auto groups = IdleGroups();
  const size_t after = mallinfo2().uordblks;
  // The heap that a Group has beside its replicas: itself, and the first block and map of its own deque.
  const size_t own = kGroups * (sizeof(Group) + 512 + 8 * sizeof(void*));
  return static_cast<double>(after - before - own) / static_cast<double>(kGroups * kReplicas);
}

struct TickCost {
  double follower_ns = 0;
  double leader_ns = 0;
};

TickCost TimeTicks(std::vector<std::unique_ptr<Group>>& groups) {
  constexpr int kTicks = kElectionTicks / 2;
  std::vector<Raft*> followers;
  for (auto& group : groups) {
    for (size_t i = 0; i < kReplicas; ++i) {
      if (&group->at(i) != &group->leader()) followers.push_back(&group->at(i));
    }
  }
  uint64_t busy = 0;
  const double begin = Seconds();
  for (int tick = 0; tick < kTicks; ++tick) {
    for (Raft* follower : followers) {
      follower->Tick();
      busy += follower->HasReady();
    }
  }
  const double middle = Seconds();
  for (int tick = 0; tick < kTicks / 10; ++tick) {
    for (auto& group : groups) {
      group->leader().Tick();
      busy += group->leader().TakeReady().send_now.size();
    }
  }
  const double end = Seconds();
  // The followers hear the leader again, so that they can be timed again. Using busy keeps the loops from being
  // optimized away.
  for (auto& group : groups) {
    group->leader().Tick();
    group->Settle();
  }
  const double follower_ticks = static_cast<double>(followers.size()) * kTicks;
  const double leader_ticks = static_cast<double>(groups.size()) * (kTicks / 10);
  return busy == 0 ? TickCost{}
                   : TickCost{(middle - begin) * 1e9 / follower_ticks, (end - middle) * 1e9 / leader_ticks};
}

}  // namespace

absl::Status RunRaftBenchmark(const BenchRun& run) {
  const double idle_bytes = IdleBytes();
  auto groups = IdleGroups();
  const double seconds = absl::ToDoubleSeconds(run.config.seconds);
  EntryCost(64, std::min(seconds, 0.5));  // warms up
  for (int i = 0; i < run.config.runs; ++i) {
    if (run.stop) return absl::CancelledError("interrupted");
    run.results.Add("raft.entry.us", EntryCost(64, seconds), "us");
    run.results.Add("raft.entry_alone.us", EntryCost(1, seconds), "us");
    run.results.Record("raft.idle.bytes", idle_bytes, "bytes");
    const TickCost cost = TimeTicks(groups);
    run.results.Record("raft.tick.ns", cost.follower_ns, "ns");
    run.results.Record("raft.leader_tick.ns", cost.leader_ns, "ns");
  }
  return absl::OkStatus();
}

}  // namespace troupe
