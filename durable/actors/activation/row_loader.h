// Reads the data rows that an actor's next turns need, as its host has named them (turn_rows.h). No turn runs
// meanwhile, so the rows are those of one state. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_ROW_LOADER_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_ROW_LOADER_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "durable/actors/activation/actor_record.h"
#include "troupe/internal/v1/actor_turns.pb.h"

namespace troupe::durable {

class RowLoader {
 public:
  explicit RowLoader(ActorRecord& record) : record_(record) {}

  // Replaces the rows to load, which are ascending. Those that were needed before are not read again.
  void Need(std::vector<uint64_t> rows);
  // Requests further reads. Returns whether all rows are there.
  bool Advance();
  bool loading() const { return loaded_ < needed_.size(); }
  // Once all rows are there.
  void MoveInto(pb::TurnBatch& batch);

 private:
  ActorRecord& record_;
  std::vector<uint64_t> needed_;
  // Both count from the start of `needed_`.
  size_t requested_ = 0;
  size_t loaded_ = 0;
  std::unique_ptr<pb::RowValues> values_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_ROW_LOADER_H_
