#include "cluster/membership/member_news.h"

#include <glog/logging.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/membership/event_text.h"

namespace troupe {
namespace {

std::string SubjectOf(const swim::Event& event) {
  using Kind = swim::Event::Kind;
  switch (event.kind) {
    case Kind::kConflict:
      return absl::StrCat("name ", event.member.node.name);
    case Kind::kForeign:
      return absl::StrCat("place of ", event.member.node.name);
    case Kind::kTaken:
      return "this node's place";
    case Kind::kReplaced:
    case Kind::kDiverged:
      return absl::StrCat("process at ", event.other->address);
    case Kind::kNoAnswer:
    case Kind::kAdmitted:
      return MemberNews::kJoinSubject;
    default:
      return absl::StrCat("node ", event.member.node.name);
  }
}

// How long a problem lasts that SWIM tells of again and again.
Duration LastsOf(swim::Event::Kind kind) {
  using Kind = swim::Event::Kind;
  const swim::Config config;
  switch (kind) {
    case Kind::kConflict:
      return 2 * config.conflict_again;
    case Kind::kForeign:
    case Kind::kTaken:
    case Kind::kReplaced:
    case Kind::kDiverged:
      return 6 * config.dead_contact_period;
    case Kind::kNoAnswer:
      return 2 * config.no_answer_again;
    default:
      return absl::InfiniteDuration();
  }
}

}  // namespace

void MemberNews::Tell(Instant now, const swim::Event& event, const std::string& cluster_id) {
  using Kind = swim::Event::Kind;
  if (event.kind == Kind::kSuspected || event.kind == Kind::kDied) {
    losses_[event.member.node.name].run = event.member.node.generation;
  }
  if (std::optional<Problem> problem = ProblemOf(event, cluster_id)) {
    return health_.Report(now, SubjectOf(event), *std::move(problem), LastsOf(event.kind));
  }
  const std::string text = TextOf(event, cluster_id), subject = SubjectOf(event);
  const bool is_back = event.kind == Kind::kJoined || event.kind == Kind::kRefuted;
  if (is_back) health_.End(absl::StrCat("process at ", event.member.node.address), text);
  if (is_back || event.kind == Kind::kLeft) health_.End(absl::StrCat("place of ", event.member.node.name), text);
  if (health_.End(subject, text)) {
    if (is_back) CountReturn(now, event.member.node);
  } else {
    LOG(INFO) << text;
    health_.events().Add({.kind = NodeEvent::Kind::kMember, .subject = subject, .text = text});
  }
  if (event.kind == Kind::kForgotten) losses_.erase(event.member.node.name);
}

void MemberNews::CountReturn(Instant now, const swim::Node& node) {
  auto& [run, returns] = losses_[node.name];
  if (run != node.generation) return;
  returns.push_back(now);
  while (now - returns.front() > kFlapsWithin) returns.pop_front();
  if (returns.size() < kFlaps) return;
  const std::string member = absl::StrCat("node ", node.name, " at ", node.address);
  const Problem problem{.summary = member + " is lost and found again and again",
                        .remedy = "look at its load, its disk, and the network on the way to it",
                        .details = absl::StrCat(returns.size(), " times in ", absl::FormatDuration(kFlapsWithin))};
  // Without the count, in which nodes differ, `status` can merge the warnings of all nodes.
  const Problem warning{.summary = member + " was unreachable several times in the last minutes",
                        .remedy = problem.remedy};
  health_.Report(now, absl::StrCat("connection of ", node.name), problem, kSteadyAfter,
                 LaterWarning{.warning = warning, .lasts = kFlapsWithin - kSteadyAfter});
}

}  // namespace troupe
