// What any node tells of the whole cluster: how each node is, and what has happened.
#include <algorithm>
#include <optional>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class ReportsTest : public ::testing::Test {
 protected:
  ReportsTest() {
    for (const char* node : {"n1", "n2", "n3"}) cluster_.Start(node);
    EXPECT_TRUE(cluster_.simulator().RunUntil([&] { return cluster_.NodesMayFail("n1") == 1; }, absl::Seconds(20)));
  }

  template <typename Request, typename Response>
  Response Ask(const std::string& node, void (ClusterService::*method)(const Request&, Duration, Done<Response>),
               const Request& request) {
    std::optional<absl::StatusOr<Response>> answer;
    (cluster_.node(node)->cluster_service().*method)(
        request, absl::Seconds(5), [&answer](absl::StatusOr<Response> response) { answer = std::move(response); });
    EXPECT_TRUE(cluster_.simulator().RunUntil([&] { return answer.has_value(); }, absl::Seconds(6)));
    EXPECT_TRUE(answer->ok()) << answer->status();
    return **answer;
  }
  cluster::v1::DescribeNodesResponse Nodes(const std::string& asked) {
    return Ask(asked, &ClusterService::DescribeNodes, {});
  }
  // The next page, whose events are added to `seen_`. None may come twice.
  cluster::v1::ListEventsResponse Events(const std::string& asked, uint32_t size, const std::string& token) {
    cluster::v1::ListEventsRequest request;
    request.set_page_size(size);
    request.set_page_token(token);
    cluster::v1::ListEventsResponse page = Ask(asked, &ClusterService::ListEvents, request);
    for (const cluster::v1::Event& event : page.events()) {
      const std::string name = absl::StrCat(event.node(), " run ", cluster_.runs(event.node()), " #", event.number());
      EXPECT_TRUE(seen_.insert(name).second) << name << " came twice";
    }
    return page;
  }

  SimCluster cluster_{1};
  std::set<std::string> seen_;
};

TEST_F(ReportsTest, AnyNodeDescribesAllAndSaysWhichDoNotAnswer) {
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(cluster_.Set("n2", absl::StrCat(i), "v").ok());
  cluster_.simulator().RunFor(absl::Seconds(1));
  for (const char* asked : {"n1", "n3"}) {
    const auto nodes = Nodes(asked);
    ASSERT_EQ(nodes.nodes_size(), 3);
    EXPECT_EQ(nodes.nodes(0).error() + nodes.nodes(1).error() + nodes.nodes(2).error(), "");
    EXPECT_EQ(nodes.nodes(2).info().name(), "n3");
    EXPECT_EQ(nodes.nodes(0).round_trips_size(), 2) << "each node has probed both others";
    EXPECT_GT(nodes.nodes(1).writes().per_second(), 0) << "the clients have called n2";
    EXPECT_EQ(nodes.nodes(0).writes().per_second(), 0);
  }
  cluster_.Kill("n3");
  EXPECT_NE(Nodes("n1").nodes(2).error(), "");
  cluster_.Freeze("n2", absl::Seconds(10));
  const Instant asked = cluster_.simulator().Now();
  EXPECT_NE(Nodes("n1").nodes(1).error(), "");
  EXPECT_LT(cluster_.simulator().Now() - asked, absl::Seconds(2)) << "a frozen node keeps the others' answers back";
}

TEST_F(ReportsTest, EventsComeOnceEachAndInPages) {
  std::string token = Events("n1", 1, "").next_page_token();
  cluster_.Kill("n2");
  cluster_.simulator().RunFor(absl::Seconds(10));
  cluster_.Start("n2");
  ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return cluster_.NodesMayFail("n1") == 1; }, absl::Seconds(20)));
  std::string all;
  // Another node goes on with the token.
  for (int pages = 0; pages < 200; ++pages) {
    const auto page = Events("n3", 5, token);
    EXPECT_LE(page.events_size(), 5);
    EXPECT_THAT(page.unreachable_nodes(), IsEmpty());
    for (const cluster::v1::Event& event : page.events()) {
      absl::StrAppend(&all, event.node(), ": ", event.subject(), " ", event.text(), "\n");
    }
    token = page.next_page_token();
    if (page.events().empty()) break;
  }
  EXPECT_THAT(all, HasSubstr("n1: node n2 node n2 at n2:7101 is dead"));
  EXPECT_THAT(all, HasSubstr("n3: node n2 node n2 at n2:7101, generation 2 is alive"));
  EXPECT_THAT(all, HasSubstr("is led by node n3 from now on, in term"));
  EXPECT_THAT(Events("n1", 5, token).events(), IsEmpty());
  // The latest ones are the end of the list.
  seen_.clear();
  const auto latest = Events("n1", 3, "");
  ASSERT_EQ(latest.events_size(), 3);
  EXPECT_THAT(all, HasSubstr(absl::StrCat(latest.events(2).subject(), " ", latest.events(2).text())));
}

TEST_F(ReportsTest, AChangeOfTheCopiesIsAnEventOfWhoLeads) {
  const auto page = Events("n2", 1000, "n1=0.0,n2=0.0,n3=0.0");
  EXPECT_TRUE(std::any_of(page.events().begin(), page.events().end(), [](const cluster::v1::Event& event) {
    return event.kind() == cluster::v1::EVENT_KIND_CONFIGURATION && event.subject() == "shard/3" &&
           event.text() == "has its replicas on n1, n2, n3";
  }));
}

}  // namespace
}  // namespace troupe::sim
