// A StateStore in memory, for simulation. Its disk outlives it, and can lose what was not flushed.
#ifndef TROUPE_KVSTORE_STORAGE_MEMORY_MEMORY_STATE_STORE_H_
#define TROUPE_KVSTORE_STORAGE_MEMORY_MEMORY_STATE_STORE_H_

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/storage/memory/crash_image.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

struct MemoryState {
  std::map<std::string, Record> records;
  std::map<SystemKind, std::map<std::string, Record>> system_rows;
  std::set<std::pair<uint64_t, std::string>> expiries;
  std::map<raft::LogIndex, std::string> answers;
  std::optional<AppliedPoint> applied;
  RowLayout layout;  // decides only the order of places

  // The bytes of its keys and values.
  StateSize Size() const;
};

struct MemoryStates {
  struct Operation {
    StateId state;
    bool drop = false;
    StateChange change;
  };

  std::map<StateId, MemoryState> states;

  void Apply(const Operation& operation);
};
using MemoryStateDisk = CrashImage<MemoryStates, MemoryStates::Operation>;

class MemoryStateStore : public StateStore {
 public:
  explicit MemoryStateStore(std::shared_ptr<MemoryStateDisk> disk) : disk_(std::move(disk)) {}

  absl::Status Apply(StateId state, const StateChange& change) override;
  absl::Status Import(StateId state, const StateChange& change) override;
  absl::StatusOr<StateReading> Read(StateId state, const std::vector<RowKey>& keys, ReadFrom from) override;
  absl::StatusOr<std::unique_ptr<StateView>> OpenView(StateId state) override;
  bool IsOrdered(StateId state) const override;
  absl::StatusOr<std::vector<AnswersRow>> Answers(StateId state) override;
  absl::StatusOr<std::vector<Expiry>> ExpiriesBetween(StateId state, uint64_t from, uint64_t last,
                                                      size_t most) override;
  absl::StatusOr<std::optional<AppliedPoint>> Applied(StateId state) override;
  absl::StatusOr<std::optional<AppliedPoint>> Flushed(StateId state) override;
  absl::Status Flush() override;
  absl::StatusOr<std::vector<StateId>> States() override;
  absl::Status Drop(StateId state) override;
  absl::Status CheckFiles() override { return absl::OkStatus(); }
  absl::Status GiveUp() override { return absl::OkStatus(); }
  std::map<StateId, StateSize> Sizes(const std::vector<StateId>& states) override;
  absl::StatusOr<StateStats> Stats(const std::vector<StateId>& states) override;

 private:
  const std::shared_ptr<MemoryStateDisk> disk_;
  std::map<StateId, StateSize> sizes_;  // of states that have not changed since they were measured
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_MEMORY_MEMORY_STATE_STORE_H_
