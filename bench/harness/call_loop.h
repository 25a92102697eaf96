// Runs asynchronous gRPC calls of any kind, streams included, on one completion queue and in the caller's thread.
#ifndef TROUPE_BENCH_HARNESS_CALL_LOOP_H_
#define TROUPE_BENCH_HARNESS_CALL_LOOP_H_

#include <atomic>
#include <functional>
#include <memory>
#include <unordered_map>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace grpc {
class CompletionQueue;
}  // namespace grpc

namespace troupe {

class CallLoop {
 public:
  // While the loop owns a call, exactly one of its operations is pending, with the Call's address as its tag.
  class Call {
   public:
    virtual ~Call() = default;

    // Takes the outcome of the pending operation. Returns true if it has started another, and false if the call is
    // over.
    virtual bool Advance(bool ok) = 0;
    virtual void Cancel() = 0;
  };

  // `stop` must outlive the loop.
  explicit CallLoop(const std::atomic<bool>& stop);
  // Cancels the calls that are left, and does not advance them.
  ~CallLoop();

  grpc::CompletionQueue* queue() { return queue_.get(); }
  void Add(std::unique_ptr<Call> call);
  // Ends RunUntil with this status, unless it is OK or an earlier one has.
  void Fail(const absl::Status& status) { failure_.Update(status); }

  // Evaluates `done` after each operation, and at least every 100 ms. Fails with kDeadlineExceeded at the deadline, and
  // with kCancelled once `stop` is set.
  absl::Status RunUntil(const std::function<bool()>& done, absl::Time deadline);

 private:
  const std::atomic<bool>& stop_;
  const std::unique_ptr<grpc::CompletionQueue> queue_;
  std::unordered_map<Call*, std::unique_ptr<Call>> calls_;
  absl::Status failure_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_CALL_LOOP_H_
