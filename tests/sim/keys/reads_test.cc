// Reads that take less than the newest: through all nodes, while these crash and are cut off.
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {
namespace {

constexpr Duration kLength = absl::Seconds(60);
constexpr Duration kTimeout = absl::Seconds(3);
// What an answer may take on its way, and a beat that says that nothing has been written.
constexpr Duration kUnderWay = absl::Seconds(1);

// One key, whose value is a number that grows with each write.
class ReadsTest : public testing::Test {
 protected:
  void Begin(uint64_t seed) {
    cluster_.emplace(seed);
    random_ = Random(seed).Split("reads");
    for (const char* node : {"n1", "n2", "n3"}) cluster_->Start(node);
    cluster_->simulator().RunUntil([this] { return cluster_->NodesMayFail("n1") == 1; }, absl::Minutes(1));
    written_.clear();
    last_ = 0;
  }
  Instant Now() { return cluster_->simulator().Now(); }
  void At(Duration after, std::function<void()> what) {
    cluster_->simulator().At(Now() + after, /*node=*/0, Simulator::Kind::kEvent, std::move(what));
  }
  void Every(Duration pause, const std::function<void()>& what) {
    for (Duration at; at < kLength; at += pause) At(at, what);
  }
  // Crashes one node, and cuts another off, one after the other.
  void Trouble() {
    At(absl::Seconds(10), [this] { cluster_->Kill("n1"); });
    At(absl::Seconds(15), [this] { cluster_->Start("n1"); });
    At(absl::Seconds(25), [this] { cluster_->Isolate("n3"); });
    At(absl::Seconds(35), [this] { cluster_->Heal(); });
  }
  TroupeNode* AnyNode() {
    const std::string name = absl::StrCat("n", 1 + random_.Below(3));
    return cluster_->ready(name) ? cluster_->node(name) : nullptr;
  }

  void Write(const std::function<void(const kv::v1::SetResponse&)>& done = {}) {
    TroupeNode* node = AnyNode();
    if (node == nullptr) return;
    kv::v1::SetRequest request;
    request.set_key("number");
    const int number = ++last_;
    request.set_value(absl::StrCat(number));
    node->kv().Set(request, kTimeout, [=, this](const absl::StatusOr<kv::v1::SetResponse>& set) {
      if (!set.ok()) return;
      // Writes through several nodes may overtake each other. The version says which one is the last.
      written_[Now()] = std::max(written_.empty() ? 0 : written_.rbegin()->second, set->version());
      if (done) done(*set);
    });
  }
  // The version that was the newest with an answer at this moment.
  uint64_t NewestAt(Instant then) const {
    const auto after = written_.upper_bound(then);
    return after == written_.begin() ? 0 : std::prev(after)->second;
  }

  std::optional<SimCluster> cluster_;
  Random random_{0};
  std::map<Instant, uint64_t> written_;  // when the answer came, and the highest version so far
  int last_ = 0;
};

TEST_F(ReadsTest, AnAnswerIsNoOlderThanAskedForThroughWhateverNode) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Begin(seed);
    Trouble();
    int answered = 0, old = 0;
    Every(absl::Milliseconds(20), [this] { Write(); });
    Every(absl::Milliseconds(7), [&] {
      TroupeNode* node = AnyNode();
      if (node == nullptr) return;
      const Duration max_age = absl::Milliseconds(100 + random_.Below(3000));
      kv::v1::GetRequest request;
      request.set_key("number");
      request.mutable_consistency()->mutable_stale()->set_max_age_ms(
          static_cast<uint64_t>(absl::ToInt64Milliseconds(max_age)));
      const Instant called = Now();
      node->kv().Get(request, kTimeout, [&, called, max_age](const absl::StatusOr<kv::v1::GetResponse>& got) {
        if (!got.ok()) return;
        ++answered;
        old += got->version() < NewestAt(called);
        EXPECT_GE(got->version(), NewestAt(called + (-max_age - kUnderWay))) << "seed " << seed;
      });
    });
    cluster_->simulator().RunFor(kLength + kTimeout);
    EXPECT_GT(answered, 5000);
    EXPECT_GT(old, 0) << "no copy but the leader's has answered";
  }
}

TEST_F(ReadsTest, ASessionSeesItsOwnWritesAndNeverGoesBack) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Begin(seed);
    Trouble();
    uint64_t seen_version = 0, seen_revision = 0;
    uint32_t shard = 0;
    int answered = 0;
    const auto see = [&](uint64_t version, uint64_t revision) {
      seen_version = std::max(seen_version, version);
      seen_revision = std::max(seen_revision, revision);
    };
    Every(absl::Milliseconds(50), [&] {
      Write([&](const kv::v1::SetResponse& set) {
        shard = set.shard();
        see(set.version(), set.revision());
      });
    });
    Every(absl::Milliseconds(7), [&] {
      TroupeNode* node = AnyNode();
      if (node == nullptr) return;
      kv::v1::GetRequest request;
      request.set_key("number");
      auto& seen = *request.mutable_consistency()->mutable_session()->add_seen();
      seen.set_shard(shard);
      seen.set_revision(seen_revision);
      node->kv().Get(request, kTimeout, [&, before = seen_version](const absl::StatusOr<kv::v1::GetResponse>& got) {
        if (!got.ok()) return;
        ++answered;
        EXPECT_GE(got->version(), before) << "seed " << seed;
        see(got->version(), got->revision());
      });
    });
    cluster_->simulator().RunFor(kLength + kTimeout);
    EXPECT_GT(answered, 5000);
  }
}

