// An actor's writes on their way to the shard. One batch is in flight while the next one collects, so a busy actor
// commits many turns at once. Pure.
//
// The rows cannot show whether a commit adds data, so the owner says so. On a full disk it rejects such turns one by
// one, or one reminder would fail every commit of its actor, and the reads that wait for it.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_COMMIT_QUEUE_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_COMMIT_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "actor/message/future.h"
#include "durable/actors/wire_messages.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe::durable {

class CommitQueue {
 public:
  struct Waiter {
    Reply<actor::v1::Reply> reply;
    CallResult result;
    bool handler_may_have_run = false;
  };

  // The version of the committed head; 0 if there is none.
  uint64_t version() const { return version_; }
  void set_version(uint64_t version) { version_ = version; }

  // These add to the open batch. Without a value, the row is deleted.
  void Write(RowKey key, std::optional<std::string> value);
  // Takes back the write of a row that did not exist before the open batch.
  void Unwrite(const RowKey& key) { open_.rows.erase(key); }
  void MarkHeadChanged() { open_.changed = true; }
  // Without this, the batch is committed even on a full disk.
  void MarkAddsData() { open_.adds_data = true; }
  // Replies once all writes so far are committed, and the head has been checked since this call.
  void ReplyAfterCommit(Waiter waiter);
  // Replaces the result of the open batch's first reply.
  void FailFirstWaiter(const absl::Status& error) { open_.waiters.front().result = error; }
  // Holds a tell until the batch, which must have a change, is committed. Abort drops it.
  void TellAfterCommit(actor::v1::Call tell);
  // The tells that wait for no commit. Their sender removes them.
  std::vector<actor::v1::Call>& ready_tells() { return ready_tells_; }
  // Notes that the batch serves a call with this context, if that is sampled.
  void AddTrace(const std::string& context);

  // The latest uncommitted write of a row; null if there is none.
  const std::optional<std::string>* Find(const RowKey& key) const;
  // Batches are numbered from 1.
  uint64_t open_batch() const { return committed_ + (in_flight() ? 2 : 1); }
  bool IsCommitted(uint64_t batch) const { return batch <= committed_; }

  // A batch that is not full has space for one more turn or delivery.
  bool full() const;
  bool changed() const { return open_.changed; }
  bool has_waiters() const { return !open_.waiters.empty(); }
  size_t waiters() const { return open_.waiters.size(); }
  bool in_flight() const { return flying_.has_value(); }
  bool owes_replies() const { return has_waiters() || (in_flight() && !flying_->waiters.empty()); }
  const std::vector<std::string>& traces_in_flight() const { return flying_->traces; }
  bool idle() const { return !in_flight() && !changed() && !has_waiters(); }

  // Sends the open batch on its way, while no other is. The first write is that of the head, and is the fence.
  WriteKeys BeginCommit(std::string head_key, std::optional<std::string> head);
  // The same for a batch without changes. The driver must find the head at version() by a linearizable read.
  void BeginCheck();
  // Replies to the batch's waiters, and gives the rows that it wrote.
  std::vector<RowKey> Complete(uint64_t version);
  // `error` is that of an undelivered call. `unknown`: the batch in flight may have been committed, or may still be.
  void Abort(const absl::Status& error, bool unknown);

 private:
  struct Batch {
    std::map<RowKey, std::optional<std::string>> rows;
    std::vector<Waiter> waiters;
    std::vector<std::string> traces;
    std::vector<actor::v1::Call> tells;
    size_t bytes = 0;
    size_t reply_bytes = 0;  // with the tells
    bool changed = false;
    bool adds_data = false;
  };

  uint64_t version_ = 0;
  uint64_t committed_ = 0;
  Batch open_;
  std::optional<Batch> flying_;
  std::vector<actor::v1::Call> ready_tells_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_COMMIT_QUEUE_H_
