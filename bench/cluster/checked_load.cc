#include "bench/cluster/checked_load.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <deque>
#include <thread>
#include <utility>

#include "absl/strings/str_format.h"

namespace troupe {
namespace {

constexpr absl::Duration kBulkTimeout = absl::Seconds(30);
constexpr size_t kKeysPerBatch = 500;
constexpr size_t kBatchesInFlight = 4;
constexpr std::chrono::milliseconds kPacingInterval(1);

std::string KeyName(size_t key) { return absl::StrFormat("scale:%010d", key); }

}  // namespace

std::string CheckedLoad::ValueOf(size_t key, uint32_t write) const {
  Random random(uint64_t{write} << 32 | key);
  std::string value(value_bytes_, '\0');
  for (size_t at = 0; at < value.size(); at += sizeof(uint64_t)) {
    const uint64_t word = random.Next();
    std::memcpy(&value[at], &word, std::min(sizeof word, value.size() - at));
  }
  return value;
}

absl::Status CheckedLoad::Fill() {
  std::deque<Future<std::vector<absl::StatusOr<KvApi::Written>>>> batches;
  for (size_t key = 0; key < key_count_ || !batches.empty(); batches.pop_front()) {
    if (stop_) return absl::CancelledError("interrupted");
    while (key < key_count_ && batches.size() < kBatchesInFlight) {
      std::vector<KvApi::Write> writes;
      for (; key < key_count_ && writes.size() < kKeysPerBatch; ++key)
        writes.push_back({KeyName(key), ValueOf(key, 0)});
      batches.push_back(client_.WriteEach(std::move(writes), kBulkTimeout));
    }
    const auto outcomes = std::move(batches.front()).Wait();
    if (!outcomes.ok()) return outcomes.status();
    for (const absl::StatusOr<KvApi::Written>& outcome : *outcomes) {
      if (!outcome.ok()) return outcome.status();
    }
  }
  return absl::OkStatus();
}

LoadResult CheckedLoad::RunClosedLoop(int callers, absl::Duration duration) {
  const SteadyTime start = SteadyNow();
  repeating_ = true;
  for (int i = 0; i < callers; ++i) Send(start, /*repeat=*/true);
  while (!stop_ && absl::FromChrono(SteadyNow() - start) < duration) std::this_thread::sleep_for(10 * kPacingInterval);
  repeating_ = false;
  return AwaitResult(start);
}

LoadResult CheckedLoad::RunOpenLoop(double per_second, absl::Duration duration, const std::atomic<bool>& done) {
  const SteadyTime start = SteadyNow();
  int64_t sent = 0;
  for (SteadyTime tick = start; !done && !stop_ && absl::FromChrono(tick - start) < duration; tick += kPacingInterval) {
    std::this_thread::sleep_until(tick);
    const auto due = static_cast<int64_t>(per_second * SecondsBetween(start, tick));
    for (; sent <= due; ++sent) Send(tick, /*repeat=*/false);
  }
  return AwaitResult(start);
}

void CheckedLoad::Send(SteadyTime scheduled, bool repeat) {
  ReleasableMutexLock lock(mutex_);
  ++in_flight_;
  const size_t key = random_.Below(key_count_);
  const bool writes = random_.PerMille(500) && !std::exchange(keys_[key].unsettled, true);
  const uint32_t next = keys_[key].acknowledged + 1;
  lock.Unlock();
  if (!writes) {
    client_.Get(KeyName(key)).Then([=, this](const auto& read) { Complete(scheduled, read.status(), repeat); });
    return;
  }
  client_.Set(KeyName(key), ValueOf(key, next)).Then([=, this](const auto& written) {
    if (written.ok()) {
      MutexLock settle(mutex_);
      keys_[key] = {.acknowledged = next};
    }
    Complete(scheduled, written.status(), repeat);
  });
}

void CheckedLoad::Complete(SteadyTime scheduled, const absl::Status& status, bool repeat) {
  const SteadyTime now = SteadyNow();
  // A caller stops at its first failure: one that is immediate would recurse without end.
  if (repeat && repeating_ && status.ok()) Send(now, repeat);
  MutexLock lock(mutex_);
  result_.Record(now - scheduled, status);
  if (--in_flight_ == 0) idle_.NotifyAll();
}

LoadResult CheckedLoad::AwaitResult(SteadyTime start) {
  MutexLock lock(mutex_);
  idle_.Wait(mutex_, [this]() TROUPE_REQUIRES(mutex_) { return in_flight_ == 0; });
  result_.seconds = SecondsBetween(start, SteadyNow());
  return std::exchange(result_, {});
}

absl::StatusOr<uint64_t> CheckedLoad::CountWrongKeys() {
  uint64_t wrong = 0;
  for (size_t first = 0; first < key_count_; first += kKeysPerBatch) {
    if (stop_) return absl::CancelledError("interrupted");
    std::vector<std::string> names;
    for (size_t key = first; key < std::min(key_count_, first + kKeysPerBatch); ++key) names.push_back(KeyName(key));
    const auto found = client_.BatchGet(names, kBulkTimeout).Wait();
    if (!found.ok()) return found.status();
    MutexLock lock(mutex_);
    for (size_t i = 0; i < names.size(); ++i) {
      const KeyHistory history = keys_[first + i];
      const std::optional<KvApi::KeyValue>& entry = found->at(i);
      const auto holds = [&](uint32_t write) { return entry.has_value() && entry->value == ValueOf(first + i, write); };
      if (!holds(history.acknowledged) && !(history.unsettled && holds(history.acknowledged + 1))) ++wrong;
    }
  }
  return wrong;
}

}  // namespace troupe
