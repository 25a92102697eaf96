// Whole nodes with four shards. Where an exact order matters, the test plays a coordinator itself.
#ifndef TROUPE_TESTS_SIM_HARNESS_CROSS_SHARD_FIXTURE_H_
#define TROUPE_TESTS_SIM_HARNESS_CROSS_SHARD_FIXTURE_H_

#include <google/protobuf/text_format.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "gtest/gtest.h"
#include "kvstore/replica/commands/txn_rows.h"
#include "tests/sim/harness/cluster_fixture.h"

namespace troupe::sim {

class CrossShardFixture : public ClusterFixture {
 protected:
  template <typename Response>
  using Pending = std::shared_ptr<std::optional<absl::StatusOr<Response>>>;
  using Phase = TxnPart::Phase;
  using Outcomes = std::vector<WriteOutcome>;
  using Entries = std::vector<std::pair<std::string, std::string>>;

  CrossShardFixture() { cluster_.shards = 4; }

  void Run(Duration duration) { cluster_.simulator().RunFor(duration); }
  void StartOne() {
    Start({"n1"});
    Run(absl::Seconds(1));
  }
  // Each shard has one replica, so that cutting off a node makes its shards unavailable.
  void StartUnreplicated() {
    cluster_.placement = [](const auto&) { return PlacementSettings{.replication_factor = 1}; };
    Start({"n1", "n2", "n3"});
    Run(absl::Seconds(30));
  }
  static ShardMap FirstMap() {
    return ClustersStartSplit() ? ShardMap::Founding(3).WithSize(5) : ShardMap::Founding(4);
  }
  // The shards by ascending number, from 0.
  static ShardId Shard(int rank) { return static_cast<ShardId>(FirstMap().next_to_split() + rank); }
  static std::string KeyIn(ShardId shard, const std::string& name = "k") {
    for (int i = 0;; ++i) {
      if (std::string key = absl::StrCat(name, i); FirstMap().ShardOf(key) == shard) return key;
    }
  }
  std::string LeaderOf(ShardId shard) {
    return RouterOn("n1").routes().NodeNameOf(RouterOn("n1").routes().LeaderOf(shard));
  }
  // The first shard after the lowest that another node leads.
  ShardId ShardElsewhere() {
    ShardId shard = Shard(1);
    while (shard < Shard(3) && LeaderOf(shard) == LeaderOf(Shard(0))) ++shard;
    EXPECT_NE(LeaderOf(shard), LeaderOf(Shard(0)));
    return shard;
  }

  // In the text, $a, $b and $c stand for keys in the three lowest shards.
  template <typename Request>
  Request Parse(const std::string& text) {
    Request request;
    const std::string filled = absl::StrReplaceAll(text, {{"$a", a_}, {"$b", b_}, {"$c", c_}});
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(filled, &request)) << text;
    return request;
  }
  template <typename Request, typename Response>
  Pending<Response> Begin(void (KvService::*method)(const Request&, Duration, Done<Response>), const std::string& text,
                          const std::string& node = "n1", Duration timeout = kTimeout) {
    const auto answer = std::make_shared<std::optional<absl::StatusOr<Response>>>();
    (cluster_.node(node)->kv().*method)(Parse<Request>(text), timeout,
                                        [answer](absl::StatusOr<Response> response) { *answer = std::move(response); });
    return answer;
  }
  template <typename Response>
  absl::StatusOr<Response> End(const Pending<Response>& answer) {
    cluster_.simulator().RunUntil([&] { return answer->has_value(); }, 2 * kTimeout);
    return answer->value_or(absl::InternalError("no response"));
  }
  absl::StatusOr<kv::v1::TxnResponse> Txn(const std::string& text, const std::string& node = "n1") {
    return End(Begin(&KvService::Txn, text, node));
  }
  static std::string Transfer(uint64_t sequence) {
    return absl::StrCat("success { increment { key: '$a' by: -1 } } success { increment { key: '$b' by: 1 } } ",
                        "request_id { client: '0123456789abcdef' first_unacked: 1 sequence: ", sequence, " }");
  }
  std::string Get(const std::string& key) { return cluster_.Get("n1", key); }
  void Set(const std::string& key, const std::string& value) { ASSERT_TRUE(cluster_.Set("n1", key, value).ok()); }

