// The data rows of a durable actor, as one turn sees them. They hold what is too large for the state, and are committed
// with it. Only topics and state pools have them.
//
// A handler never waits for a row. One that the batch does not carry reads as empty, and the turn is then `lacking`:
// whatever it returns, it is undone, and runs again once the owner has read the rows. So a handler should go on, and
// ask for all the rows that it can name. Turns with rows share batches and commits like any others.
//
// Read next: row_loader.h, for the owner's part.
#ifndef TROUPE_DURABLE_ACTORS_TURN_ROWS_H_
#define TROUPE_DURABLE_ACTORS_TURN_ROWS_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "durable/actors/rows/row_cache.h"
#include "durable/actors/turn_context.h"
#include "troupe/internal/v1/actor_turns.pb.h"

namespace troupe::durable {

class TurnRows {
 public:
  // For the rows that one turn writes or deletes. The bytes include their keys and the state. With the open batch and
  // the rest of the head, the commit then fits into a log entry.
  static constexpr size_t kMaxRows = 8192;
  static constexpr size_t kMaxBytes = 3 << 20;

  // An actor that has a cache must pass it in each turn that writes rows.
  explicit TurnRows(const TurnContext& context, RowCache* cache = nullptr)
      : TurnRows(context.batch_, context.effects_, cache) {}
  TurnRows(const internal::v1::TurnBatch& batch, internal::v1::TurnResult& effects, RowCache* cache = nullptr)
      : batch_(batch), effects_(effects), cache_(cache) {
    if (cache_ != nullptr) cache_->Follow(batch);
  }

  bool lacking() const { return effects_.rows().lacking(); }

  // Empty if there is no such row. The reference is valid until the next Put or CacheReads.
  const std::string& Get(uint64_t row);
  // An empty value deletes the row.
  void Put(uint64_t row, std::string value);
  // Adds the rows that this turn has read to the cache. A lacking turn adds none: its instance could be evicted for
  // their size before each further attempt.
  void CacheReads();
  // Lets the turn commit on a full disk.
  void MarkFreesSpace() { effects_.mutable_rows()->set_frees_space(true); }

  size_t written() const { return effects_.rows().written().size(); }
  // How many more rows the turn may delete.
  size_t RemainingRows(size_t state_bytes) const;
  // kOutOfRange if the turn has written too much. A handler must check this if it can happen.
  absl::Status CheckLimits(size_t state_bytes) const;

 private:
  size_t BytesPerRow() const;
  size_t WrittenBytes() const;

  const internal::v1::TurnBatch& batch_;
  internal::v1::TurnResult& effects_;
  RowCache* cache_;
};

// The host's part, for one batch. After a turn that lacks rows, the next ones run only to name the rows that they need,
// so that the owner reads those of many turns at once.
class RowRequests {
 public:
  // Call it after each handler. Returns true if the turn must be undone.
  bool Defers(const internal::v1::TurnResult& turn);
  // Whether another deferred turn is worth running.
  bool looks_ahead() const { return looks_ahead_; }
  void AddTo(internal::v1::TurnResults& results) const;

 private:
  std::set<uint64_t> needed_;
  bool looks_ahead_ = false;
};

// Shows the rows that a finished turn has written to the later turns of its batch.
void ShareWrittenRows(const internal::v1::TurnResult& turn, internal::v1::TurnBatch& batch);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_TURN_ROWS_H_
