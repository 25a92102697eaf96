// What users rely on when a handler calls other systems: "not delivered" means that no handler has started, a message
// ID names one message, and no call passes a reminder that is due.

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/virtual_runtime.h"
#include "gtest/gtest.h"
#include "tests/sim/actors/worker_fixture.h"
#include "tools/test_seeds.h"

namespace troupe::sim {
namespace {

// Stands for a system outside the cluster, so nothing here is undone. Each message has a unique text.
class OutsideLedger {
 public:
  void OnStart(const std::string& text) {
    started_.insert(text);
    Check(text);
  }
  void OnStart(const std::string& text, const std::string& id) {
    OnStart(text);
    const std::string& first = texts_by_id_.try_emplace(id, text).first->second;
    if (first != text) findings_.try_emplace("ID", absl::StrCat(id, " names both ", first, " and ", text));
  }
  void OnNotDelivered(const std::string& text, const absl::Status& error) {
    refusals_[text] = error;
    Check(text);
  }

  // The first of each kind.
  const std::map<std::string, std::string>& findings() const { return findings_; }

 private:
  void Check(const std::string& text) {
    if (!started_.contains(text) || !refusals_.contains(text)) return;
    findings_.try_emplace("delivery", absl::StrCat(text, " has run, but got: ", refusals_.at(text).message()));
  }

  std::set<std::string> started_;
  std::map<std::string, absl::Status> refusals_;
  std::map<std::string, std::string> texts_by_id_;
  std::map<std::string, std::string> findings_;
};

struct PromiseCounts {
  int succeeded = 0;
  int not_delivered = 0;
  int maybe_delivered = 0;
  int refused_writes = 0;
};

// Calls under backpressure, full disks, crashes, partitions and splits. Then one backup is restored twice.
class PromiseTrial {
 public:
  PromiseTrial(uint64_t seed, PromiseCounts& counts) : counts_(counts), random_(seed), cluster_(seed) {
    for (const std::string& node : nodes_) apps_[node] = test::probe::ProbeApp(&world_, node);
    cluster_.app_of = [this](const std::string& node) { return &apps_.at(node); };
    cluster_.shards = 2;
  }
  ~PromiseTrial() { KillAll(); }

  void Run() {
    Recover();
    cluster_.SplitAtRandom(absl::Seconds(6));
    CallDuringFaults(/*rounds=*/8);
    ASSERT_EQ(cluster_.FinishSplits(), "");
    world_.broken = true;  // so that the backup has queued messages
    CallForASecond();
    for (size_t backup = 0; backup < 2; ++backup) {
      for (const std::string& node : nodes_) cluster_.Snapshot(node);
    }
    CallDuringFaults(/*rounds=*/2);
    for (size_t backup = 0; backup < 2; ++backup) {
      KillAll();
      for (const std::string& node : nodes_) cluster_.Remount(node, backup);
      Recover();
      CallDuringFaults(/*rounds=*/2);
    }
    for (const auto& [kind, finding] : ledger_.findings()) ADD_FAILURE() << kind << ": " << finding;
  }

 private:
  void RunFor(Duration duration) {
    const auto record_starts = [this] {
      for (; recorded_ < world_.runs.size(); ++recorded_) {
        ledger_.OnStart(world_.runs[recorded_], world_.message_ids[recorded_]);
      }
      for (const auto& [node, worker] : workers_) {
        for (const std::string& note : std::exchange(worker->notes, {})) ledger_.OnStart(note.substr(1));
      }
      return false;
    };
    cluster_.simulator().RunUntil(record_starts, duration);
  }

