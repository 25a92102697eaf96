// Replicas of one shard under a simulator, each on a machine of its own, whose disk loses what was not synced.
#ifndef TROUPE_KVSTORE_REPLICA_TEST_REPLICAS_H_
#define TROUPE_KVSTORE_REPLICA_TEST_REPLICAS_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/actor.h"
#include "actor/executor/deterministic_executor.h"
#include "gtest/gtest.h"
#include "kvstore/replica/replica.h"
#include "kvstore/storage/memory/memory_disk.h"
#include "support/invariants.h"

namespace troupe {

inline constexpr ShardId kShard = 7;
inline constexpr SlotRange kAllSlots{0, kSlots - 1};
inline constexpr Duration kTick = absl::Milliseconds(50);

class ReplicaCluster {
 public:
  ReplicaCluster(int voters, uint64_t seed, SlotRange slots = kAllSlots, DeterministicExecutorOptions options = {})
      : slots_(slots), options_(options), simulator_(seed), random_(Random(seed).Split("cluster")) {
    Invariants::Enable();
    for (int id = 1; id <= voters; ++id) configuration_.voters.push_back(MakeReplicaId(static_cast<uint32_t>(id), 1));
    for (int id = 1; id <= voters; ++id) AddEmpty(id);
  }
  ~ReplicaCluster() {
    for (auto& [id, machine] : machines_) machine.run.reset();
  }

  // Starts a machine whose replica has only the shard's first configuration.
  void AddEmpty(int id) {
    const raft::ReplicaId replica = MakeReplicaId(static_cast<uint32_t>(id), 1);
    const LogWrite founding{.shard = kShard,
                            .begin = Copy{replica, StateId(1), {.configuration = configuration_}},
                            .hard_state = raft::HardState(),
                            .take_state = StateId(1)};
    EXPECT_TRUE(MemoryLogStore(machines_[id].disk.logs).Write({&founding}, /*sync=*/true).ok());
    Start(id);
  }

  void Start(int id) {
    Machine& machine = machines_[id];
    if (machine.run != nullptr) return;
    machine.run = std::make_unique<Run>(*this, id, machine);
    Tick(id, machine.run.get());
  }

  // Ends the process. Its disks lose a part of what was not synced.
  void Kill(int id) {
    Machine& machine = machines_[id];
    if (machine.run == nullptr) return;
    machine.run.reset();
    machine.disk.Crash(random_);
  }

  bool up(int id) { return machines_[id].run != nullptr; }
  void Cut(int id) { cut_ = id; }
  void Heal() { cut_ = 0; }
  void StopTicks() { ticking_ = false; }
  Simulator& simulator() { return simulator_; }
  TermTable& terms(int id) { return *machines_[id].terms; }
  std::function<void(const raft::Message&)> on_send = [](const raft::Message&) {};

  // Asks the replica, and runs until it has answered.
  template <typename M>
  absl::StatusOr<typename M::Result> Ask(int id, M message, Duration timeout = absl::Seconds(5)) {
    std::optional<absl::StatusOr<typename M::Result>> answer;
    machines_[id].run->replica.Ask(std::move(message), timeout).Then([&](auto outcome) {
      answer = std::move(outcome);
    });
    simulator_.RunUntil([&] { return answer.has_value(); }, absl::Minutes(1));
    return answer.has_value() ? *std::move(answer)
                              : absl::StatusOr<typename M::Result>(absl::UnknownError("no answer"));
  }
  absl::StatusOr<WriteOutcome> Write(int id, WriteKey write, Duration timeout = absl::Seconds(5)) {
    absl::StatusOr<std::vector<WriteOutcome>> outcomes = Ask(id, OneWrite(std::move(write)), timeout);
    if (!outcomes.ok()) return outcomes.status();
    return outcomes->front();
  }
  // Asks one after the other, until one accepts it.
  absl::StatusOr<WriteOutcome> Set(const std::string& key, const std::string& value) {
    absl::StatusOr<WriteOutcome> answer = absl::UnavailableError("no node is up");
    for (int round = 0; round < 20; ++round) {
      for (auto& [id, machine] : machines_) {
        if (!up(id)) continue;
        answer = Write(id, {key, value}, absl::Seconds(2));
        if (answer.ok()) return answer;
      }
      simulator_.RunFor(absl::Milliseconds(100));
    }
    return answer;
  }
  std::string Get(int id, const std::string& key) {
    const absl::StatusOr<KeyReading> reading = Ask(id, ReadKey{key});
    if (!reading.ok()) return reading.status().ToString();
    return reading->record.has_value() ? reading->record->value : "none";
  }
  // The replica that serves; 0 if none does within a few seconds.
  int Leader() {
    for (int round = 0; round < 50; ++round) {
      for (auto& [id, machine] : machines_) {
        if (up(id) && id != cut_ && Ask(id, ReadKey{"leader?"}, absl::Milliseconds(200)).ok()) return id;
      }
      simulator_.RunFor(absl::Milliseconds(100));
    }
    return 0;
  }

