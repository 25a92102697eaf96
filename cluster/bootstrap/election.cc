#include "cluster/bootstrap/election.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace troupe::bootstrap {
namespace {

using Action = Decision::Action;
using Phase = NodeState::Phase;

Decision Wait(std::string cause, std::string remedy) { return {Action::kWait, std::move(cause), std::move(remedy)}; }

std::optional<Decision> FindAbsentNodes(const Round& round) {
  std::vector<std::string> silent;
  std::vector<std::string> joining;
  for (const auto& [address, answer] : round) {
    if (!answer.ok()) silent.push_back(absl::StrCat(address, " (", answer.status().message(), ")"));
    if (answer.ok() && answer->phase == Phase::kJoining) joining.push_back(address);
  }
  if (!silent.empty()) {
    return Wait("no answer from " + absl::StrJoin(silent, ", "),
                absl::StrCat("a new cluster needs all ", round.size(), " nodes in --join: start them with the same ",
                             "--join and --bootstrap-expect"));
  }
  if (joining.empty()) return std::nullopt;
  return Wait("waiting for an existing cluster instead of creating one: " + absl::StrJoin(joining, ", "),
              "to create a new cluster, restart those nodes with --bootstrap-expect");
}

std::optional<Decision> FindDuplicates(const Round& round) {
  std::map<std::string, std::string> address_by_id;
  std::map<std::string, std::string> address_by_name;
  for (const auto& [address, answer] : round) {
    if (!answer.ok()) continue;
    if (const auto [first, fresh] = address_by_id.emplace(answer->id, address); !fresh) {
      return Wait(absl::StrCat(first->second, " and ", address, " are the same node, ", answer->name),
                  "list each node once in --join, and give each its own empty --data-dir");
    }
    if (const auto [first, fresh] = address_by_name.emplace(answer->name, address); !fresh) {
      return Wait(absl::StrCat("the nodes at ", first->second, " and ", address, " are both named ", answer->name),
                  "restart one of them with another --name");
    }
  }
  return std::nullopt;
}

}  // namespace

Decision Election::OnRound(const Round& round) {
  const auto is_member = [](const auto& entry) { return entry.second.ok() && entry.second->phase == Phase::kMember; };
  if (std::ranges::any_of(round, is_member)) {
    self_.phase = Phase::kJoining;
    return {Action::kJoin};
  }
  if (std::optional<Decision> wait = FindMisconfiguration(round)) return *wait;
  if (std::optional<Decision> wait = FindAbsentNodes(round)) return *wait;

  std::vector<std::string> ids;
  for (const auto& [address, answer] : round) ids.push_back(answer->id);
  std::ranges::sort(ids);
  if (!std::ranges::binary_search(ids, self_.id)) {
    return Wait("this node is not among those in --join, which have not created the cluster yet",
                "if this lasts, see the status of those nodes");
  }
  if (ids != self_.promise) {
    self_.promise = std::move(ids);
    return {Action::kPromise};
  }
  std::vector<std::string> awaited;
  const bool candidate = ids.front() == self_.id;
  for (const auto& [address, answer] : round) {
    if (candidate ? answer->promise != ids : answer->id == ids.front()) awaited.push_back(address);
  }
  if (awaited.empty()) return {Action::kBootstrap};
  return Wait(absl::StrCat("all nodes answer, and it is the turn of ", absl::StrJoin(awaited, ", ")),
              "if this lasts, see the status there: every node must reach every address in --join");
}

std::optional<Decision> Election::FindMisconfiguration(const Round& round) const {
  for (const auto& [address, answer] : round) {
    if (!answer.ok() || answer->phase != Phase::kElecting) continue;
    for (const auto& [flag, value] : self_.settings) {
      const auto found = answer->settings.find(flag);
      const std::string theirs = found == answer->settings.end() ? "" : found->second;
      if (theirs == value) continue;
      return Wait(absl::StrCat("the settings differ: ", address, " has ", flag, "=", theirs, ", and this node has ",
                               flag, "=", value),
                  absl::StrCat("restart the nodes with the same ", flag));
    }
  }
  return FindDuplicates(round);
}

}  // namespace troupe::bootstrap
