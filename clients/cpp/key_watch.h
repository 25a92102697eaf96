// A running watch of a key or a prefix, from CoordinationApi::Watch.
//
//   while (true) {
//     absl::StatusOr<KeyWatch::Batch> batch = watch->Next();
//     if (!batch.ok()) return batch.status();
//     for (const KeyWatch::Event& event : batch->events) Apply(event);
//   }
//
//   Order:    events of one shard, and so of one key or {tag}, come in commit order. A transaction's events in
//             one shard are in one batch.
//   Failover: if the stream breaks or is silent for too long, the watch resumes on any node, with no gap or duplicate.
//             It keeps trying until it is cancelled.
//   Memory:   it reads at most two batches ahead of the caller. A caller that falls behind the retained history gets
//             OUT_OF_RANGE.
#ifndef TROUPE_CLIENTS_CPP_KEY_WATCH_H_
#define TROUPE_CLIENTS_CPP_KEY_WATCH_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

struct WatchOptions {
  bool prefix = false;         // watches all keys that begin with the key, which may then be empty
  bool initial_state = false;  // gives the existing keys first; ignored with a cursor
  bool keys_only = false;
  // Resumes after the batch with this cursor, which must come from a watch of the same key or prefix.
  std::string cursor = {};
  // A stream that is silent for this long is replaced. A healthy node sends a message at least every 5 s.
  absl::Duration max_silence = absl::Seconds(12);
};

class KeyWatch {
 public:
  struct Event {
    enum class Type { kPut, kDelete, kExpire };

    Type type = Type::kPut;
    std::string key;
    std::string value;
    uint64_t version = 0;  // the key's new version; for a removal, the shard's revision
    uint64_t lease = 0;
    uint32_t shard = 0;
    bool initial = false;  // part of the initial state
  };

  struct Batch {
    std::vector<Event> events;
    std::string cursor;   // stands for everything up to and including this batch
    bool synced = false;  // false while the initial state is incomplete
    // OK while the watch is connected. Otherwise it is reconnecting, and this says why.
    absl::Status connection = {};
  };

  // Cancels the watch. No call of Next may be running.
  virtual ~KeyWatch() = default;

  // Waits for the next batch. It has no events if only the cursor, `synced` or `connection` is new, or if the timeout
  // has passed. Every error is final, and later calls repeat it: CANCELLED, OUT_OF_RANGE if the cursor is no longer
  // valid (watch again with `initial_state`), or an access error that no replaced credential file cures.
  virtual absl::StatusOr<Batch> Next(absl::Duration timeout = absl::InfiniteDuration()) = 0;

  // Makes Next return CANCELLED, now and later. Any thread may call it.
  virtual void Cancel() = 0;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_KEY_WATCH_H_