TEST_F(ReadsTest, ANodeThatIsCutOffAnswersOnlyWhoTakesAnyAge) {
  Begin(/*seed=*/1);
  Write();
  cluster_->simulator().RunFor(absl::Seconds(5));
  cluster_->Isolate("n3");
  cluster_->simulator().RunFor(absl::Seconds(10));
  const auto read = [this](uint64_t max_age_ms) {
    kv::v1::GetRequest request;
    request.set_key("number");
    request.mutable_consistency()->mutable_stale()->set_max_age_ms(max_age_ms);
    std::optional<absl::StatusOr<kv::v1::GetResponse>> got;
    cluster_->node("n3")->kv().Get(request, kTimeout, [&](auto answer) { got = answer; });
    cluster_->simulator().RunUntil([&] { return got.has_value(); }, absl::Minutes(1));
    return got->status();
  };
  EXPECT_TRUE(read(0).ok());
  EXPECT_TRUE(absl::IsUnavailable(read(2000))) << read(2000);
  EXPECT_TRUE(read(60'000).ok());
}

TEST_F(ReadsTest, ANodeThatWakesTakesNoOldNewsForNew) {
  int answered = 0;
  for (uint64_t seed = 1; seed <= 24; ++seed) {
    Begin(seed);
    const std::string name = absl::StrCat("n", 1 + seed % 3);
    // In half of the runs the shard rests between two writes.
    Every(seed % 2 == 0 ? absl::Milliseconds(20) : absl::Seconds(4), [this, &name] {
      kv::v1::SetRequest request;
      request.set_key("number");
      cluster_->node(name == "n1" ? "n2" : "n1")->kv().Set(request, kTimeout, [this](const auto& set) {
        if (set.ok()) written_[Now()] = std::max(NewestAt(Now()), set->version());
      });
    });
    At(absl::Seconds(10), [this, &name] { cluster_->Freeze(name, absl::Seconds(20)); });
    // Some are cut off long before they wake, and then find what had come until then.
    if (seed % 4 < 2) At(absl::Seconds(12), [this, &name] { cluster_->Isolate(name); });
    for (int i = 0; i < 1000; ++i) {
      At(absl::Milliseconds(30'000 + 5 * i), [&, seed] {
        kv::v1::GetRequest request;
        request.set_key("number");
        request.mutable_consistency()->mutable_stale()->set_max_age_ms(5000);
        const Instant called = Now();
        cluster_->node(name)->kv().Get(request, kTimeout, [&, called, seed](const auto& got) {
          if (!got.ok()) return;
          ++answered;
          EXPECT_GE(got->version(), NewestAt(called + -absl::Seconds(5) + -kUnderWay)) << "seed " << seed;
        });
      });
    }
    cluster_->simulator().RunFor(kLength + kTimeout);
  }
  EXPECT_GT(answered, 5000);
}

TEST_F(ReadsTest, ALeaderThatHasLostTheOthersStillKnowsHowOldItsStateIs) {
  for (const bool rests : {false, true}) {
    Begin(/*seed=*/1);
    for (int i = 0; i < 200; ++i) {
      kv::v1::SetRequest set;
      set.set_key(absl::StrCat("k", i));
      cluster_->node("n1")->kv().Set(set, kTimeout, [](const auto& done) { EXPECT_TRUE(done.ok()); });
    }
    // By then all shards rest, if they may.
    cluster_->simulator().RunFor(rests ? absl::Minutes(10) : absl::Seconds(1));
    cluster_->Kill("n2");
    cluster_->Kill("n3");
    cluster_->simulator().RunFor(absl::Seconds(20));
    int answered = 0, refused = 0;
    for (int i = 0; i < 200; ++i) {
      kv::v1::GetRequest request;
      request.set_key(absl::StrCat("k", i));
      request.mutable_consistency()->mutable_stale()->set_max_age_ms(i % 2 == 0 ? 40'000 : 10'000);
      cluster_->node("n1")->kv().Get(request, kTimeout, [&, i](const absl::StatusOr<kv::v1::GetResponse>& got) {
        EXPECT_EQ(got.ok(), i % 2 == 0) << got.status();
        ++(got.ok() ? answered : refused);
      });
    }
    cluster_->simulator().RunFor(absl::Minutes(1));
    EXPECT_EQ(answered, 100);
    EXPECT_EQ(refused, 100);
  }
}

}  // namespace
}  // namespace troupe::sim
