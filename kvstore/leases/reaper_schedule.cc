#include "kvstore/leases/reaper_schedule.h"

#include <algorithm>

namespace troupe::leases {
namespace {

// By kind. Loads and cleanups scan, and a shard allows only kMaxScans at once.
constexpr std::array<size_t, ReaperJob::kKinds> kConcurrency = {4, 64, 12, 8};
constexpr Duration kFirstBackoff = absl::Milliseconds(125);
constexpr int kMaxDoublings = 5;

}  // namespace

void ReaperSchedule::Lead(ShardId shard, Instant now) {
  Resign(shard);
  led_since_[shard] = now;
  Add({ReaperJob::kLoad, shard}, now, now);
}

void ReaperSchedule::Resign(ShardId shard) {
  if (led_since_.erase(shard) == 0) return;
  for (size_t kind = 0; kind < queues_.size(); ++kind) {
    JobQueue& queue = queues_[kind];
    auto next = queue.jobs.lower_bound({static_cast<ReaperJob::Kind>(kind), shard});
    while (next != queue.jobs.end() && next->first.shard == shard) {
      queue.by_time.erase({next->second.due, next->first});
      next = queue.jobs.erase(next);
    }
  }
}

Duration ReaperSchedule::LedFor(ShardId shard, Instant now) const {
  const auto since = led_since_.find(shard);
  return since == led_since_.end() ? absl::ZeroDuration() : now - since->second;
}

void ReaperSchedule::AbandonStarted(Instant now) {
  for (JobQueue& queue : queues_) queue.running = 0;
  for (const auto& [shard, since] : led_since_) Add({ReaperJob::kLoad, shard}, now, now);
}

void ReaperSchedule::Insert(const ReaperJob& job, Timing timing, Instant now) {
  const auto since = led_since_.find(job.shard);
  if (since == led_since_.end()) return;
  if (job.kind == ReaperJob::kExpire) timing.due = std::max(timing.due, since->second + kGracePeriod);
  JobQueue& queue = queues_[job.kind];
  if (const auto known = queue.jobs.find(job); known != queue.jobs.end() && known->second.due <= timing.due) return;
  Remove(job);
  queue.jobs.emplace(job, timing);
  queue.by_time.emplace(timing.due, job);
  if (job.kind == ReaperJob::kLoad || queue.jobs.size() <= max_jobs_) return;
  const auto [due, last] = *queue.by_time.rbegin();
  Remove(last);
  Add({ReaperJob::kLoad, last.shard}, std::max(due, now + kMinReloadInterval), now);
}

void ReaperSchedule::Remove(const ReaperJob& job) {
  JobQueue& queue = queues_[job.kind];
  const auto known = queue.jobs.find(job);
  if (known == queue.jobs.end()) return;
  queue.by_time.erase({known->second.due, job});
  queue.jobs.erase(known);
}

std::optional<ReaperSchedule::StartedJob> ReaperSchedule::Start(Instant now) {
  for (size_t kind = 0; kind < queues_.size(); ++kind) {
    if (NextDue(kind) > now) continue;
    JobQueue& queue = queues_[kind];
    const ReaperJob job = queue.by_time.begin()->second;
    const StartedJob started{job, queue.jobs.at(job).failures};
    Remove(job);
    ++queue.running;
    return started;
  }
  return std::nullopt;
}

void ReaperSchedule::Retry(const StartedJob& started, Instant now) {
  Finish(started);
  Insert(started.job, {now + kFirstBackoff * (1 << started.failures), std::min(started.failures + 1, kMaxDoublings)},
         now);
}

Instant ReaperSchedule::NextDue(size_t kind) const {
  const JobQueue& queue = queues_[kind];
  return queue.by_time.empty() || queue.running == kConcurrency[kind] ? Instant::Never() : queue.by_time.begin()->first;
}

Instant ReaperSchedule::NextDue() const {
  Instant next = Instant::Never();
  for (size_t kind = 0; kind < queues_.size(); ++kind) next = std::min(next, NextDue(kind));
  return next;
}

}  // namespace troupe::leases
