// Nodes inside a program, with real ports and RocksDB.
#include <sched.h>

#include <chrono>
#include <csignal>
#include <filesystem>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "clients/cpp/placement_client.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/runtime/app_flags.h"
#include "tests/sim/harness/test_app.h"
#include "troupe/client.h"
#include "troupe/node.h"

namespace troupe::test::v1 {
namespace {

using ::testing::HasSubstr;

NodeOptions OptionsFor(const std::string& name, std::vector<std::string> join = {}) {
  const std::filesystem::path directory =
      std::filesystem::path(::testing::TempDir()) / ::testing::UnitTest::GetInstance()->current_test_info()->name();
  return {.config = {.name = name,
                     .listen = "127.0.0.1:0",
                     .join = std::move(join),
                     .data_dir = directory / name,
                     .stop_timeout = "60s"}};
}

bool Eventually(const std::function<bool()>& condition) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (std::chrono::steady_clock::now() < deadline) {
    if (condition()) return true;
    std::this_thread::yield();
  }
  return false;
}

std::string ErrorOf(NodeOptions options, const App& app = App()) {
  return std::string(Node::Start(std::move(options), app).status().message());
}

TEST(EmbeddedNodeTest, TwoNodesInOneProcessCallEachOtherAndLeaveTheProcessAlone) {
  const int scheduling = sched_getscheduler(0);
  const auto host = Node::Start(OptionsFor("n1"), AccountApp()).value();
  const auto caller = Node::Start(OptionsFor("n2", {host->address()})).value();
  ASSERT_TRUE(Eventually([&] { return caller->actors().Lookup<Deposit>("account").ok(); }));
  EXPECT_EQ(caller->actors().Lookup<Deposit>("account")->Ask(DepositOf(5), absl::Seconds(60)).Wait()->amount(), 5);
  EXPECT_EQ(caller->Stop(), absl::OkStatus());
  EXPECT_EQ(host->Stop(), absl::OkStatus());
  EXPECT_EQ(host->Stop(), absl::OkStatus());
  for (const int number : {SIGTERM, SIGINT, SIGHUP}) {
    sigset_t blocked;
    pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
    EXPECT_FALSE(sigismember(&blocked, number));
    struct sigaction action {};
    sigaction(number, nullptr, &action);
    EXPECT_TRUE(action.sa_handler == SIG_DFL || action.sa_handler == SIG_IGN);
  }
  EXPECT_EQ(sched_getscheduler(0), scheduling);
  EXPECT_FALSE(google::IsGoogleLoggingInitialized());
}

TEST(EmbeddedNodeTest, StopReleasesThePortAndTheData) {
  NodeOptions options = OptionsFor("n1");
  auto node = Node::Start(options).value();
  options.config.listen = node->address();
  ASSERT_TRUE(Client({node->address()}).Set("key", "kept").Wait().ok());
  EXPECT_FALSE(Node::Start(options).ok());
  ASSERT_EQ(node->Stop(), absl::OkStatus());
  node = Node::Start(options).value();
  EXPECT_EQ(Client({node->address()}).Get("key").Wait()->value, "kept");
}

TEST(EmbeddedNodeTest, AFailedStartReturnsItsCauseAndReleasesTheData) {
  App failing = AccountApp();
  failing.OnStart([](ActorRegistry&) { return absl::InternalError("no licence"); });
  EXPECT_EQ(ErrorOf(OptionsFor("n1"), failing), "no licence");
  const auto seed = Node::Start(OptionsFor("n1")).value();

  NodeOptions namesake = OptionsFor("namesake", {seed->address()});
  namesake.config.name = "n1";
  EXPECT_THAT(ErrorOf(namesake), HasSubstr("n1"));

  ASSERT_EQ(seed->Stop(), absl::OkStatus());
  NodeOptions lonely = OptionsFor("n2", {seed->address()});
  lonely.join_timeout = absl::Milliseconds(1);
  EXPECT_THAT(ErrorOf(lonely), HasSubstr("not joined after 1ms"));
  lonely.config.bootstrap_expect = "1";
  EXPECT_THAT(ErrorOf(lonely), HasSubstr("no answer from " + seed->address()));
}

TEST(EmbeddedNodeTest, ADecommissionedNodeStopsServingAndTellsTheProgram) {
  NodeOptions options = OptionsFor("n1");
  options.config.replicas = options.config.shards = "1";
  const auto seed = Node::Start(options).value();
  std::promise<void> left;
  options = OptionsFor("n2", {seed->address()});
  options.on_decommissioned = [&left] { left.set_value(); };
  const auto leaver = Node::Start(options).value();
  PlacementClient placement({seed->address()});
  cluster::v1::DecommissionNodeRequest request;
  request.set_name("n2");
  ASSERT_TRUE(Eventually([&] { return placement.DecommissionNode(request, absl::Seconds(60)).ok(); }));
  ASSERT_EQ(left.get_future().wait_for(std::chrono::seconds(60)), std::future_status::ready);
  EXPECT_FALSE(Client({leaver->address()}).GetStatus(absl::Milliseconds(200)).ok());
  EXPECT_EQ(leaver->Stop(), absl::OkStatus());
}

TEST(EmbeddedNodeTest, RejectsInvalidSettingsAndNames) {
  EXPECT_THAT(ErrorOf(OptionsFor("No Name")), HasSubstr("--name"));
  EXPECT_THAT(ErrorOf(OptionsFor("n1"), App().Named<TestAccount, Deposit>("a/b")), HasSubstr("invalid actor name"));
  EXPECT_THAT(ErrorOf(OptionsFor("n1"), AccountApp().Named<TestAccount, Deposit>("account")), HasSubstr("two actors"));
  EXPECT_THAT(ErrorOf(OptionsFor("n1"), App().Gauge("a b", "", [] { return 0.0; })), HasSubstr("invalid metric name"));
}

TEST(AppFlagsTest, TakesTheAppsFlagsAndLeavesTheRest) {
  std::string colour = "red";
  std::string size;
  App app;
  app.Flag("colour", &colour, "a colour").Flag("size", &size, "a size");
  EXPECT_THAT(AppHelp(app), HasSubstr("a colour (default red)"));
  EXPECT_THAT(TakeAppFlags(app, {"--name=n1", "--colour=a=b", "--size", "9", "--help"}).value(),
              ::testing::ElementsAre("--name=n1", "--help"));
  EXPECT_EQ(colour, "a=b");
  EXPECT_EQ(size, "9");
  EXPECT_EQ(TakeAppFlags(app, {"--size=1", "--size=2"}).status().message(), "--size: given twice");
  EXPECT_EQ(TakeAppFlags(app, {"--size", "--name=n1"}).status().message(), "--size: needs a value: --size=VALUE");
}

TEST(AppFlagsTest, TheAppsFlagWinsOverThatOfTheNode) {
  std::string listen;
  App app;
  app.Flag("listen", &listen, "the program's own address");
  EXPECT_THAT(TakeAppFlags(app, {"--listen=:80", "--name=n1"}).value(), ::testing::ElementsAre("--name=n1"));
  EXPECT_EQ(listen, ":80");
}

}  // namespace
}  // namespace troupe::test::v1