  void Kill(const std::string& node) {
    for (const auto& [at, worker] : workers_) {
      if (at == node) worker->Kill();
    }
    killing_ = true;
    cluster_.Kill(node);
    killing_ = false;
  }
  void KillAll() {
    for (const std::string& node : nodes_) Kill(node);
  }
  void EndFaults() {
    cluster_.Heal();
    cluster_.disk_rooms.clear();
    for (const std::string& node : nodes_) {
      if (cluster_.up(node)) continue;
      cluster_.Start(node);
      cluster_.node(node)->virtual_actors().owners().set_queue_limit(4);
    }
  }
  void Recover() {
    world_.broken = false;
    EndFaults();
    ASSERT_TRUE(
        cluster_.Eventually([&] { return cluster_.ReadyNodes() == nodes_ && cluster_.NodesMayFail("n1") == 1; }));
    ConnectWorker("n1");
    RunFor(absl::Seconds(2));
  }
  void ConnectWorker(const std::string& node) {
    FakeWorker& worker = *workers_.emplace_back(node, std::make_shared<FakeWorker>(cluster_)).second;
    worker.Connect(node, R"(concurrency: 4
      types { name: "notebook" durable: true methods { name: "note" } methods { name: "crash" } })");
  }

  void Disturb() {
    const std::string& node = nodes_[random_.Below(nodes_.size())];
    if (random_.PerMille(600)) EndFaults();
    world_.broken = random_.PerMille(500);
    const uint64_t choice = random_.Below(6);
    if (choice == 0) Kill(node);
    if (choice == 1) cluster_.Isolate(node);
    if (choice == 2) cluster_.disk_rooms = {{"n1", DiskRoom::kLow}, {"n2", DiskRoom::kLow}};
    if (choice == 3) workers_.back().second->Kill();
    if (choice > 3 && cluster_.ready(node)) ConnectWorker(node);
  }
  void CallDuringFaults(int rounds) {
    for (int round = 0; round < rounds; ++round) {
      // The fault comes while these calls are at different stages.
      for (int i = 0; i < 6; ++i) {
        CallActor();
        WriteKeys();
        RunFor(absl::Microseconds(random_.Below(2000)));
      }
      Disturb();
      CallForASecond();
    }
    Recover();
    for (const std::string& key : std::exchange(refused_keys_, {})) EXPECT_EQ(cluster_.Get("n1", key), "<NOT_FOUND>");
  }
  void CallForASecond() {
    for (int i = 0; i < 20; ++i) {
      i % 5 == 0 ? WriteKeys() : CallActor();
      RunFor(absl::Milliseconds(random_.Below(100)));
    }
  }

  actor::v1::Call RandomCall(const std::string& text) {
    if (random_.PerMille(300)) {
      const std::string actor = absl::StrCat("notebook:", random_.Below(2));
      return random_.PerMille(30) ? MethodCall(actor, "crash", "1") : MethodCall(actor, "note", text);
    }
    std::string act = absl::StrCat("append: '", text, "' clear: true ");
    for (uint64_t i = random_.Below(4); i > 0; --i) {
      absl::StrAppend(&act, "sends { actor: 'probe:stock' act { append: '", text, "/", i,
                      "' clear: true fragile: true retry_after_ms: 500 } } ");
    }
    if (random_.PerMille(50)) act += "reminders { name: 'invalid' cron: 'never' } ";
    if (random_.PerMille(50)) act += "deletes: true ";
    return ActCall(absl::StrCat("probe:shop", random_.Below(3)), act);
  }
  // Short timeouts end calls while their nodes are still retrying them.
  Duration RandomTimeout() { return absl::Milliseconds(50 + random_.Below(1500)); }

  void CallActor() {
    const std::string& via = nodes_[random_.Below(nodes_.size())];
    if (!cluster_.ready(via)) return;
    const std::string text = absl::StrCat(++calls_);
    const auto begin = random_.PerMille(750) ? &ActorCluster::BeginAsk : &ActorCluster::BeginTell;
    const actor::v1::Call call = RandomCall(text);
    (cluster_.*begin)(via, call, RandomTimeout(), [this, text](const durable::CallResult& result) {
      if (killing_) return;
      const CallError::Delivery delivery = durable::ErrorOfCall(result.status()).delivery();
      counts_.succeeded += result.ok();
      counts_.maybe_delivered += delivery == CallError::MAYBE_DELIVERED;
      const bool claims_no_effect = absl::StrContains(result.status().message(), "nothing was done");
      if (delivery != CallError::NOT_DELIVERED && !claims_no_effect) return;
      ++counts_.not_delivered;
      ledger_.OnNotDelivered(text, result.status());
    });
  }

