// A StateStore that holds deferrable changes in a WriteBuffer for each state, and passes them on to another store
// together. Callers see a deferred change at once: reads consult the buffer, and a view is opened after draining it.
//
// A buffer is also drained when it is full, and before any change that it does not accept. There is no timer: the
// state's writer applies an empty change when it has deferred for long enough. If the writer restarts before that, its
// next change drains the buffer.
#ifndef TROUPE_KVSTORE_STORAGE_BUFFERED_STATE_STORE_H_
#define TROUPE_KVSTORE_STORAGE_BUFFERED_STATE_STORE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "kvstore/storage/state_store.h"
#include "kvstore/storage/write_buffer.h"

namespace troupe {

class BufferedStateStore final : public StateStore {
 public:
  using Sleep = std::function<void(absl::Duration)>;
  // Opening a view waits this long for a store that is behind with its flushes, or ingests a snapshot.
  static constexpr absl::Duration kMaxViewDelay = absl::Seconds(1);

  // Without `sleep`, as in a simulation, the retries follow at once.
  explicit BufferedStateStore(std::unique_ptr<StateStore> store, Sleep sleep = nullptr)
      : store_(std::move(store)), sleep_(std::move(sleep)) {}
  ~BufferedStateStore() override { DrainAll(); }

  absl::Status Apply(StateId state, const StateChange& change) override;
  absl::StatusOr<StateReading> Read(StateId state, const std::vector<RowKey>& keys, ReadFrom from) override;
  absl::StatusOr<std::unique_ptr<StateView>> OpenView(StateId state) override;
  absl::StatusOr<std::vector<std::unique_ptr<StateView>>> OpenViews(const std::vector<StateId>& states) override;
  absl::StatusOr<std::vector<AnswersRow>> Answers(StateId state) override;
  absl::StatusOr<std::vector<KeyRecord>> ReadTxnRows(StateId state) override;
  absl::StatusOr<std::optional<AppliedPoint>> Applied(StateId state) override;
  absl::Status Flush() override;
  absl::StatusOr<std::vector<StateId>> States() override;
  absl::Status Drop(StateId state) override;
  absl::StatusOr<StateStats> Stats(const std::vector<StateId>& states) override;

  // These need no buffer. pending_bytes leaves the buffers out, since they are small.
  absl::Status Import(StateId state, const StateChange& change) override { return store_->Import(state, change); }
  bool IsOrdered(StateId state) const override { return store_->IsOrdered(state); }
  absl::StatusOr<std::vector<Expiry>> ExpiriesBetween(StateId state, uint64_t from, uint64_t last,
                                                      size_t most) override {
    return store_->ExpiriesBetween(state, from, last, most);
  }
  absl::StatusOr<std::optional<AppliedPoint>> Flushed(StateId state) override { return store_->Flushed(state); }
  std::map<StateId, StateSize> Sizes(const std::vector<StateId>& states) override { return store_->Sizes(states); }
  absl::Status CheckFiles() override { return store_->CheckFiles(); }
  absl::Status GiveUp() override { return store_->GiveUp(); }
  uint64_t pending_bytes() const override { return store_->pending_bytes(); }
  EngineCounts counts() const override { return store_->counts(); }

 private:
  struct Deferred {
    Mutex mutex;  // held while draining, but not while reading the store
    WriteBuffer buffer TROUPE_GUARDED_BY(mutex);
    uint64_t drains TROUPE_GUARDED_BY(mutex) = 0;
    bool dropped TROUPE_GUARDED_BY(mutex) = false;
  };

  // Null if the state has never deferred a change.
  std::shared_ptr<Deferred> Find(StateId state);
  std::shared_ptr<Deferred> FindOrAdd(StateId state);
  absl::Status Drain(StateId state);
  absl::Status DrainLocked(StateId state, Deferred& deferred) TROUPE_REQUIRES(deferred.mutex);
  absl::Status DrainForView(StateId state);
  // Ignores errors: a state's writer gets them with its next change that is not deferred.
  void DrainAll();

  const std::unique_ptr<StateStore> store_;
  const Sleep sleep_;
  Mutex mutex_;
  std::map<StateId, std::shared_ptr<Deferred>> deferred_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_BUFFERED_STATE_STORE_H_
