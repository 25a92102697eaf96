#include "tests/sim/harness/plan.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace troupe::sim {
namespace {

// Each verb with the number of its arguments.
const std::map<std::string, size_t>& Verbs() {
  static const auto& verbs = *new std::map<std::string, size_t>{
      {"start", 0},   {"kill", 0},    {"fail-disk", 0}, {"isolate", 0},  {"heal", 0}, {"freeze", 1},
      {"set", 2},     {"get", 1},     {"del", 1},       {"cas", 3},      {"list", 1}, {"wipe", 0},
      {"remount", 0}, {"set-ttl", 2}, {"exists", 1},    {"snapshot", 0}, {"clone", 0}};
  return verbs;
}

absl::StatusOr<PlanLine> ParseLine(const std::vector<std::string>& words) {
  PlanLine line;
  if (words.size() < 3) return absl::InvalidArgumentError("a line has a time, a node and a verb");
  if (!absl::ParseDuration(words[0], &line.at) || line.at < absl::ZeroDuration()) {
    return absl::InvalidArgumentError(absl::StrCat(words[0], " is not a duration; write 100ms or 1.5s"));
  }
  line.node = words[1];
  line.verb = words[2];
  line.arguments.assign(words.begin() + 3, words.end());
  auto verb = Verbs().find(line.verb);
  if (verb == Verbs().end()) return absl::InvalidArgumentError(absl::StrCat("no such verb: ", line.verb));
  if (line.arguments.size() != verb->second) {
    return absl::InvalidArgumentError(absl::StrCat(line.verb, " takes ", verb->second, " arguments"));
  }
  Duration time;
  if ((line.verb == "freeze" || line.verb == "set-ttl") && !absl::ParseDuration(line.arguments.back(), &time)) {
    return absl::InvalidArgumentError(absl::StrCat(line.arguments.back(), " is not a duration; write 100ms or 1.5s"));
  }
  return line;
}

std::string NodeName(uint64_t index) { return absl::StrCat("n", index + 1); }

std::string AnyNode(Random& random, const PlanShape& shape) { return NodeName(random.Below(shape.nodes)); }

Duration UpTo(Random& random, Duration limit) {
  return absl::Milliseconds(1 + random.Below(static_cast<uint64_t>(absl::ToInt64Milliseconds(limit))));
}

// Kills or freezes the node for a while.
void AddAbsence(Random& random, const std::string& node, Duration from, Duration length, Plan& plan) {
  if (random.PerMille(300)) return plan.push_back({from, node, "freeze", {absl::FormatDuration(length)}});
  plan.push_back({from, node, "kill", {}});
  plan.push_back({from + length, node, "start", {}});
}

void AddQuorumLoss(Random& random, const PlanShape& shape, Plan& plan) {
  const Duration at = UpTo(random, shape.length / 2);
  const Duration length = UpTo(random, std::min(shape.length / 2, absl::Minutes(1)));
  const std::string survivor = AnyNode(random, shape);
  for (int i = 0; i < shape.nodes; ++i) {
    if (NodeName(i) != survivor) AddAbsence(random, NodeName(i), at, length + UpTo(random, absl::Seconds(1)), plan);
  }
  AddAbsence(random, survivor, at + length, UpTo(random, absl::Seconds(10)), plan);
}

void AddStaggeredRestart(Random& random, const PlanShape& shape, Plan& plan) {
  constexpr Duration kSpread = absl::Seconds(10);
  const Duration at = UpTo(random, shape.length);
  for (int i = 0; i < shape.nodes; ++i) {
    plan.push_back({at + UpTo(random, kSpread), NodeName(i), "kill", {}});
    plan.push_back({at + kSpread + UpTo(random, kSpread), NodeName(i), "start", {}});
  }
}

void AddWipes(Random& random, const PlanShape& shape, Plan& plan) {
  const std::string victim = AnyNode(random, shape);
  Duration at = UpTo(random, shape.first_wipe);
  const int swaps = shape.wipes + (random.PerMille(400) ? 1 : 0);
  for (int i = 0; i < swaps; ++i) {
    plan.push_back({at, victim, i < shape.wipes ? "wipe" : "remount", {}});
    at += UpTo(random, absl::Seconds(1));
    plan.push_back({at, victim, "start", {}});
    at += UpTo(random, absl::Seconds(6));
  }
}

// Copies are refused by the peers that have seen a later state, so the middle of the plan is cleared of other faults.
void AddStaleCopies(Random& random, const PlanShape& shape, Plan& plan) {
  const Duration calm = shape.length / 3, stale = calm + absl::Seconds(15);
  std::erase_if(plan, [&](const PlanLine& line) { return line.at >= calm && line.at < stale; });
  plan.push_back({calm, "n1", "heal", {}});
  for (int i = 0; i < shape.nodes; ++i) {
    // A node whose disk has failed ends only with its next commit.
    for (int again = 0; again < 3; ++again) plan.push_back({calm + absl::Seconds(again), NodeName(i), "start", {}});
  }
  const std::string cloned = AnyNode(random, shape), rolled_back = AnyNode(random, shape);
  plan.push_back({UpTo(random, calm), cloned, "clone", {}});
  plan.push_back({stale + UpTo(random, shape.length - stale), "clone-" + cloned, "start", {}});
  plan.push_back({shape.length + absl::Seconds(4), "clone-" + cloned, "kill", {}});
  plan.push_back({UpTo(random, calm), rolled_back, "snapshot", {}});
  const Duration at = stale + UpTo(random, (shape.length - stale) / 2);
  for (const Duration swap : {at, at + UpTo(random, (shape.length - stale) / 2)}) {
    plan.push_back({swap, rolled_back, "remount", {}});
    plan.push_back({swap, rolled_back, "start", {}});
  }
}

void AddTtlKey(Random& random, const PlanShape& shape, const std::string& key, Plan& plan) {
  const Duration at = UpTo(random, shape.length);
  const Duration ttl = absl::Seconds(1) + UpTo(random, absl::Seconds(20));
  plan.push_back({at, AnyNode(random, shape), "set-ttl", {key, absl::FormatDuration(ttl)}});
  plan.push_back({at + ttl - absl::Milliseconds(20), AnyNode(random, shape), "exists", {key}});
}

}  // namespace

