// What the cluster makes of nodes that crash, stay away, or return with another history.
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/cluster_fixture.h"

namespace troupe::sim {
namespace {

using testing::HasSubstr;

class NodeAbsenceTest : public ClusterFixture {
 protected:
  void SetUp() override {
    cluster_.shards = 2;
    cluster_.placement = [this](const std::string& node) {
      return PlacementSettings{.storage = node != "app" || app_stores_, .replace_after = absl::Seconds(20)};
    };
    StartThree();
    Start({"app"});
    ASSERT_TRUE(cluster_.Set("app", "key", "first").ok());
    Pass(5);
  }

  void Pass(int seconds) { cluster_.simulator().RunFor(absl::Seconds(seconds)); }

  std::string Problems(const std::string& node) {
    const auto status = Call(cluster_.node(node)->cluster_service(), &ClusterService::GetStatus, {}).value();
    std::string text;
    for (const auto& problem : status.problems()) absl::StrAppend(&text, problem.summary(), "\n");
    return text;
  }

  std::string Members(const std::string& node) {
    const auto list = Call(cluster_.node(node)->cluster_service(), &ClusterService::ListMembers, {}).value();
    std::string text;
    for (const auto& member : list.members()) {
      const std::string& state = cluster::v1::MemberState_Name(member.state());
      absl::StrAppend(&text, member.name(), "=", state.substr(state.rfind('_') + 1), " ");
    }
    return text;
  }

  const std::vector<std::string> storage_ = {"n1", "n2", "n3"};
  bool app_stores_ = false;
};

TEST_F(NodeAbsenceTest, MembersListsANodeThatHasBeenDownSinceTheOthersRestarted) {
  cluster_.Kill("app");
  for (const std::string& node : storage_) cluster_.Kill(node);
  Start({"n1", "n3"});
  Pass(5);
  EXPECT_THAT(Problems("n1"), HasSubstr("n2 is missing"));
  EXPECT_EQ(Members("n1"), "n1=ALIVE n2=DEAD n3=ALIVE ");
  Start({"n2"});
  Pass(5);
  EXPECT_EQ(Members("n1"), "n1=ALIVE n2=ALIVE n3=ALIVE ");
}

TEST_F(NodeAbsenceTest, ACrashedApplicationNodeIsForgottenAndMayReturn) {
  cluster_.Kill("app");
  Pass(10);
  EXPECT_THAT(Problems("n1"), HasSubstr("is dead"));
  Pass(25);
  for (const std::string& node : storage_) EXPECT_EQ(Problems(node), "");
  Start({"app"});
  EXPECT_EQ(cluster_.Get("app", "key"), "first");
}

TEST_F(NodeAbsenceTest, AnApplicationNodeThatWasOnlyCutOffReturnsAndAStorageNodeIsNeverForgotten) {
  cluster_.Isolate("app");
  cluster_.Kill("n3");
  Pass(45);
  EXPECT_EQ(Members("n1"), "app=LEFT n1=ALIVE n2=ALIVE n3=DEAD ");
  cluster_.Heal();
  EXPECT_TRUE(Eventually([&] { return Members("n1") == "app=ALIVE n1=ALIVE n2=ALIVE n3=DEAD "; }));
  EXPECT_TRUE(Eventually([&] { return cluster_.Get("app", "key") == "first"; }));
}

}  // namespace
}  // namespace troupe::sim
