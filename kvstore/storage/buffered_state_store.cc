#include "kvstore/storage/buffered_state_store.h"

namespace troupe {

std::shared_ptr<BufferedStateStore::Deferred> BufferedStateStore::Find(StateId state) {
  MutexLock lock(mutex_);
  const auto found = deferred_.find(state);
  return found == deferred_.end() ? nullptr : found->second;
}

std::shared_ptr<BufferedStateStore::Deferred> BufferedStateStore::FindOrAdd(StateId state) {
  MutexLock lock(mutex_);
  std::shared_ptr<Deferred>& deferred = deferred_[state];
  if (deferred == nullptr) deferred = std::make_shared<Deferred>();
  return deferred;
}

absl::Status BufferedStateStore::DrainLocked(StateId state, Deferred& deferred) {
  if (deferred.buffer.empty()) return absl::OkStatus();
  // Draining would bring a part of the state back. Discarding the buffer would give a view of an older state.
  if (deferred.dropped) return absl::UnavailableError("the state is being dropped");
  if (absl::Status written = store_->Apply(state, deferred.buffer.merged()); !written.ok()) return written;
  deferred.buffer.Clear();
  ++deferred.drains;
  return absl::OkStatus();
}

absl::Status BufferedStateStore::Drain(StateId state) {
  const std::shared_ptr<Deferred> deferred = Find(state);
  if (deferred == nullptr) return absl::OkStatus();
  MutexLock lock(deferred->mutex);
  return DrainLocked(state, *deferred);
}

// A stall usually ends within milliseconds, which is much sooner than a failed reader would try again.
absl::Status BufferedStateStore::DrainForView(StateId state) {
  constexpr absl::Duration kRetryDelay = absl::Milliseconds(5);
  absl::Status drained = Drain(state);
  for (absl::Duration waited; absl::IsUnavailable(drained) && waited < kMaxViewDelay; waited += kRetryDelay) {
    if (sleep_ != nullptr) sleep_(kRetryDelay);
    drained = Drain(state);
  }
  return drained;
}

void BufferedStateStore::DrainAll() {
  std::vector<StateId> states;
  {
    MutexLock lock(mutex_);
    states.reserve(deferred_.size());
    for (const auto& [state, deferred] : deferred_) states.push_back(state);
  }
  for (const StateId state : states) Drain(state).IgnoreError();
}

absl::Status BufferedStateStore::Apply(StateId state, const StateChange& change) {
  if (!WriteBuffer::Accepts(change)) {
    const absl::Status drained = Drain(state);
    return drained.ok() ? store_->Apply(state, change) : drained;
  }
  const std::shared_ptr<Deferred> deferred = FindOrAdd(state);
  MutexLock lock(deferred->mutex);
  if (!deferred->buffer.HasSpaceFor(change)) {
    if (absl::Status drained = DrainLocked(state, *deferred); !drained.ok()) return drained;
  }
  deferred->buffer.Add(change);
  return absl::OkStatus();
}

// The lock is not held while the store is read, since Apply must not wait for the disk.
absl::StatusOr<StateReading> BufferedStateStore::Read(StateId state, const std::vector<RowKey>& keys, ReadFrom from) {
  const std::shared_ptr<Deferred> deferred = Find(state);
  if (deferred == nullptr) return store_->Read(state, keys, from);
  ReleasableMutexLock lock(deferred->mutex);
  if (deferred->buffer.empty()) {
    lock.Unlock();
    return store_->Read(state, keys, from);
  }
  // The buffered rows would hide that the others are gone.
  if (deferred->dropped) return absl::UnavailableError("the state is being dropped");
  StateReading reading{.records = std::vector<std::optional<Record>>(keys.size())};
  if (from == ReadFrom::kDisk) {
    reading.revision = deferred->buffer.merged().applied->revision;
    reading.clock = deferred->buffer.merged().applied->clock;
  }
  std::vector<RowKey> missing;
  std::vector<size_t> positions;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (const KeyWrite* write = deferred->buffer.Find(keys[i]); write == nullptr) {
      missing.push_back(keys[i]);
      positions.push_back(i);
    } else if (write->value.has_value()) {
      reading.records[i] = Record{.value = *write->value, .version = write->revision};
    }
  }
  const uint64_t drains = deferred->drains;
  lock.Unlock();
  if (missing.empty()) return reading;

