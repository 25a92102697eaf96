#include "durable/messaging/lag_monitor.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/reserved_types.h"
#include "durable/messaging/topic_retention.h"
#include "kvstore/service/router.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kMaxNamedConsumers = 5;
// One busy topic has all topics of its shard measured again. With thousands of them, that must not become a steady
// load.
constexpr int kPausePerRefreshTime = 9;
constexpr Duration kMaxRefreshPause = absl::Seconds(40);

struct RefreshLag {};

class LagRefresher : public Actor<LagRefresher> {
 public:
  explicit LagRefresher(std::shared_ptr<LagMonitor> monitor) : monitor_(std::move(monitor)) {}

  void Started(Context& context) { context.After(LagMonitor::kInterval, RefreshLag{}); }

  Task<> Handle(RefreshLag, Context& context) {
    const Instant began = context.Now();
    co_await monitor_->Refresh();
    const Duration pause = kPausePerRefreshTime * (context.Now() - began);
    context.After(std::clamp(pause, LagMonitor::kInterval, kMaxRefreshPause), RefreshLag{});
  }

 private:
  const std::shared_ptr<LagMonitor> monitor_;
};

const char* RetentionFlagOf(ConsumerLag::Limit limit) {
  if (limit == ConsumerLag::Limit::kAge) return "--max-age";
  return limit == ConsumerLag::Limit::kBytes ? "--max-bytes" : "--max-messages";
}

// The commands have placeholders, because users choose the names, and an operator may paste a remedy into a shell.
Problem LagWarningOf(const ConsumerLag& consumer) {
  const std::string subject =
      absl::StrCat("the consumer ", Quoted(consumer.consumer), " of the topic ", Quoted(consumer.topic));
  const std::string if_unused = "; if it is unused, run `troupe topic delete-consumer TOPIC CONSUMER`";
  if (consumer.lost > 0) {
    return {
        .summary = absl::StrCat(subject, " has lost ", Counted(consumer.lost, "message", "messages"), " to retention"),
        .remedy = "start the consumer, or move it on with `troupe topic seek TOPIC CONSUMER POSITION`" + if_unused};
  }
  const char* const flag = RetentionFlagOf(consumer.near);
  const std::string danger =
      consumer.near == ConsumerLag::Limit::kDefault
          ? absl::StrCat(" has ", Counted(consumer.lag, "unread message", "unread messages"),
                         ", and the topic refuses appends beyond ", Grouped(kDefaultRetainedMessages))
          : absl::StrCat(" is about to lose messages: its backlog has reached ", kRetentionWarningPercent, "% of ",
                         flag);
  return {.summary = subject + danger,
          .remedy = absl::StrCat("start or speed up the consumer, or raise the limit with `troupe topic update TOPIC ",
                                 flag, "=LIMIT`", if_unused)};
}

void AddFeedWarnings(const LagReport& report, std::vector<Problem>& warnings) {
  for (const PausedFeed& feed : report.paused_feeds) {
    warnings.push_back({.summary = absl::StrCat("the feed ", Quoted(feed.consumer), " of the topic ",
                                                Quoted(feed.topic), " is paused: ", feed.reason),
                        .remedy = "remove that cause, usually by starting or adding workers, and it resumes by itself; "
                                  "to end the feed, run `troupe topic delete-consumer TOPIC CONSUMER`"});
  }
  if (const uint64_t others = report.paused_feed_count - report.paused_feeds.size(); others > 0) {
    warnings.push_back({.summary = Counted(others, "more feed is", "more feeds are") + " paused",
                        .remedy = "run `troupe topic list` and `troupe topic describe TOPIC` to see why"});
  }
}

}  // namespace

std::shared_ptr<LagMonitor> LagMonitor::Start(ActorSystem& system, Router& router, durable::OwnerTable& owners) {
  auto monitor = std::make_shared<LagMonitor>(router, owners);
  owners.ObserveCommits(kTopicActorType,
                        [monitor](ShardId shard, const KeyWrite& head) { monitor->OnCommit(shard, head.revision); });
  system.Spawn<LagRefresher>(SpawnOptions{}, monitor);
  return monitor;
}

LagReport LagMonitor::Report() const {
  const std::vector<ShardId> led = owners_.Shards();
  LagReport report;
  MutexLock lock(mutex_);
  for (const ShardId shard : led) {
    if (const auto found = measurements_.find(shard); found != measurements_.end()) report.Add(found->second.report);
  }
  report.KeepMostUrgent();
  return report;
}

std::vector<Problem> LagMonitor::Warnings() const {
  const LagReport report = Report();
  std::vector<Problem> warnings;
  for (const ConsumerLag& consumer : report.listed) {
    if (!consumer.at_risk() || warnings.size() == kMaxNamedConsumers) break;
    warnings.push_back(LagWarningOf(consumer));
  }
  if (const uint64_t others = report.at_risk - warnings.size(); others > 0) {
    warnings.push_back(
        {.summary = Counted(others, "more consumer is", "more consumers are") + " near or past a retention limit",
         .remedy = "run `troupe topic list` and `troupe topic describe TOPIC` to see the lags"});
  }
  AddFeedWarnings(report, warnings);
  return warnings;
}

Task<> LagMonitor::Refresh() {
  const std::vector<ShardId> led = owners_.Shards();
  KeepOnly(led);
  for (const ShardId shard : led) {
    const Address<durable::ShardOwner> owner = owners_.Find(shard);
    // Taken first, so that a commit during the measurement causes another.
    const Commits commits = CommitsOf(shard);
    if (!owner || IsCurrent(shard, owner.id(), commits.count)) continue;
    absl::StatusOr<LagReport> report = co_await MeasureShardLag(router_, shard, commits.revision);
    // After a failure, the last result stays, and the next pass tries again.
    if (report.ok()) Save(shard, {owner.id(), commits.count, *std::move(report)});
  }
}

void LagMonitor::OnCommit(ShardId shard, uint64_t revision) {
  MutexLock lock(commits_mutex_);
  Commits& commits = commits_[shard];
  ++commits.count;
  commits.revision = std::max(commits.revision, revision);
}

LagMonitor::Commits LagMonitor::CommitsOf(ShardId shard) {
  MutexLock lock(commits_mutex_);
  return commits_[shard];
}

bool LagMonitor::IsCurrent(ShardId shard, ActorId owner, uint64_t commits) const {
  const absl::Time now = router_.executor().WallTime();
  MutexLock lock(mutex_);
  const auto found = measurements_.find(shard);
  if (found == measurements_.end()) return false;
  const Measurement& last = found->second;
  return last.owner == owner && last.commits == commits && now < last.report.valid_until;
}

void LagMonitor::Save(ShardId shard, Measurement measurement) {
  MutexLock lock(mutex_);
  measurements_[shard] = std::move(measurement);
}

void LagMonitor::KeepOnly(const std::vector<ShardId>& shards) {
  MutexLock lock(mutex_);
  std::erase_if(measurements_, [&](const auto& entry) { return std::ranges::count(shards, entry.first) == 0; });
}

}  // namespace troupe