  Address<Replica> replica(int id) { return machines_[id].run->replica; }
  MemoryNodeDisk& disk(int id) { return machines_[id].run->disk; }
  // Why the disk wanted the process to end; OK if it did not.
  absl::Status exit_reason(int id) { return machines_[id].run->exit_reason; }
  // The state of a replica here, for comparison: how far it is applied, and its records.
  std::pair<AppliedPoint, std::string> StateOf(int id) {
    auto view = disk(id).disk().states.OpenView(MemoryLogStore(machines_[id].disk.logs).Copies().at(kShard).state);
    if (!view.ok()) return {};
    std::string records;
    const StateView::Piece all = (*view)->Read("", SIZE_MAX).value();
    for (const KeyRecord& record : all.records) {
      absl::StrAppend(&records, record.key, "=", record.record.value, "@", record.record.version, " ");
    }
    return {(*view)->applied(), records};
  }
  // What was said of a damaged state; empty if none was.
  const std::string& healed() const { return healed_; }
  // Lets the replica cut its log. What the state has on disk then may be from now or from an earlier flush.
  void CutLog(int id, bool flush_first) {
    if (flush_first) {
      EXPECT_TRUE(disk(id).disk().states.Flush().ok());
    }
    replica(id).Tell(StatesFlushed{});
  }

  // Replaces the actor within its process, which may have given the disk some work.
  void Restart(int id) {
    Run& run = *machines_[id].run;
    run.replica.Stop();
    run.Spawn(*this);
  }

 private:
  struct Run;
  struct Machine {
    MemoryDisk disk;
    std::shared_ptr<TermTable> terms = std::make_shared<TermTable>();
    std::unique_ptr<Run> run;
  };
  struct Run {
    Run(ReplicaCluster& cluster, int id, Machine& machine)
        : executor(cluster.simulator_, static_cast<uint32_t>(id), cluster.options_),
          disk(machine.disk, executor, cluster.random_.Split("disk"),
               [this](const absl::Status& reason) { exit_reason = reason; }),
          system(std::make_unique<ActorSystem>(executor)),
          terms(machine.terms) {
      Spawn(cluster);
    }
    ~Run() {
      system.reset();
      executor.Stop();
    }

    void Spawn(ReplicaCluster& cluster) {
      const ReplicaHost host{.disk = disk.disk(),
                             .send = [&](ShardId, auto messages) { cluster.Send(std::move(messages)); },
                             .leader_changed = [](ShardId, raft::ReplicaId, raft::Term) {},
                             .options = {.heartbeat_ticks = 2, .seed = cluster.random_.Next()},
                             .healed = [&](ShardId, const std::string& text) { cluster.healed_ = text; },
                             .terms = terms,
                             .fetch = [&, this](const FetchState& what) { return cluster.Fetch(*this, what); }};
      replica = system->Spawn<Replica>(SpawnOptions{.mailbox_capacity = 4096}, kShard, cluster.slots_, host);
    }

    absl::Status exit_reason;
    DeterministicExecutor executor;
    MemoryNodeDisk disk;
    std::unique_ptr<ActorSystem> system;
    std::shared_ptr<TermTable> terms;
    Address<Replica> replica;
  };

  // Copies a state from one machine to the other, in no time.
  Future<FetchedState> Fetch(Run& to, const FetchState& what) {
    Machine& source = machines_[static_cast<int>(what.from)];
    if (source.run == nullptr) return ResolvedFuture<FetchedState>(absl::UnavailableError("the node is gone"));
    const StateId from = MemoryLogStore(source.disk.logs).Copies().at(kShard).state;
    auto view = source.run->disk.disk().states.OpenView(from);
    if (!view.ok()) return ResolvedFuture<FetchedState>(view.status());
    auto [future, reply] = MakeFuture<FetchedState>();
    to.disk.disk().writer.TakeState(kShard, [&to, view = std::shared_ptr<StateView>(*std::move(view)),
                                             reply = std::move(reply)](StateId state) mutable {
      StateView::Piece all = view->Read("", SIZE_MAX).value();
      StateChange change{.applied = view->applied(), .answers = all.answers, .layout = view->layout()};
      for (KeyRecord& record : all.records) {
        change.writes.push_back({record.key, record.record.value, record.record.version, record.record.expires});
      }
      StateStore& states = to.disk.disk().states;
      while (!states.Apply(state, change).ok()) continue;
      EXPECT_TRUE(states.Flush().ok());
      reply(FetchedState{state, view->applied(), all.answers});
    });
    return std::move(future);
  }

  void Tick(int id, Run* run) {
    if (!ticking_ || machines_[id].run.get() != run) return;
    run->replica.Tell(RaftTick{});
    simulator_.At(simulator_.Now() + kTick, 0, Simulator::Kind::kEvent, [this, id, run] { Tick(id, run); });
  }

  void Send(std::vector<raft::Message> messages) {
    for (raft::Message& message : messages) {
      const int from = static_cast<int>(NodeOf(message.from)), to = static_cast<int>(NodeOf(message.to));
      on_send(message);
      if (from == cut_ || to == cut_) continue;
      simulator_.At(simulator_.Now() + absl::Microseconds(200 + random_.Below(100)), 0, Simulator::Kind::kEvent,
                    [this, to, message = std::move(message)]() mutable {
                      if (!up(to)) return;
                      RaftMessages one;
                      one.messages.push_back(std::move(message));
                      machines_[to].run->replica.Tell(std::move(one));
                    });
    }
  }

  const SlotRange slots_;
  const DeterministicExecutorOptions options_;
  Simulator simulator_;
  Random random_;
  raft::Configuration configuration_;
  std::map<int, Machine> machines_;
  int cut_ = 0;
  bool ticking_ = true;
  std::string healed_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_TEST_REPLICAS_H_
