#include "durable/actors/activation/cycle_probes.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/app/call_error.h"

namespace troupe::durable {
namespace {

constexpr uint8_t kTicksUntilAskCounts = 2;
// An ask is delayed if its turn has not begun after half of its timeout, or at this tick.
constexpr uint8_t kLastAskTick = 20;
constexpr uint32_t kProbesPerSearch = 16384;
constexpr int kMaxProbePath = 64;

using ProbePath = google::protobuf::RepeatedPtrField<std::string>;

const std::string& WaiterOf(const WaitingCall& ask) { return *ask.call.callers().rbegin(); }

// A probe that has gone round a cycle keeps only that part of its path.
pb::CycleProbe NextProbe(const pb::CycleProbe& probe, const std::string& to, size_t budget) {
  const ProbePath& path = probe.awaited();
  const auto visited = std::ranges::find(path, to);
  pb::CycleProbe next;
  next.set_actor(to);
  next.mutable_awaited()->Add(visited == path.end() ? path.begin() : visited + 1, path.end());
  next.add_awaited(probe.actor());
  next.set_budget(static_cast<uint32_t>(budget));
  return next;
}

void FailAskInCycle(const pb::CycleProbe& probe, ProbePath::const_iterator waiter, WaitingCall& ask) {
  const std::string others = absl::StrJoin(probe.awaited().rbegin(), std::make_reverse_iterator(waiter), " -> ");
  const std::string text = absl::StrCat("call cycle; send a message in place of one ask: ", probe.actor(), " -> ",
                                        others, " -> ", probe.actor());
  absl::Status error = Undelivered(CallError::CALL_CYCLE, text);
  if (ask.HandlerMayHaveRun()) error = AfterUndoneTurn(error);
  // Only a durable turn can be undone.
  if (ask.at_host && !ask.call.durable()) error = MaybeDelivered(error);
  ask.reply(std::move(error));
  ask.failed_in_cycle = true;
}

}  // namespace

StartedSearches StartCycleSearches(const std::string& actor, const std::vector<WaitingCall*>& asks,
                                   const WaitingCall* running, Instant now) {
  pb::CycleProbe start;
  start.set_actor(actor);
  StartedSearches started;
  for (WaitingCall* ask : asks) {
    if (ask->cycle_ticks == kLastAskTick || !ask->reply.awaited()) continue;
    started.needs_tick = true;
    if (++ask->cycle_ticks == kTicksUntilAskCounts)
      started.probes.push_back(NextProbe(start, WaiterOf(*ask), kProbesPerSearch));
    const bool half_spent = now + ask->cycle_ticks * kCycleTickInterval >= ask->reply.deadline();
    if (ask != running && (half_spent || ask->cycle_ticks == kLastAskTick)) {
      std::ranges::move(ReportDelay(ask->call), std::back_inserter(started.probes));
    }
    if (half_spent && ask->cycle_ticks >= kTicksUntilAskCounts) ask->cycle_ticks = kLastAskTick;
  }
  return started;
}

std::vector<pb::CycleProbe> ReportDelay(const pb::OwnerCall& ask) {
  std::vector<pb::CycleProbe> probes;
  for (const std::string& caller : ask.callers()) {
    probes.emplace_back().set_actor(caller);
    probes.back().set_delayed(true);
  }
  return probes;
}

std::vector<pb::CycleProbe> FollowCycleProbe(const pb::CycleProbe& probe, const std::vector<WaitingCall*>& asks) {
  const ProbePath& path = probe.awaited();
  const size_t budget = path.size() < kMaxProbePath ? std::min(probe.budget(), kProbesPerSearch) : 0;
  const bool can_forward = asks.size() <= budget;
  std::set<std::string> waiters;
  for (WaitingCall* ask : asks) {
    if (ask->cycle_ticks < kTicksUntilAskCounts || !ask->reply.awaited()) continue;
    const auto waiter = std::ranges::find(path, WaiterOf(*ask));
    if (waiter != path.end() && (!can_forward || probe.actor() < *std::min_element(waiter, path.end()))) {
      FailAskInCycle(probe, waiter, *ask);
    } else if (can_forward) {
      waiters.insert(WaiterOf(*ask));
    }
  }
  std::vector<pb::CycleProbe> next;
  next.reserve(waiters.size());
  for (const std::string& waiter : waiters) next.push_back(NextProbe(probe, waiter, budget / waiters.size() - 1));
  return next;
}

}  // namespace troupe::durable
