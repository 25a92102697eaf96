#include "bench/actors/actors_peers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

namespace troupe::bench {
namespace {

using testing::Contains;
using testing::HasSubstr;
using testing::Not;

TEST(ActorsPeersTest, APeerIsThereWithOneThreadAndMoreIfItsVersionIsKnown) {
  const std::string directory = testing::TempDir();
  std::ofstream(directory + "/caf.version") << "CAF 0.17.6\n";
  std::ofstream(directory + "/erlang.version") << "Erlang/OTP 25.2.3\n";
  std::map<std::string, std::vector<Peer>> by_name;
  for (const Peer& peer : PeersIn(directory)) by_name[peer.name].push_back(peer);
  ASSERT_EQ(by_name.size(), 2);
  const Peer& caf = by_name["caf"].front();
  EXPECT_EQ(caf.version, "CAF 0.17.6");
  EXPECT_EQ(caf.threads, 1);
  EXPECT_EQ(caf.command, "'" + directory + "/caf_peer' 1");
  EXPECT_THAT(caf.programs, Contains("ask_outside"));
  const Peer& erlang = by_name["erlang"].front();
  EXPECT_THAT(erlang.command, HasSubstr("erl +S 1 "));
  EXPECT_THAT(erlang.programs, Contains("counting_8_unbounded"));
  EXPECT_THAT(erlang.programs, Not(Contains("ask_outside")));
}

TEST(ActorsPeersTest, APeerIsToldSecondsAndProgramsAndGivesTheirFigures) {
  const Peer peer{.name = "caf", .command = "sh -c 'echo $1 $0; echo $2 7.5'"};
  const auto figures = RunPeer(peer, {"ring", "ask"}, 0.25);
  ASSERT_TRUE(figures.ok()) << figures.status();
  EXPECT_EQ(*figures, (std::map<std::string, double>{{"ring", 0.25}, {"ask", 7.5}}));
}

TEST(ActorsPeersTest, APeerThatFailsOrLeavesAFigureOutIsAnError) {
  const Peer fails{.name = "caf", .command = "sh -c 'echo ring 7.5; exit 3'"};
  EXPECT_THAT(std::string(RunPeer(fails, {"ring"}, 1).status().message()), HasSubstr("caf: ended with status"));
  const Peer silent{.name = "caf", .command = "sh -c 'echo ring 7.5'"};
  EXPECT_EQ(RunPeer(silent, {"ring", "ask"}, 1).status().message(), "caf: no figure of ask");
}

}  // namespace
}  // namespace troupe::bench
