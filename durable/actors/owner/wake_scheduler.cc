#include "durable/actors/owner/wake_scheduler.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "durable/actors/actor_rows.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/router.h"

namespace troupe::durable {
namespace {

// Limits the rate at which a backlog is loaded.
constexpr size_t kMaxConcurrentWakes = 8;
constexpr Duration kDueScanRetryPause = absl::Milliseconds(200);
constexpr Duration kVersionPollInterval = absl::Seconds(5);
// A wall clock that jumps ahead is noticed within this time.
constexpr Duration kLongestWakeTimer = absl::Seconds(10);

}  // namespace

void WakeScheduler::Handle(DueChanged changed, Context& context) {
  changed.present ? window_.Insert(std::move(changed.due)) : window_.Erase(changed.due.key);
  Advance(context);
}

void WakeScheduler::Handle(const WakeAgain& again, Context& context) {
  const Instant time = context.Now() + again.delay;
  if (const auto earlier = delayed_.find(again.actor); earlier != delayed_.end()) {
    if (earlier->second.first <= time) return;
    context.Cancel(earlier->second.second);
  }
  delayed_[again.actor] = {time, context.After(again.delay, DelayedWake{again.actor})};
}

void WakeScheduler::Handle(const DelayedWake& wake, Context& context) {
  delayed_.erase(wake.actor);
  // No row of this actor sorts before this key. If the window drops it, a scan will find the row.
  Handle(DueChanged{{ActorKeys(wake.actor).Due(kDueNow)}}, context);
}

void WakeScheduler::Handle(WakeAllAgain, Context& context) {
  window_.Rescan();
  Advance(context);
}

void WakeScheduler::Handle(WakeTimer, Context& context) {
  timer_at_ = Instant::Never();
  Advance(context);
}

void WakeScheduler::Handle(DueScanRetry, Context& context) {
  window_.OnScanFailed();
  Advance(context);
}

void WakeScheduler::Advance(Context& context) {
  const int64_t now_ms = absl::ToUnixMillis(router_.executor().WallTime());
  while (waking_ < kMaxConcurrentWakes) {
    const std::optional<DueWindow::Due> due = window_.Pop(now_ms);
    if (!due.has_value()) break;
    const std::optional<std::string> actor = ActorOfKey(due->key);
    if (!actor.has_value()) continue;
    ++waking_;
    context.Then(wake_(*actor, due->is_row ? TimeOfDueKey(due->key) : 0),
                 [this, context, actor = *actor](const absl::Status& woken) mutable {
                   --waking_;
                   if (!woken.ok()) Handle(WakeAgain{actor, absl::Seconds(1)}, context);
                   Advance(context);
                 });
  }
  if (std::optional<std::string> after = window_.BeginScan()) Scan(*std::move(after), context);
  if (window_.NextTime() <= now_ms) return;
  const Duration delay = std::min(absl::Milliseconds(window_.NextTime() - now_ms), kLongestWakeTimer);
  if (context.Now() + delay >= timer_at_) return;
  if (timer_at_ != Instant::Never()) context.Cancel(timer_);
  timer_at_ = context.Now() + delay;
  timer_ = context.After(delay, WakeTimer{});
}

void WakeScheduler::Scan(std::string after, Context& context) {
  // The map may be behind, so an older version does not prove that the index is empty.
  if (const std::shared_ptr<const ClusterMap> map = router_.routes().shared_map(); map->version < kActorsVersion) {
    context.After(map->epoch == 0 ? kDueScanRetryPause : kVersionPollInterval, DueScanRetry{});
    return;
  }
  const ScanShard scan{.request = {.after = std::move(after),
                                   .max_entries = DueWindow::kKeysPerScan,
                                   .max_bytes = kMaxPageBytes,
                                   .keys_only = true,
                                   .kind = SystemKind::kActorDue}};
  context.Then(router_.Scan(shard_, scan, kDefaultTimeout), [this, context](absl::StatusOr<ScanResult> page) mutable {
    if (!page.ok()) {
      context.After(kDueScanRetryPause, DueScanRetry{});
      return;
    }
    std::vector<std::string> keys;
    keys.reserve(page->entries.size());
    for (KeyRecord& row : page->entries) keys.push_back(std::move(row.key));
    window_.OnScanned(keys, page->more);
    Advance(context);
  });
}

}  // namespace troupe::durable
