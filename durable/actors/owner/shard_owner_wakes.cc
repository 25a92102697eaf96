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
  while (waking_ < max_wakes) {
    if (!env_.backlog_memory.HasRoom(table_.wakes())) {
      Later("due", kWakeRetryPause, &ShardOwner::WakeDue, context);
      break;
    }
    const std::optional<DueWindow::Due> due = due_.Pop(now_ms);
    if (!due.has_value()) break;
    WakeActor wake{ActorOfKey(due->key).value_or(""), due->is_row ? TimeOfDueKey(due->key) : 0};
    if (wake.name.empty()) continue;
    ++waking_;
    const int64_t reserved = table_.ExpectedBytes(wake.name);
    env_.backlog_memory.Add(table_.wakes(), reserved);
    context.Then(context.self().Ask(wake, 2 * kDefaultTimeout),
                 [this, context, wake, reserved](const absl::Status& woken) mutable {
                   --waking_;
                   env_.backlog_memory.Add(table_.wakes(), -reserved);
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
  Backlog& backlog = BacklogOf(TypeOfActor(wake.name));
  if (needs_place && !wake.has_turn && !backlog.open()) {
    backlog.Push(wake.name);
    DrainBacklog(TypeOfActor(wake.name), context);
    return loaded(absl::OkStatus());
  }
  const ActivationTable::Found found = table_.Use(wake.name, /*durable=*/true);
  if (!found.actor->activation.durable()) return loaded(absl::FailedPreconditionError("the actor is not durable"));
  found.actor->woken = true;
  const bool enters_window = needs_place || wake.has_turn;
  if (enters_window) SetStage(*found.actor, InboxStage::kAwaitsPlace);
  found.actor->activation.Wake(wake.row_ms);
  if (found.needs_load) {
    // WakeDue has reserved as much for the other wakes.
    const int64_t reserved = table_.ExpectedBytes(wake.name);
    if (enters_window) table_.Charge(*found.actor, backlog.share(), reserved);
    found.actor->waking = !enters_window;
    // An actor that is known to be large is loaded whatever it has by now, so that its wake cannot fail again.
    const size_t max_bytes = reserved > BacklogMemory::kUsualActorBytes ? SIZE_MAX : BacklogMemory::kUsualActorBytes;
    return Load(found.actor, max_bytes, std::move(loaded), TraceSpan(), context);
  }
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
  BacklogMemory& memory = env_.backlog_memory;
  return backlogs_.emplace(type, Backlog(window, scale_, memory, memory.ShareOf(type))).first->second;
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
  if (backlog.awaits_memory()) {
    const std::string name(type);
    const auto retry = [name](ShardOwner& self, Context& later) { self.DrainBacklog(name, later); };
    Later("memory " + name, kWakeRetryPause, retry, context);
  }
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
