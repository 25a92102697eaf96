#include "kvstore/admin/load_history.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

int64_t PeriodNumber(absl::Time time) { return (time - absl::UnixEpoch()) / LoadHistory::kPeriod; }

}  // namespace

cluster::v1::LoadSample LoadBetween(const LoadReading& from, const LoadReading& to) {
  const double seconds = absl::ToDoubleSeconds(to.time - from.time);
  const auto rate = [seconds](auto before, auto after) {
    return after > before ? static_cast<float>(static_cast<double>(after - before) / seconds) : 0.0F;
  };
  CoarseHistogram micros = to.read_micros.Since(from.read_micros);
  micros.Add(to.write_micros.Since(from.write_micros));
  cluster::v1::LoadSample sample;
  sample.set_time_ms(absl::ToUnixMillis(to.wall_time));
  sample.set_reads_per_second(rate(from.read_micros.count(), to.read_micros.count()));
  sample.set_writes_per_second(rate(from.write_micros.count(), to.write_micros.count()));
  sample.set_p50_ms(static_cast<float>(micros.Percentile(50)) / 1000);
  sample.set_p99_ms(static_cast<float>(micros.Percentile(99)) / 1000);
  sample.set_turns_per_second(rate(from.turns.all, to.turns.all));
  sample.set_failed_turns_per_second(rate(from.turns.failed, to.turns.failed));
  sample.set_cpu(rate(from.resources.cpu_seconds, to.resources.cpu_seconds));
  for (const auto& [shard, after] : to.resources.replica_cpu_seconds) {
    const auto before = from.resources.replica_cpu_seconds.find(shard);
    if (before == from.resources.replica_cpu_seconds.end()) continue;
    // The times are estimates, which may exceed what one processor can do.
    sample.set_busiest_replica(std::clamp(rate(before->second, after), sample.busiest_replica(), 1.0F));
  }
  sample.set_resident_bytes(to.resources.resident_bytes);
  return sample;
}

void LoadHistory::Add(const LoadReading& reading) {
  if (period_start_.has_value()) {
    if (reading.time <= period_start_->time) return;
    if (PeriodNumber(reading.wall_time) == PeriodNumber(period_start_->wall_time)) return;
    samples_.push_back(LoadBetween(*period_start_, reading));
    if (std::cmp_greater(samples_.size(), kKept / kPeriod)) samples_.pop_front();
  }
  period_start_ = reading;
}

void LoadHistory::CopyTo(Duration span, google::protobuf::RepeatedPtrField<cluster::v1::LoadSample>& samples) const {
  const int64_t count = std::min(absl::Ceil(span, kPeriod) / kPeriod, static_cast<int64_t>(samples_.size()));
  samples.Add(samples_.end() - count, samples_.end());
}

}  // namespace troupe
