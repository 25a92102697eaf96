// Checksums for comparing replicas. A log entry marks an index, and each replica hashes its buckets as they are right
// after that entry. The results must be equal, however far apart the replicas are.
#ifndef TROUPE_KVSTORE_REPLICA_CHECKSUMS_H_
#define TROUPE_KVSTORE_REPLICA_CHECKSUMS_H_

#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/message/future.h"
#include "kvstore/replica/commands/content_requests.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/storage/state_store.h"

namespace troupe::replica {

class Checksums {
 public:
  Checksums(ShardId shard, SlotRange slots, StateStore& states) : shard_(shard), slots_(slots), states_(states) {}

  // Hashes the state, which has just reached `index`, on a background thread. Storage errors go to `on_error`.
  template <typename Context, typename OnError>
  void Compute(StateId state, raft::LogIndex index, Context& context, OnError on_error) {
    absl::StatusOr<std::shared_ptr<StateView>> view = Begin(state, index);
    if (!view.ok()) return (void)on_error(view.status());
    context.RunInBackground([view = *std::move(view), slots = slots_] { return HashAll(*view, slots); },
                            [this, index, on_error](const absl::StatusOr<CopyContent>& content) mutable {
                              if (Finish(index, content) && !content.ok()) (void)on_error(content.status());
                            });
  }

  // Replies once the checksums at `index` are known, or with an error if they never will be.
  void Get(raft::LogIndex index, raft::LogIndex applied, Reply<CopyContent> reply);
  // A snapshot has moved the state to `applied`, past marks that callers may be waiting for.
  void SkipTo(raft::LogIndex applied);

 private:
  struct Mark {
    bool reached = false;
    std::optional<CopyContent> content;
    std::vector<Reply<CopyContent>> waiting;
  };

  absl::StatusOr<std::shared_ptr<StateView>> Begin(StateId state, raft::LogIndex index);
  static absl::StatusOr<CopyContent> HashAll(StateView& view, SlotRange slots);
  // Returns false if the mark was evicted meanwhile.
  bool Finish(raft::LogIndex index, const absl::StatusOr<CopyContent>& content);
  absl::Status MissedError(raft::LogIndex index) const;

  const ShardId shard_;
  const SlotRange slots_;
  StateStore& states_;
  std::map<raft::LogIndex, Mark> marks_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_CHECKSUMS_H_