  absl::StatusOr<StateReading> stored = store_->Read(state, missing, from);
  if (!stored.ok()) return stored;
  for (size_t i = 0; i < missing.size(); ++i) reading.records[positions[i]] = std::move(stored->records[i]);
  if (MutexLock again(deferred->mutex); deferred->drains == drains) return reading;
  // The stored records may be newer than the buffered ones. But the store now has all that the buffer had.
  return store_->Read(state, keys, from);
}

absl::StatusOr<std::unique_ptr<StateView>> BufferedStateStore::OpenView(StateId state) {
  if (absl::Status drained = DrainForView(state); !drained.ok()) return drained;
  return store_->OpenView(state);
}

// This does not retry, since its caller falls back to one view at a time.
absl::StatusOr<std::vector<std::unique_ptr<StateView>>> BufferedStateStore::OpenViews(
    const std::vector<StateId>& states) {
  for (const StateId state : states) {
    if (absl::Status drained = Drain(state); !drained.ok()) return drained;
  }
  return store_->OpenViews(states);
}

// A replica that restarts calls Applied, Answers and ReadTxnRows, which must work even if the store refuses writes.
// Nothing is applied meanwhile, but another thread may drain the buffer.
absl::StatusOr<std::vector<AnswersRow>> BufferedStateStore::Answers(StateId state) {
  std::vector<AnswersRow> buffered;
  if (const std::shared_ptr<Deferred> deferred = Find(state); deferred != nullptr) {
    MutexLock lock(deferred->mutex);
    buffered = deferred->buffer.merged().answers;
  }
  absl::StatusOr<std::vector<AnswersRow>> rows = store_->Answers(state);
  if (!rows.ok()) return rows;
  for (AnswersRow& row : buffered) {
    if (rows->empty() || rows->back().index < row.index) rows->push_back(std::move(row));
  }
  return rows;
}

absl::StatusOr<std::vector<KeyRecord>> BufferedStateStore::ReadTxnRows(StateId state) {
  std::map<std::string, KeyWrite> buffered;
  if (const std::shared_ptr<Deferred> deferred = Find(state); deferred != nullptr) {
    MutexLock lock(deferred->mutex);
    for (const KeyWrite& write : deferred->buffer.merged().writes) {
      if (write.kind == SystemKind::kTxn) buffered[write.key] = write;
    }
  }
  absl::StatusOr<std::vector<KeyRecord>> rows = store_->ReadTxnRows(state);
  if (!rows.ok()) return rows;
  std::erase_if(*rows, [&buffered](const KeyRecord& row) { return buffered.contains(row.key); });
  for (auto& [key, write] : buffered) {
    if (write.value.has_value())
      rows->push_back({.key = key, .record = {*std::move(write.value), write.revision}, .kind = write.kind});
  }
  return rows;
}

absl::StatusOr<std::optional<AppliedPoint>> BufferedStateStore::Applied(StateId state) {
  if (const std::shared_ptr<Deferred> deferred = Find(state); deferred != nullptr) {
    MutexLock lock(deferred->mutex);
    if (!deferred->buffer.empty()) return deferred->buffer.merged().applied;
  }
  return store_->Applied(state);
}

absl::Status BufferedStateStore::Flush() {
  DrainAll();
  return store_->Flush();
}

absl::StatusOr<std::vector<StateId>> BufferedStateStore::States() {
  DrainAll();
  return store_->States();
}

absl::Status BufferedStateStore::Drop(StateId state) {
  if (const std::shared_ptr<Deferred> deferred = Find(state); deferred != nullptr) {
    MutexLock lock(deferred->mutex);
    deferred->dropped = true;
  }
  if (absl::Status dropped = store_->Drop(state); !dropped.ok()) return dropped;
  MutexLock lock(mutex_);
  deferred_.erase(state);
  return absl::OkStatus();
}

absl::StatusOr<StateStats> BufferedStateStore::Stats(const std::vector<StateId>& states) {
  DrainAll();
  return store_->Stats(states);
}

}  // namespace troupe