Duration DurationOf(const PlanLine& line) {
  Duration duration;
  return absl::ParseDuration(line.arguments.back(), &duration) ? duration : absl::ZeroDuration();
}

absl::StatusOr<Plan> ParsePlan(std::string_view text) {
  Plan plan;
  int number = 0;
  for (absl::string_view row : absl::StrSplit(absl::string_view(text.data(), text.size()), '\n')) {
    ++number;
    row = row.substr(0, row.find('#'));
    std::vector<std::string> words = absl::StrSplit(row, absl::ByAnyChar(" \t"), absl::SkipEmpty());
    if (words.empty()) continue;
    absl::StatusOr<PlanLine> line = ParseLine(words);
    if (!line.ok()) {
      return absl::InvalidArgumentError(absl::StrCat("line ", number, ": ", line.status().message()));
    }
    plan.push_back(*std::move(line));
  }
  std::stable_sort(plan.begin(), plan.end(), [](const PlanLine& a, const PlanLine& b) { return a.at < b.at; });
  return plan;
}

std::string PrintPlan(const Plan& plan) {
  std::string text;
  for (const PlanLine& line : plan) {
    absl::StrAppend(&text, absl::FormatDuration(line.at), " ", line.node, " ", line.verb);
    for (const std::string& argument : line.arguments) absl::StrAppend(&text, " ", argument);
    absl::StrAppend(&text, "\n");
  }
  return text;
}

Plan DrawPlan(Random random, const PlanShape& shape) {
  auto node = [&] { return AnyNode(random, shape); };
  Plan plan;
  for (int i = 1; i <= shape.nodes; ++i) plan.push_back({absl::ZeroDuration(), absl::StrCat("n", i), "start", {}});
  auto moment = [&] { return UpTo(random, shape.length); };
  for (int i = 0; i < shape.crashes; ++i) {
    const Duration at = moment();
    const std::string victim = node();
    plan.push_back({at, victim, random.PerMille(250) ? "fail-disk" : "kill", {}});
    // A node whose disk failed goes only with its next commit, so it may run on for a while. Starting a running node
    // does nothing.
    for (int again = 1; again <= 3; ++again) {
      plan.push_back({at + absl::Milliseconds(random.Below(1000) * again), victim, "start", {}});
    }
  }
  for (int i = 0; i < shape.cuts; ++i) {
    const Duration at = moment();
    plan.push_back({at, node(), "isolate", {}});
    plan.push_back({at + absl::Milliseconds(1 + random.Below(8000)), "n1", "heal", {}});
  }
  for (int i = 0; i < shape.freezes; ++i) {
    const Duration at = moment();
    plan.push_back({at, node(), "freeze", {absl::FormatDuration(absl::Milliseconds(1 + random.Below(3000)))}});
  }
  for (int i = 0; i < shape.quorum_losses; ++i) AddQuorumLoss(random, shape, plan);
  for (int i = 0; i < shape.staggered_restarts; ++i) AddStaggeredRestart(random, shape, plan);
  if (shape.wipes > 0) AddWipes(random, shape, plan);
  if (shape.stale_copies) AddStaleCopies(random, shape, plan);
  for (int i = 0; i < shape.ttl_keys; ++i) AddTtlKey(random, shape, absl::StrCat("ttl", i), plan);
  // The values drawn for each key so far. A cas expects one of these, so that some of them succeed.
  std::map<std::string, std::vector<std::string>> drawn;
  for (int i = 0; i < shape.requests; ++i) {
    const std::string key = absl::StrCat("key", random.Below(static_cast<uint64_t>(shape.keys)));
    const std::string value = absl::StrCat("value", i);
    const uint64_t kind = random.Below(10);
    PlanLine line{moment(), node(), "set", {key, value}};
    if (kind >= 9) {
      line.verb = "list";
      line.arguments = {"key"};
    } else if (kind >= 6) {
      line.verb = "get";
      line.arguments = {key};
    } else if (kind == 5) {
      line.verb = "del";
      line.arguments = {key};
    } else if (kind >= 3 && !drawn[key].empty()) {
      line.verb = "cas";
      line.arguments = {key, drawn[key][random.Below(drawn[key].size())], value};
    }
    if (line.verb == "set" || line.verb == "cas") drawn[key].push_back(value);
    plan.push_back(std::move(line));
  }
  for (int i = 1; i <= shape.nodes; ++i) {
    plan.push_back({shape.length + absl::Seconds(5), absl::StrCat("n", i), "start", {}});
  }
  if (shape.cuts > 0) plan.push_back({shape.length + absl::Seconds(5), "n1", "heal", {}});
  std::stable_sort(plan.begin(), plan.end(), [](const PlanLine& a, const PlanLine& b) { return a.at < b.at; });
  return plan;
}

}  // namespace troupe::sim
