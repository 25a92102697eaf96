// Runs asynchronous gRPC calls of any kind, streams included, on one completion queue and in the caller's thread.
#ifndef TROUPE_BENCH_HARNESS_CALL_LOOP_H_
#define TROUPE_BENCH_HARNESS_CALL_LOOP_H_

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <type_traits>
#include <unordered_map>
#include <utility>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "bench/harness/load_result.h"
#include "clients/cpp/internal/calls/grpc_status.h"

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
  explicit CallLoop(const std::atomic<bool>& stop) : stop_(stop) {}
  // Cancels the calls that are left, and does not advance them.
  ~CallLoop();

  grpc::CompletionQueue* queue() { return &queue_; }
  void Add(std::unique_ptr<Call> call);
  // Ends RunUntil with this status, unless it is OK or an earlier one has.
  void Fail(const absl::Status& status) { failure_.Update(status); }

  // Evaluates `done` after each operation, and at least every 100 ms. Fails with kDeadlineExceeded at the deadline, and
  // with kCancelled once `stop` is set.
  absl::Status RunUntil(const std::function<bool()>& done, absl::Time deadline);

 private:
  const std::atomic<bool>& stop_;
  grpc::CompletionQueue queue_;
  std::unordered_map<Call*, std::unique_ptr<Call>> calls_;
  absl::Status failure_;
};

// What a caller of a closed loop needs to begin its next unary call.
struct NextCall {
  size_t caller;  // counts from 0
  grpc::ClientContext* context;
  grpc::CompletionQueue* queue;
};

// Each caller begins its next unary call when its last one is answered, as long as `wants_more` says so.
class ClosedLoop {
 public:
  using WantsMore = std::function<bool(SteadyTime now)>;

  ClosedLoop(int callers, WantsMore wants_more, const std::atomic<bool>& stop)
      : callers_(callers), wants_more_(std::move(wants_more)), loop_(stop) {}
  ClosedLoop(int callers, absl::Duration duration, const std::atomic<bool>& stop)
      : ClosedLoop(
            callers, [end = SteadyAfter(duration)](SteadyTime now) { return now < end; }, stop) {}

  // `begin` takes a NextCall and returns the call's reader. `check` takes the caller and its response, and can fail the
  // call. The run ends early once `stop` is set, or when nothing is answered for 10 s, which fails the calls in flight.
  template <typename Begin, typename Check>
  LoadResult Run(Begin begin, Check check) && {
    const SteadyTime start = now_ = SteadyNow();
    for (size_t i = 0; i < callers_; ++i) {
      auto caller =
          std::make_unique<Caller<Begin, Check, std::invoke_result_t<Begin, NextCall>>>(*this, i, begin, check);
      if (caller->BeginNext()) loop_.Add(std::move(caller));
    }
    return AwaitCallers(start);
  }
  template <typename Begin>
  LoadResult Run(Begin begin) && {
    return std::move(*this).Run(begin, [](size_t, const auto&) { return absl::OkStatus(); });
  }

 private:
  template <typename Begin, typename Check, typename Reader>
  class Caller;

  LoadResult AwaitCallers(SteadyTime start);

  const size_t callers_;
  const WantsMore wants_more_;
  SteadyTime now_;  // when the last call was answered
  size_t in_flight_ = 0;
  LoadResult result_;
  CallLoop loop_;
};

// One object serves all calls of a caller, so that the loop allocates nothing for a call.
template <typename Begin, typename Check, typename Response>
class ClosedLoop::Caller<Begin, Check, std::unique_ptr<grpc::ClientAsyncResponseReader<Response>>> final
    : public CallLoop::Call {
 public:
  Caller(ClosedLoop& run, size_t index, Begin& begin, Check& check)
      : run_(run), index_(index), begin_(begin), check_(check) {}

  bool BeginNext() {
    if (!run_.wants_more_(run_.now_)) return false;
    began_ = run_.now_;
    reader_ = begin_(NextCall{index_, &context_.emplace(), run_.loop_.queue()});
    reader_->Finish(&response_, &status_, static_cast<CallLoop::Call*>(this));
    ++run_.in_flight_;
    return true;
  }

  bool Advance(bool /*ok*/) override {
    --run_.in_flight_;
    run_.now_ = SteadyNow();
    run_.result_.Record(run_.now_ - began_, status_.ok() ? check_(index_, response_) : ToAbsl(status_));
    return BeginNext();
  }

  void Cancel() override { context_->TryCancel(); }

 private:
  ClosedLoop& run_;
  const size_t index_;
  Begin& begin_;
  Check& check_;
  std::optional<grpc::ClientContext> context_;
  Response response_;
  grpc::Status status_;
  std::unique_ptr<grpc::ClientAsyncResponseReader<Response>> reader_;
  SteadyTime began_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_CALL_LOOP_H_