  // An attempt whose home is the lowest shard.
  std::string NewAttempt() {
    const std::string fence = TxnRows(RouterOn("n1").map().RangeOf(Shard(0))).FenceKey(0);
    const KeyReading row = Await(RouterOn("n1").Read({.key = fence, .kind = SystemKind::kTxn}, kTimeout)).value();
    return TxnAttempt{
        .home = Shard(0), .fence_version = row.record.value_or(Record()).version, .random = {0, ++attempts_}}
        .Name();
  }
  Future<Outcomes> SendLock(const std::string& attempt, WriteKey step) {
    const ShardId shard = RouterOn("n1").map().ShardOf(step.key);
    const auto part = std::make_shared<TxnPart>(TxnPart{.attempt = attempt});
    return RouterOn("n1").WritePart(shard, {.writes = {std::move(step)}, .all_or_none = true, .part = part}, kTimeout);
  }
  void Lock(const std::string& attempt, WriteKey step) {
    ASSERT_EQ(Await(SendLock(attempt, std::move(step))).value().at(0).progress, TxnProgress::kLocked);
  }
  Future<Outcomes> Send(Phase phase, const std::string& attempt, ShardId shard, std::vector<ShardId> others = {}) {
    const TxnPart part{
        .phase = phase, .attempt = attempt, .verdict = {.succeeded = true}, .other_shards = std::move(others)};
    return RouterOn("n1").WritePart(shard, {.part = std::make_shared<TxnPart>(part)}, kTimeout);
  }
  void Do(Phase phase, const std::string& attempt, ShardId shard, std::vector<ShardId> others = {}) {
    ASSERT_EQ(Await(Send(phase, attempt, shard, std::move(others))).value().at(0).progress, TxnProgress::kDone);
  }
  ShardState StateOf(ShardId shard) { return Await(RouterOn("n1").State(shard, kTimeout)).value(); }
  size_t IntentsAndDecisions() {
    size_t count = 0;
    for (const ShardId shard : cluster_.shard_map().shards()) {
      const ScanShard scan{.request = {.max_entries = 1000, .max_bytes = 1 << 20, .kind = SystemKind::kTxn}};
      const ScanResult rows = Await(RouterOn("n1").Scan(shard, scan, kTimeout)).value();
      count += std::ranges::count_if(rows.entries, [](const KeyRecord& row) { return !row.key.starts_with("f/"); });
    }
    return count;
  }
  absl::Status Barrier(BarrierStep::Kind kind, uint64_t token, const std::string& node = "n1") {
    return Await(RouterOn(node).Barrier(Shard(1), {kind, token}, /*view=*/0, absl::Milliseconds(200))).status();
  }

  // `between` runs before each further message is asked for.
  absl::StatusOr<Entries> Scan(
      const kv::v1::ScanRequest& request, const std::function<void()>& between = [] {}) {
    Entries entries;
    std::optional<absl::Status> end;
    std::function<void()> next;
    const auto take = [&](const kv::v1::ScanResponse& response, std::function<void()> more) {
      EXPECT_EQ(response.snapshot(), request.snapshot());
      EXPECT_EQ(response.range().SerializeAsString(), request.range().SerializeAsString());
      for (const kv::v1::Entry& entry : response.entries()) entries.emplace_back(entry.key(), entry.value());
      next = std::move(more);
    };
    cluster_.node("n1")->kv().Scan(request, absl::Hours(1), {take, [&](const absl::Status& status) { end = status; }});
    while (cluster_.simulator().RunUntil([&] { return end || next; }, absl::Minutes(1)) && !end) {
      between();
      std::exchange(next, nullptr)();
    }
    return end.value().ok() ? absl::StatusOr<Entries>(entries) : *end;
  }

  std::string a_ = KeyIn(Shard(0)), b_ = KeyIn(Shard(1)), c_ = KeyIn(Shard(2));
  uint64_t attempts_ = 0;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_CROSS_SHARD_FIXTURE_H_
