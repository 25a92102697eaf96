#include "cluster/membership/lineage.h"

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "gtest/gtest.h"

namespace troupe {
namespace {

const Instant kStart = Instant::FromNanos(1);

struct Volume {
  std::string name;
  uint64_t generation = 1;
  std::string lineage = {};
  bool full = false;
};

// One process, whose only seed is the other node.
struct Process {
  Process(Volume& on, const std::string& peer, uint64_t token)
      : directory(on),
        swim({}, std::string(32, 'c'), {{on.name, std::string(31, '0') + on.name, ++on.generation}, on.name + ":1"},
             Random(1)),
        lineage(swim, {peer + ":1"}, token, on.lineage, kStart) {}

  // Returns what it has to send.
  auto Take(LineageEffects effects) {
    if (effects.save.has_value()) {
      if (!directory.full) directory.lineage = *effects.save;
      lineage.OnSaved(!directory.full);
    }
    if (effects.raft_peers.has_value()) has_raft_peer = !effects.raft_peers->empty();
    for (const swim::Event& event : effects.events) refused |= event.kind == swim::Event::Kind::kRefused;
    return std::move(effects.send);
  }
  swim::Message Gossip() const { return {swim.cluster_id(), swim.self(), 0, swim::Gossip{}, {}}; }

  Volume& directory;
  swim::Swim swim;
  Lineage lineage;
  bool has_raft_peer = false;
  bool refused = false;
};

class LineageTest : public testing::Test {
 protected:
  // Delivers one message, and all replies that follow from it.
  static void Exchange(Process* from, Process* to, Instant now) {
    auto replies = to->Take(to->lineage.Receive(now, from->Gossip(), from->lineage.StampFor(to->swim.self().address)));
    for (int count = 0; !replies.empty(); ++count) {
      ASSERT_LT(count, 4) << "the replies do not end";
      std::swap(from, to);
      replies = to->Take(to->lineage.Receive(now, replies.at(0).first.message, replies.at(0).second));
    }
  }

  // Starts both nodes and lets them talk for some seconds. Returns whether `a` takes part in Raft.
  bool Run(Volume& a) {
    Process first(a, "b", ++token_), second(b_, "a", ++token_);
    for (int seconds = 0; seconds < 8; ++seconds) {
      const Instant now = kStart + absl::Seconds(seconds);
      Exchange(&first, &second, now);
      for (Process* each : {&first, &second}) each->Take(each->lineage.Tick(now));
    }
    EXPECT_FALSE(second.refused);
    EXPECT_EQ(first.has_raft_peer, second.has_raft_peer);
    EXPECT_NE(first.has_raft_peer, first.refused);
    return first.has_raft_peer;
  }

  // Starts both nodes, and stops them as soon as `b` accepts Raft messages. Returns whether it did within 10 s.
  bool RunUntilBAdmitsA() {
    Process first(a_, "b", ++token_), second(b_, "a", ++token_);
    for (int seconds = 0; seconds < 10; ++seconds) {
      const Instant now = kStart + absl::Seconds(seconds);
      Exchange(&first, &second, now);
      if (second.has_raft_peer) return true;
      for (Process* each : {&first, &second}) each->Take(each->lineage.Tick(now));
    }
    return false;
  }

  Volume a_{"a"}, b_{"b"};
  uint64_t token_ = 0;
};

TEST_F(LineageTest, ASnapshotFromBeforeAnyLineageStaysRefusedHoweverOftenItStarts) {
  Volume snapshot = a_;
  ASSERT_TRUE(Run(a_));
  for (int start = 0; start < 40; ++start) EXPECT_FALSE(Run(snapshot));
  EXPECT_TRUE(Run(a_));
}

TEST_F(LineageTest, ASnapshotIsRefusedOnceALaterProcessCouldSendOneRaftMessage) {
  ASSERT_TRUE(Run(a_));
  Volume snapshot = a_;
  ASSERT_TRUE(RunUntilBAdmitsA());
  EXPECT_FALSE(Run(snapshot));
}

TEST_F(LineageTest, AFullDiskKeepsNoNodeOutOfRaft) {
  ASSERT_TRUE(Run(a_));
  for (Volume* volume : {&a_, &b_}) {
    volume->full = true;
    EXPECT_TRUE(RunUntilBAdmitsA()) << volume->name;
    volume->full = false;
    EXPECT_TRUE(Run(a_)) << volume->name;
  }
}

TEST_F(LineageTest, ADirectoryThatHasLostItsLineageIsAccepted) {
  ASSERT_TRUE(Run(a_));
  a_.lineage = "";
  EXPECT_TRUE(Run(a_));
  EXPECT_TRUE(Run(a_));
}

TEST_F(LineageTest, APeerThatRemembersAProcessOlderThanAllStoredOnesAcceptsTheNode) {
  ASSERT_TRUE(Run(a_));
  for (int start = 0; start < 40; ++start) {
    Process alone(a_, "b", ++token_);
    swim::Message from_another = alone.Gossip();
    from_another.from = {{"d", std::string(32, 'd'), 1}, "d:1"};
    alone.Take(alone.lineage.Receive(kStart + absl::Seconds(5), from_another, std::nullopt));
  }
  EXPECT_TRUE(Run(a_));
}

TEST_F(LineageTest, ARestartWaitsLongerForItsPeersOnASlowNetwork) {
  b_.generation = 0;  // Raft does not wait for the mark of a first start
  Process peer(b_, "a", 2);
  const Process node(a_, "b", 1);
  Lineage slow(node.swim, {}, /*token=*/3, /*saved=*/"", kStart, /*probe_period=*/absl::Seconds(2));
  peer.Take(peer.lineage.Receive(kStart, node.Gossip(), slow.StampFor("b:1")));
  const Lineage::Stamp answer = peer.lineage.StampFor("a:1");
  EXPECT_FALSE(slow.Receive(kStart + absl::Seconds(5), peer.Gossip(), answer).raft_peers.has_value());
  EXPECT_TRUE(slow.Receive(kStart + absl::Seconds(6), peer.Gossip(), answer).raft_peers.has_value());
}

TEST_F(LineageTest, APeerWithoutStampsIsHeardButTakesNoPartInRaft) {
  a_.generation = 0;
  Process node(a_, "b", 1);
  const Process unchecked(b_, "a", 2);
  LineageEffects effects = node.lineage.Receive(kStart, unchecked.Gossip(), std::nullopt);
  EXPECT_EQ(effects.accepted.size(), 1u);
  node.Take(std::move(effects));
  node.Take(node.lineage.Tick(kStart + absl::Seconds(10)));
  EXPECT_FALSE(node.has_raft_peer);
}

}  // namespace
}  // namespace troupe
