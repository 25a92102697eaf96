#include "bench/cluster/checked_load.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_format.h"

namespace troupe {
namespace {

constexpr absl::Duration kBulkTimeout = absl::Seconds(30);
constexpr size_t kKeysPerBatch = 500;
constexpr size_t kBatchesInFlight = 4;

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
  const auto write_of = [this](size_t key) { return KvApi::Write{KeyName(key), ValueOf(key, 0)}; };
  return BulkWrite{key_count_, kKeysPerBatch, kBatchesInFlight, write_of}.Run(load_.client(), stop_);
}

void CheckedLoad::Send(ClientLoad::TimedCall end) {
  ReleasableMutexLock lock(mutex_);
  const size_t key = random_.Below(key_count_);
  const bool writes = random_.PerMille(500) && !std::exchange(keys_[key].unsettled, true);
  const uint32_t next = keys_[key].acknowledged + 1;
  lock.Unlock();
  if (!writes) return load_.client().Get(KeyName(key)).Then(end);
  load_.client().Set(KeyName(key), ValueOf(key, next)).Then([=, this](const auto& written) {
    if (written.ok()) {
      MutexLock settle(mutex_);
      keys_[key] = {.acknowledged = next};
    }
    end(written);
  });
}

absl::StatusOr<uint64_t> CheckedLoad::CountWrongKeys() {
  uint64_t wrong = 0;
  for (size_t first = 0; first < key_count_; first += kKeysPerBatch) {
    if (stop_) return absl::CancelledError("interrupted");
    std::vector<std::string> names;
    for (size_t key = first; key < std::min(key_count_, first + kKeysPerBatch); ++key) names.push_back(KeyName(key));
    const auto found = load_.client().BatchGet(names, kBulkTimeout).Wait();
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
