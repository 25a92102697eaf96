// State pools whose documents have rows, on three simulated nodes. pool_layout_test.cc has the layout itself.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "actor/base/random.h"
#include "kvstore/service/system_rows.h"
#include "tests/sim/messaging/messaging_fixture.h"
#include "troupe/internal/v1/messaging_actors.pb.h"

namespace troupe::sim::durable_messaging {
namespace {

using ::testing::ElementsAre;
using ::testing::StartsWith;

class LargePoolTest : public MessagingFixture {
 protected:
  static constexpr char kPoolActor[] = "troupe.state:p";
  static constexpr int kAccounts = 300;

  static std::string Set(const std::string& path, const nlohmann::json& value) {
    return absl::StrCat(" operations {path: ", path, " set_json: '", value.dump(), "'}");
  }
  static std::string AddTo(uint64_t account, int amount) {
    return absl::StrCat(" operations {path: ['accounts', 'a", account, "', 'n'] add_json: '", amount, "'}");
  }
  // Each has a row of its own.
  static nlohmann::json Accounts() {
    nlohmann::json accounts;
    for (int i = 0; i < kAccounts; ++i) accounts[absl::StrCat("a", i)] = {{"n", 0}, {"note", std::string(250, 'x')}};
    return accounts;
  }
  std::string SetQuota(uint64_t bytes) {
    return Call(&StatePools::SetStatePoolQuota, absl::StrCat("pool: 'p' quota_bytes: ", bytes));
  }
  std::string ReadRow(const std::string& key) {
    SystemRows rows(cluster_.AnyNode().kv().router());
    return cluster_.Await(rows.Read(SystemKind::kActor, key, kMessagingTimeout)).value().value().value;
  }
  // The owner learns of it only when it finds that the head has another version.
  void WriteRow(const std::string& key, const std::string& value) {
    SystemRows rows(cluster_.AnyNode().kv().router());
    ASSERT_TRUE(cluster_.Await(rows.Write(SystemKind::kActor, {{key, value}}, kMessagingTimeout)).value());
  }
  uint64_t Commits() {
    uint64_t commits = 0;
    for (const auto& [type, stats] : cluster_.node(cluster_.OwnerOf(kPoolActor))->virtual_actors().stats().All()) {
      commits += stats->commits;
    }
    return commits;
  }
};

TEST_F(LargePoolTest, TransfersAreAtomicAndTakeEffectOnceThroughFaults) {
  CreatePool("quota_bytes: 67108864");
  Update(Set("'accounts'", Accounts()));
  Random random(3);
  std::vector<int> expected(kAccounts);
  uint64_t sequence = 0;
  for (int round = 0; round < 9; ++round) {
    const std::string owner = cluster_.OwnerOf(kPoolActor);
    via_ = Bystander(kPoolActor);
    std::vector<std::string> requests;
    std::vector<Pending<api::StateValue>> reads;
    for (int i = 0; i < 12; ++i) {
      const uint64_t from = random.Next() % 20, to = random.Next() % kAccounts;
      --expected[from];
      ++expected[to];
      // The scratch value leaves garbage each time.
      requests.push_back(absl::StrCat(AddTo(from, -1), AddTo(to, 1), Set("'scratch'", std::string(5000, 's')),
                                      " request_id {client: '0123456789abcdef' sequence: ", ++sequence, "}"));
      Begin(&StatePools::UpdateState, "pool: 'p'" + requests.back());
      if (i % 4 == 0) reads.push_back(Begin(&StatePools::GetState, "pool: 'p' path: 'accounts'"));
      cluster_.RunFor(absl::Microseconds(random.Next() % 500));
    }
    if (round % 3 == 0) {
      cluster_.Kill(owner);
    } else if (round % 3 == 1) {
      cluster_.Freeze(owner, absl::Seconds(4));
    } else {
      cluster_.network().Cut(owner, via_);
      cluster_.network().Cut(owner, Bystander(kPoolActor, via_));
      cluster_.After(absl::Seconds(4), [this] { cluster_.Heal(); });
    }
    for (const std::string& request : requests) ASSERT_THAT(Update(request), StartsWith("version")) << round;
    for (const auto& read : reads) {
      int sum = 0;
      for (const auto& account : nlohmann::json::parse(cluster_.Await(read).value().json())) {
        sum += account["n"].get<int>();
      }
      EXPECT_EQ(sum, 0) << round;
    }
    cluster_.RunFor(absl::Seconds(5));
    StartAll();
  }
  nlohmann::json accounts = Accounts();
  for (size_t i = 0; i < expected.size(); ++i) accounts[absl::StrCat("a", i)]["n"] = expected[i];
  EXPECT_EQ(Json("path: 'accounts'"), accounts.dump());
}

// An update of "rows" lacks its bucket at first, so the actor undoes the turn and runs it again.
TEST_F(LargePoolTest, APoolWithLongKeysEqualsAPlainDocumentThroughUndoneTurns) {
  const std::vector<std::string> keys = {"a", "b", "n", "z", std::string(257, 'x'), std::string(300, 'y')};
  nlohmann::json model;
  for (int i = 0; i < 30; ++i) model["rows"][absl::StrCat("k", i)] = std::string(100, 'v');
  CreatePool();
  Update(Set("'rows'", model["rows"]));
  Random random(1);
  for (int step = 0; step < 100; ++step) {
    std::string operations;
    for (int i = 0; i < 3; ++i) {
      const std::string& key = keys[random.Next() % keys.size()];
      if (random.Next() % 3 == 0) {
        model.erase(key);
        absl::StrAppend(&operations, " operations {path: '", key, "' remove: true}");
      } else {
        operations += Set(absl::StrCat("'", key, "'"), model[key] = step);
      }
    }
    const std::string member = absl::StrCat("k", random.Next() % 30);
    model["rows"][member] = absl::StrCat(std::string(100, 'v'), step);
    operations += Set(absl::StrCat("['rows', '", member, "']"), model["rows"][member]);
    ASSERT_THAT(Update(operations), StartsWith("version")) << step;
    ASSERT_EQ(Json(), model.dump()) << step;
    internal::v1::StoredPool pool;
    ASSERT_TRUE(pool.ParseFromString(cluster_.HeadOf(kPoolActor)->head.state().protobuf()));
    // Only a long key has a name.
    for (const auto& stored : pool.root().members()) ASSERT_NE(stored.has_name(), model.contains(stored.key())) << step;
  }
}

TEST_F(LargePoolTest, AMemberThatWasStoredWithAnEmptyNameKeepsItsKey) {
  nlohmann::json model = {{"n", 1}, {"text", std::string(3000, 't')}};
  CreatePool();
  Update(Set("'n'", model["n"]) + Set("'text'", model["text"]));
  durable::pb::ActorHead head = cluster_.HeadOf(kPoolActor)->head;
  internal::v1::StoredPool pool;
  ASSERT_TRUE(pool.ParseFromString(head.state().protobuf()));
  for (auto& member : *pool.mutable_root()->mutable_members()) member.mutable_name();
  head.mutable_state()->set_protobuf(pool.SerializeAsString());
  WriteRow(durable::ActorKeys(kPoolActor).Head(), head.SerializeAsString());

  EXPECT_EQ(Json(), model.dump());
  // The document returns to the head.
  EXPECT_THAT(Update(Set("'text'", model["text"] = "t")), StartsWith("version"));
  EXPECT_EQ(Json(), model.dump());
}

TEST_F(LargePoolTest, ConcurrentUpdatesShareCommits) {
  CreatePool();
  Update(Set("'accounts'", Accounts()));
  const uint64_t before = Commits();
  std::vector<Pending<api::UpdateStateResponse>> updates(60);
  for (size_t i = 0; i < updates.size(); ++i)
    updates[i] = Begin(&StatePools::UpdateState, "pool: 'p'" + AddTo(i % 30, 1));
  for (const auto& update : updates) EXPECT_TRUE(cluster_.Await(update).ok());
  EXPECT_LE(Commits() - before, 10);
  EXPECT_EQ(Json("path: ['accounts', 'a29', 'n']"), "2");
}

TEST_F(LargePoolTest, ThePurgeOfADeletedPoolOutlastsItsOwnerAndSparesANewPool) {
  CreatePool("quota_bytes: 67108864");
  for (int i = 0; i < 10; ++i) Update(Set(absl::StrCat("'copy", i, "'"), Accounts()));
  EXPECT_EQ(Call(&StatePools::DeleteStatePool, "pool: 'p'"), "deleted: true");
  EXPECT_FALSE(cluster_.HeadOf(kPoolActor)->head.reminders().empty());
  KillOwnerOf(kPoolActor);
  CreatePool();
  const std::string text(3000, 't');
  Update(Set("'text'", text));
  EXPECT_TRUE(cluster_.Eventually([&] { return ActorRows() == 2; }));
  EXPECT_EQ(Json("path: 'text'"), "\"" + text + "\"");
  EXPECT_EQ(TurnsIn(absl::Seconds(5)), 0);
}

TEST_F(LargePoolTest, APoolWithTooMuchToPurgeRefusesOnlyChangesThatAddToIt) {
  CreatePool();
  // A smaller value would be freed at once.
  Update(Set("'text'", std::string(5000, 't')));
  // What the removal of a text of more than 128 MiB would leave, without the reminder that purges it.
  durable::pb::ActorHead head = cluster_.HeadOf(kPoolActor)->head;
  internal::v1::StoredPool pool;
  ASSERT_TRUE(pool.ParseFromString(head.state().protobuf()));
  pool.set_last_id(pool.last_id() + 1);
  internal::v1::PoolNode& garbage = *pool.add_garbage() = pool.root().members(0);
  garbage.set_id(pool.last_id());
  garbage.set_rows(5000);
  garbage.set_bytes((128 << 20) + 1);
  head.mutable_state()->set_protobuf(pool.SerializeAsString());
  WriteRow(durable::ActorKeys(kPoolActor).Head(), head.SerializeAsString());

  EXPECT_EQ(Update("operations {path: 'text' remove: true}"), "RESOURCE_EXHAUSTED");
  EXPECT_EQ(Json("path: 'text'").size(), 5002U);
  EXPECT_THAT(Update(Set("'flag'", true)), StartsWith("version"));
  EXPECT_EQ(Call(&StatePools::DeleteStatePool, "pool: 'p'"), "deleted: true");
  EXPECT_EQ(CreatePool(), "RESOURCE_EXHAUSTED");
  EXPECT_TRUE(cluster_.Eventually([&] { return CreatePool() == "created: true"; }));
}

TEST_F(LargePoolTest, ACachedReadIsNotUsedAfterAReloadOfTheSameVersion) {
  CreatePool();
  const std::string before(3000, 't'), after(3000, 'u');
  Update(Set("'text'", before));
  ASSERT_EQ(Json("path: 'text'"), "\"" + before + "\"");
  const std::vector<std::string> keys = cluster_.Keys(SystemKind::kActor).value();
  const std::string head = durable::ActorKeys(kPoolActor).Head();
  ASSERT_THAT(keys, ElementsAre(StartsWith("d{"), head));
  WriteRow(keys[0], absl::StrReplaceAll(ReadRow(keys[0]), {{before, after}}));
  ASSERT_EQ(Json("path: 'text'"), "\"" + before + "\"") << "it is cached";
  WriteRow(head, ReadRow(head));
  EXPECT_EQ(Json("path: 'text'"), "\"" + after + "\"");
}

TEST_F(LargePoolTest, AReadOrWatchGivesAtMostTwoMebibytesAndTheQuotaIsExact) {
  CreatePool();
  EXPECT_EQ(SetQuota(67108865), "INVALID_ARGUMENT");
  EXPECT_EQ(SetQuota((2 << 20) + 1), "quota_bytes: 2097153");
  // Braces and commas take 4 bytes, and each member 6 besides its text.
  for (const char* key : {"'a'", "'b'"}) Update(Set(key, std::string(1'000'000, 'x')));
  Update(Set("'c'", std::string((2 << 20) - 2'000'000 - 22, 'x')));
  const auto oversize = Begin(&StatePools::UpdateState, "pool: 'p'" + Set("'a'", std::string(1 << 20, 'x')));
  EXPECT_THAT(cluster_.Await(oversize).status().ToString(), ::testing::HasSubstr("split it into several updates"));
  via_ = Bystander(kPoolActor);
  EXPECT_EQ(Json().size(), 2 << 20);
  EXPECT_EQ(Update(Set("'a'", std::string(1'000'002, 'x'))), "OUT_OF_RANGE");
  EXPECT_THAT(Update(Set("'a'", std::string(1'000'001, 'x'))), StartsWith("version"));
  EXPECT_EQ(Json(), "OUT_OF_RANGE");
  const std::shared_ptr<void> watch = Watch("");
  EXPECT_THAT(TakeWatched(), ElementsAre("OUT_OF_RANGE"));
  EXPECT_EQ(SetQuota(2 << 20), "OUT_OF_RANGE");
  EXPECT_EQ(Call(&StatePools::ListStatePools, ""),
            R"(pools { pool: "p" version: 5 bytes: 2097153 quota_bytes: 2097153 })");
}

// Pools that were stored before cluster version 11 have the whole document in their state.
TEST_F(LargePoolTest, AStoredDocumentGetsRowsWithItsFirstUpdate) {
  CreatePool();
  EditState<internal::v1::StoredPool>(kPoolActor, [](internal::v1::StoredPool& pool) {
    pool.set_document(nlohmann::json{{"accounts", Accounts()}}.dump());
  });
  EXPECT_EQ(Json("path: 'accounts'"), Accounts().dump());
  EXPECT_EQ(ActorRows(), 1);
  Update(AddTo(0, 0));
  EXPECT_GT(ActorRows(), kAccounts);
  EXPECT_EQ(Json("path: 'accounts'"), Accounts().dump());
}

}  // namespace
}  // namespace troupe::sim::durable_messaging
