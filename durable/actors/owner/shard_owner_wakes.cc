// The owner's part of waking actors that have stored work: from the due index, and from each type's backlog.
#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "cluster/app/virtual_calls.h"
#include "durable/actors/activation/cycle_probes.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/owner/shard_owner.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/router.h"
#include "support/invariants.h"

namespace troupe::durable {
namespace {

// With this many busy actors, the owner takes no further wakes.
constexpr size_t kMaxBusyForWakes = 8192;
// Limits the rate at which actors are loaded from the due index.
constexpr size_t kMaxConcurrentWakes = 8;
constexpr Duration kWakeRetryPause = absl::Milliseconds(200);
// A wall clock that jumps ahead is noticed within this time.
constexpr Duration kLongestWakeTimer = absl::Seconds(10);
// The actors of a type that may wait at hosts with stored messages: from all shards, and at least from each.
constexpr size_t kBacklogWindow = 1024;
constexpr size_t kMinBacklogWindowOfShard = 8;
// After an error that will last, such as a full disk or a damaged row.
constexpr Duration kSlowWakeDelay = absl::Seconds(2);

}  // namespace

void ShardOwner::Handle(DueChanged changed, Context& context) {
  changed.present ? due_.Insert(std::move(changed.due)) : due_.Erase(changed.due.key);
  WakeDue(context);
}

void ShardOwner::WakeDue(Context& context) {
  if (!*leads_) return;
  if (table_.busy().size() >= kMaxBusyForWakes * scale_.memory)
    return Later("due", kWakeRetryPause, &ShardOwner::WakeDue, context);
  const int64_t now_ms = TimeOf(context).wall_ms;
  const size_t max_wakes = kMaxConcurrentWakes * scale_.requests;
  while (const std::optional<DueWindow::Due> due = waking_ < max_wakes ? due_.Pop(now_ms) : std::nullopt) {
    WakeActor wake{ActorOfKey(due->key).value_or(""), due->is_row ? TimeOfDueKey(due->key) : 0};
    if (wake.name.empty()) continue;
    ++waking_;
    context.Then(context.self().Ask(wake, 2 * kDefaultTimeout),
                 [this, context, wake](const absl::Status& woken) mutable {
                   --waking_;
                   if (!woken.ok()) WakeLater(wake.name, absl::Seconds(1), context);
                   WakeDue(context);
                 });
  }
  if (const std::optional<std::string> after = due_.BeginScan()) ScanDue("", *after, context);
  const Duration delay = std::min(absl::Milliseconds(due_.NextTime() - now_ms), kLongestWakeTimer);
  if (delay > absl::ZeroDuration()) Later("due", delay, &ShardOwner::WakeDue, context);
}

void ShardOwner::WakeLater(const std::string& actor, Duration delay, Context& context) {
  // No row of this actor sorts before this key. If the window drops it, a scan will find the row.
  const DueChanged hint{{ActorKeys(actor).Due(kDueNow)}};
  Later(
      actor, delay, [hint](ShardOwner& self, Context& later) { self.Handle(hint, later); }, context);
}

void ShardOwner::RetryWake(const std::string& actor, const absl::Status& cause, Context& context) {
  const bool lasting = absl::IsResourceExhausted(cause) || absl::IsDataLoss(cause);
  WakeLater(actor, lasting ? kSlowWakeDelay : kWakeRetryPause, context);
}

void ShardOwner::ScanDue(const std::string& type, const std::string& after, Context& context) {
  const auto retry = [type, after](ShardOwner& self, Context& later) { self.ScanDue(type, after, later); };
  const std::string prefix = type.empty() ? "" : BacklogPrefix(type);
  ScanShard scan =
      ScanOfActorRows(prefix, std::max(after, prefix), type.empty() ? DueWindow::kKeysPerScan : Backlog::kMaxNames);
  scan.request.kind = SystemKind::kActorDue;
  context.Then(env_.router.Scan(shard_, scan, kDefaultTimeout), [=, this](Outcome<ScanResult> page) mutable {
    if (!page.ok()) return Later("scan " + type, kWakeRetryPause, retry, context);
    const std::vector<std::string> keys = KeysOfPage(*page);
    type.empty() ? due_.OnScanned(keys, page->more) : BacklogOf(type).OnScanned(keys, page->more);
    type.empty() ? WakeDue(context) : DrainBacklog(type, context);
  });
}

void ShardOwner::Handle(const WakeActor& wake, Reply<void> loaded, Context& context) {
  if (!*leads_) return loaded(NotOwnerError());
  const bool needs_place = wake.row_ms == kDueForPlace && !table_.busy().contains(wake.name);
  if (Backlog& backlog = BacklogOf(TypeOfActor(wake.name)); needs_place && !wake.has_turn && !backlog.open()) {
    backlog.Push(wake.name);
    return loaded(absl::OkStatus());
  }
  const ActivationTable::Found found = table_.Use(wake.name, /*durable=*/true);
  if (!found.actor->activation.durable()) return loaded(absl::FailedPreconditionError("the actor is not durable"));
  found.actor->woken = true;
  if (needs_place || wake.has_turn) SetStage(*found.actor, InboxStage::kAwaitsPlace);
  found.actor->activation.Wake(wake.row_ms);
  if (found.needs_load) return Load(found.actor, std::move(loaded), TraceSpan(), context);
  loaded(absl::OkStatus());
  Advance(found.actor, context);
}

void ShardOwner::ArrangeWake(const OwnedActor& actor, HostsVersion hosts, const ActorTime& now, Context& context) {
  if (!shortage_.refusal.ok()) WakeLater(actor.name(), kSlowWakeDelay, context);
  if (const int64_t timer = actor.activation.NextTimer(now); timer != 0) {
    WakeLater(actor.name(), absl::Milliseconds(timer - now.wall_ms), context);
  }
  if (!actor.activation.waits_for_host(now)) return;
  Later("poll", kCycleTickInterval, &ShardOwner::Poll, context);
  awaited_hosts_.emplace(TypeOfActor(actor.name()), hosts);
}

Backlog& ShardOwner::BacklogOf(std::string_view type) {
  if (const auto found = backlogs_.find(type); found != backlogs_.end()) return found->second;
  const size_t window = std::max(kBacklogWindow / env_.router.map().size(), kMinBacklogWindowOfShard);
  return backlogs_.emplace(type, Backlog(window, scale_)).first->second;
}

void ShardOwner::SetStage(OwnedActor& actor, InboxStage stage) {
  if (stage == actor.stage && stage != InboxStage::kInBacklog) return;
  Backlog& backlog = BacklogOf(TypeOfActor(actor.name()));
  backlog.Count(std::exchange(actor.stage, stage), -1);
  backlog.Count(stage, 1);
  if (stage == InboxStage::kInBacklog) backlog.Push(actor.name());
}

void ShardOwner::DrainBacklog(std::string_view type, Context& context) {
  if (!*leads_ || std::exchange(drains_backlog_, true)) return;
  Backlog& backlog = BacklogOf(type);
  while (const auto name = backlog.Pop()) Handle(WakeActor{*name, kDueForPlace, /*has_turn=*/true}, {}, context);
  drains_backlog_ = false;
  if (const std::optional<std::string> after = backlog.BeginScan()) ScanDue(std::string(type), *after, context);
  if (Invariants::enabled()) CheckInvariants(type);
}

void ShardOwner::CheckInvariants(std::string_view type) {
  CHECK_LE(waking_, kMaxConcurrentWakes * scale_.requests);
  if (table_.busy().size() > Invariants::kMaxRecounted) return;
  int awaiting = 0, running = 0;
  for (const auto& [name, actor] : table_.busy()) {
    CHECK(!actor->aborted && !actor->retired) << "a busy actor gets the results of its I/O";
    if (actor->stage == InboxStage::kNone || TypeOfActor(name) != type) continue;
    awaiting += actor->stage == InboxStage::kAwaitsPlace ? 1 : 0;
    running += actor->stage == InboxStage::kRunning ? 1 : 0;
  }
  BacklogOf(type).CheckInvariants(awaiting, running);
}

}  // namespace troupe::durable
