#include "cluster/membership/event_text.h"

#include "gtest/gtest.h"

namespace troupe {
namespace {

using Kind = swim::Event::Kind;
using Reason = swim::Event::Reason;

const swim::Member kMember{.node = {{"n2", "two", 7}, "host:1"}};
const swim::Node kOther{{"n2", "zwei", 9}, "elsewhere:1"};

TEST(EventTextTest, EachEventHasItsSentence) {
  struct Row {
    swim::Event event;
    const char* text;
  };
  const Row rows[] = {
      {{.kind = Kind::kJoined, .member = kMember}, "node n2 at host:1, generation 7 is alive"},
      {{.kind = Kind::kUpdated, .member = kMember}, "node n2 at host:1, generation 7 is alive"},
      {{.kind = Kind::kRefuted, .member = kMember}, "node n2 at host:1, generation 7 is alive"},
      {{.kind = Kind::kLeft, .member = kMember}, "node n2 at host:1, generation 7 has left"},
      {{.kind = Kind::kForgotten, .member = kMember},
       "node n2 at host:1, generation 7 has been gone for so long that it is forgotten"},
      {{.kind = Kind::kAdmitted, .member = kMember}, "in cluster c1, generation 7"},
      {{.kind = Kind::kRefused, .member = kMember, .reason = Reason::kSeedRefuses, .words = "no\n  try another name"},
       "no\n  try another name"},
      {{.kind = Kind::kRefused, .member = kMember, .reason = Reason::kLaterRun, .other = kOther},
       "a later run of this node exists: n2 (id zwei, generation 9) at elsewhere:1"},
      {{.kind = Kind::kRefused, .member = kMember, .reason = Reason::kNamesake, .other = kOther},
       "the name is held by another node: n2 (id zwei, generation 9) at elsewhere:1\n  if that one was started by "
       "mistake, stop it, and start this one again after 10 s; otherwise choose another --name. Keep this data "
       "directory: the cluster may need it"},
  };
  for (const Row& row : rows) EXPECT_EQ(TextOf(row.event, "c1"), row.text);
}

TEST(EventTextTest, EachProblemHasItsSentence) {
  struct Row {
    swim::Event event;
    const char* cluster_id;
    const char* summary;
  };
  const Row rows[] = {
      {{.kind = Kind::kSuspected, .member = kMember, .accuser = "n1"}, "c1", "node n2 at host:1 does not answer"},
      {{.kind = Kind::kDied, .member = kMember, .accuser = "n1"}, "c1", "node n2 at host:1 is dead"},
      {{.kind = Kind::kConflict, .member = kMember, .other = kOther},
       "c1",
       "the name of node n2 at host:1 is claimed by n2 (id zwei, generation 9) at elsewhere:1"},
      {{.kind = Kind::kForeign, .member = kMember, .other = kOther},
       "c1",
       "another cluster answers at elsewhere:1; node n2 at host:1 is gone"},
      {{.kind = Kind::kTaken, .member = kMember, .other = kOther},
       "c1",
       "another cluster takes this node for a member of its own"},
      {{.kind = Kind::kNoAnswer, .member = kMember},
       "",
       "node n2 is running and waiting to join a cluster: --join names only this node"},
      {{.kind = Kind::kNoAnswer,
        .member = kMember,
        .words = "t:1 is down",
        .seeds = {"s:1", "t:1"},
        .unjoined_seeds = {"s:1"}},
       "",
       "node n2 is running and waiting to join a cluster: s:1 answers, but is in no cluster either (t:1 is down)"},
      {{.kind = Kind::kNoAnswer, .member = kMember, .words = "not yet", .seeds = {"s:1", "t:1"}},
       "",
       "node n2 is running and waiting to join a cluster: still trying s:1, t:1 (not yet)"},
      {{.kind = Kind::kNoAnswer, .member = kMember, .seeds = {"s:1"}},
       "c1",
       "this node is up, but no other member answers yet; still trying s:1"},
  };
  for (const Row& row : rows) {
    const std::optional<Problem> problem = ProblemOf(row.event, row.cluster_id);
    ASSERT_TRUE(problem.has_value()) << row.summary;
    EXPECT_EQ(problem->summary, row.summary);
    EXPECT_NE(problem->remedy, "");
  }
  EXPECT_FALSE(ProblemOf({.kind = Kind::kJoined, .member = kMember}, "c1").has_value());
}

}  // namespace
}  // namespace troupe