  // An atomic batch, which may span shards.
  void WriteKeys() {
    const std::string& via = nodes_[random_.Below(nodes_.size())];
    if (!cluster_.ready(via)) return;
    kv::v1::BatchWriteRequest batch;
    for (uint64_t i = 1 + random_.Below(2); i > 0; --i) {
      auto& write = *batch.add_writes();
      write.set_key(absl::StrCat("key", ++calls_));
      write.set_value("written");
    }
    cluster_.node(via)->kv().BatchWrite(batch, RandomTimeout(), [this, batch](const auto& result) {
      if (killing_ || !(absl::IsUnavailable(result.status()) || absl::IsResourceExhausted(result.status()))) return;
      ++counts_.refused_writes;
      for (const auto& write : batch.writes()) refused_keys_.push_back(write.key());
    });
  }

  const std::vector<std::string> nodes_ = {"n1", "n2", "n3"};
  PromiseCounts& counts_;
  Random random_;
  OutsideLedger ledger_;
  test::probe::ProbeWorld world_;
  size_t recorded_ = 0;  // how many of the world's runs the ledger has
  uint64_t calls_ = 0;
  bool killing_ = false;  // what a node replies while it is being destroyed reaches no client
  std::vector<std::string> refused_keys_;
  std::map<std::string, App> apps_;
  ActorCluster cluster_;
  std::vector<std::pair<std::string, std::shared_ptr<FakeWorker>>> workers_;  // with their nodes
};

TEST(RandomPromisesTest, WhatWasRefusedHasNotRunAndNoIdNamesTwoMessages) {
  PromiseCounts counts;
  for (const uint64_t seed : SeedsToRun(10)) {
    SCOPED_TRACE(ReplayCommand(seed));
    PromiseTrial(seed, counts).Run();
  }
  if (ReplaysOneSeed()) return;
  EXPECT_GT(counts.succeeded, 100);
  EXPECT_GT(counts.not_delivered, 10);
  EXPECT_GT(counts.maybe_delivered, 10);
  EXPECT_GT(counts.refused_writes, 10);
}

class DeliveryPromisesTest : public WorkerFixture {
 protected:
  void RestartWithHosts(std::set<std::string> hosts) {
    hosts_ = std::move(hosts);
    RestartAll();
  }
  // The distinct pauses of 20 messages after their first failure.
  std::set<int64_t> FirstPausesInMs(const RetryPolicy& policy) {
    world_.options.retry = policy;
    RestartAll();
    std::set<int64_t> pauses;
    for (int i = 0; i < 20; ++i) {
      const std::string actor = absl::StrCat("probe:", ++actors_);
      EXPECT_EQ(Tell(ActCall(actor, "fail: 14")), "accepted");
      EXPECT_TRUE(cluster_.Eventually([&] { return Head(actor).inbox().failures() == 1; }));
      pauses.insert(Head(actor).inbox().retry_ms() - Head(actor).inbox().failing_since_ms());
    }
    return pauses;
  }

