#include "kvstore/actors/cycle_probes.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/app/call_error.h"

namespace troupe::durable {
namespace {

constexpr uint32_t kProbesPerSearch = 16384;
constexpr int kMaxProbePath = 64;

using PathIterator = google::protobuf::RepeatedPtrField<std::string>::const_iterator;

pb::CycleProbe NextProbe(const pb::CycleProbe& probe, PathIterator path_begin, const std::string& to, size_t budget) {
  pb::CycleProbe next;
  next.set_actor(to);
  next.mutable_awaited()->Add(path_begin, probe.awaited().end());
  next.add_awaited(probe.actor());
  next.set_budget(static_cast<uint32_t>(budget));
  return next;
}

void FailAskInCycle(const pb::CycleProbe& probe, PathIterator caller, WaitingCall& ask) {
  const std::string others = absl::StrJoin(probe.awaited().rbegin(), std::make_reverse_iterator(caller), " -> ");
  const std::string text = absl::StrCat("call cycle; use Send or Request for one of them: ", probe.actor(), " -> ",
                                        others, " -> ", probe.actor());
  // Only a durable turn can be undone.
  const bool may_run = ask.at_host && !ask.call.durable();
  ask.reply(CallFailure(CallError::CALL_CYCLE, may_run ? CallError::MAYBE_DELIVERED : CallError::NOT_DELIVERED, text));
  ask.failed_in_cycle = true;
}

}  // namespace

std::vector<pb::CycleProbe> FollowCycleProbe(const pb::CycleProbe& probe, const std::vector<WaitingCall*>& blocked) {
  const auto& path = probe.awaited();
  const uint32_t budget = path.empty() ? kProbesPerSearch : std::min(probe.budget(), kProbesPerSearch);
  std::set<std::string> waiters;
  bool failed_any = false;
  for (WaitingCall* ask : blocked) {
    if (!ask->reply.awaited() || (path.empty() && std::exchange(ask->probed, true))) continue;
    const auto& callers = ask->call.callers();
    const auto caller = std::ranges::find_first_of(path, callers);
    if (caller == path.end()) {
      waiters.insert(callers.begin(), callers.end());
    } else if (budget > 0 && *std::min_element(caller, path.end()) < probe.actor()) {
      return {NextProbe(probe, caller + 1, *caller, budget - 1)};
    } else {
      FailAskInCycle(probe, caller, *ask);
      failed_any = true;
    }
  }
  std::vector<pb::CycleProbe> next;
  if (failed_any || path.size() >= kMaxProbePath || waiters.size() > budget) return next;
  next.reserve(waiters.size());
  for (const std::string& waiter : waiters) {
    next.push_back(NextProbe(probe, path.begin(), waiter, budget / waiters.size() - 1));
  }
  return next;
}

}  // namespace troupe::durable