  int actors_ = 0;
};

TEST_F(DeliveryPromisesTest, AnAskThatIsRefusedAfterItsTurnSaysSoAndLeavesItsKeyUnused) {
  world_.broken = true;
  const std::string send = "sends { actor: 'probe:stock' act { fragile: true retry_after_ms: 1000 } } ";
  ASSERT_TRUE(cluster_.Eventually([&] { return !Act("probe:shop", Repeated(send, 400)).empty(); }));
  const actor::v1::Call buy = WithKey(ActCall("probe:shop", "append: 'charged' " + send), "order 1");
  EXPECT_EQ(Ask(buy), "OVERLOADED MAYBE_DELIVERED");
  EXPECT_TRUE(absl::IsResourceExhausted(last_error_));
  EXPECT_TRUE(LastErrorSays("the handler may have run, but this attempt committed nothing"));
  EXPECT_FALSE(LastErrorSays("retry later"));
  EXPECT_EQ(Runs("charged"), 1);
  EXPECT_EQ(Tell(ActCall("probe:shop", "")), "MAILBOX_FULL NOT_DELIVERED");
  world_.broken = false;
  EXPECT_TRUE(cluster_.Eventually([&] { return Ask(buy) == "charged"; }));
}

TEST_F(DeliveryPromisesTest, OnlyTheAskThatWasRunningInALostWorkerMayHaveBeenDelivered) {
  Connect("n1", R"(concurrency: 1 types { name: "tally" durable: true methods { name: "crash" } })");
  EXPECT_EQ(Ask(MethodCall("tally:a", "crash", "1")), "HOST_UNAVAILABLE MAYBE_DELIVERED");
  EXPECT_TRUE(LastErrorSays("this attempt committed nothing"));
  EXPECT_EQ(Ask(MethodCall("tally:a", "crash", "1")), "HOST_UNAVAILABLE NOT_DELIVERED");
}

TEST_F(DeliveryPromisesTest, AnInvalidAskIsNotDeliveredEvenIfItSharesABatch) {
  Connect("n1");
  std::vector<Pending<actor::v1::Reply>> invalid;
  for (int i = 0; i < 5; ++i) {
    Begin(MethodCall("tally:a", "add", "1"));
    invalid.push_back(Begin(MethodCall("tally:a", "hidden")));
    Begin(ActCall("probe:a", ""));
    invalid.push_back(Begin(CallTo("probe:a", test::probe::Secret())));
  }
  for (const auto& ask : invalid) EXPECT_EQ(Await(ask), "UNKNOWN_MESSAGE NOT_DELIVERED");
}

TEST_F(DeliveryPromisesTest, WithoutAHostMessagesRemindersAndTimeoutsKeepTheirOrder) {
  world_.broken = true;
  ASSERT_EQ(Act("probe:offer", R"(
    reminders { name: 'last' after_ms: 34000 act { append: 'expire' } }
    reminders { name: 'second' after_ms: 33000 act { append: 'warn again' } }
    reminders { name: 'first' after_ms: 30000 act { append: 'warn' } }
    sends { actor: 'probe:slow' tag: 1 timeout_ms: 32000 act { fragile: true retry_after_ms: 600000 } })"),
            "");
  RestartWithHosts({});
  ASSERT_EQ(Tell(ActCall("probe:offer", "append: 'early'")), "accepted");
  cluster_.RunFor(absl::Seconds(60));
  ASSERT_EQ(Tell(ActCall("probe:offer", "append: 'late'")), "accepted");
  RestartWithHosts({"n1", "n2", "n3"});
  const std::string in_order = "early,warn,timeout 1,warn again,expire,late";
  EXPECT_EQ(AwaitStored("probe:offer", in_order), in_order);
}

TEST_F(DeliveryPromisesTest, PausesVaryWithinTheirLimitUnlessThePolicySaysOtherwise) {
  const Duration pause = absl::Seconds(10);
  const std::set<int64_t> varied = FirstPausesInMs({.initial_backoff = pause});
  EXPECT_GE(*varied.begin(), 10'000);
  EXPECT_LE(*varied.rbegin(), 12'000);
  EXPECT_GT(*varied.rbegin() - *varied.begin(), 1000);
  const std::set<int64_t> limited = FirstPausesInMs({.initial_backoff = pause, .max_backoff = pause});
  EXPECT_GE(*limited.begin(), 8000);
  EXPECT_LE(*limited.rbegin(), 10'000);
  EXPECT_GT(*limited.rbegin() - *limited.begin(), 1000);
  EXPECT_EQ(FirstPausesInMs({.initial_backoff = pause, .jitter = false}), std::set<int64_t>{10'000});
}

}  // namespace
}  // namespace troupe::sim
