// Calls in a closed loop: each caller begins its next call when its last one is answered.
#ifndef TROUPE_BENCH_HARNESS_CLOSED_LOOP_H_
#define TROUPE_BENCH_HARNESS_CLOSED_LOOP_H_

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "bench/harness/load_result.h"

namespace troupe {

inline std::string Describe(const grpc::Status& status) {
  return absl::StrCat(absl::StatusCodeToString(static_cast<absl::StatusCode>(status.error_code())), ": ",
                      status.error_message());
}

inline absl::Status ToAbslStatus(const grpc::Status& status) {
  return {static_cast<absl::StatusCode>(status.error_code()), status.error_message()};
}

// Runs the closed loop with calls of one method. It ends early once `stop` is set, or when nothing is answered for 10
// s; calls under way have then failed.
template <typename Response>
class ClosedLoop {
 public:
  using Reader = std::unique_ptr<grpc::ClientAsyncResponseReader<Response>>;
  using Begin = std::function<Reader(grpc::ClientContext*, grpc::CompletionQueue*)>;
  // For calls whose responses matter. `caller` counts from 0, and a call fails if its check does.
  using BeginFor = std::function<Reader(size_t caller, grpc::ClientContext*, grpc::CompletionQueue*)>;
  using Check = std::function<absl::Status(size_t caller, const Response&)>;
  using WantsMore = std::function<bool(SteadyTime now)>;

  ClosedLoop(int callers, Begin begin, WantsMore wants_more, const std::atomic<bool>& stop)
      : ClosedLoop(
            callers, [begin](size_t, auto* context, auto* queue) { return begin(context, queue); },
            [](size_t, const Response&) { return absl::OkStatus(); }, std::move(wants_more), stop) {}

  ClosedLoop(int callers, BeginFor begin, Check check, WantsMore wants_more, const std::atomic<bool>& stop)
      : begin_(std::move(begin)),
        check_(std::move(check)),
        wants_more_(std::move(wants_more)),
        stop_(stop),
        callers_(callers) {}

  LoadResult Run() {
    const SteadyTime start = std::chrono::steady_clock::now();
    SteadyTime now = start;
    for (Caller& caller : callers_) BeginNext(caller, now);
    int silent_looks = 0;
    while (under_way_ > 0) {
      void* tag = nullptr;
      bool ok = false;
      if (queue_.AsyncNext(&tag, &ok, std::chrono::system_clock::now() + kLookAtStopEvery) !=
          grpc::CompletionQueue::GOT_EVENT) {
        if (stop_ || ++silent_looks >= kSilentLooksAllowed) GiveUp();
        continue;
      }
      silent_looks = 0;
      now = std::chrono::steady_clock::now();
      auto& caller = *static_cast<Caller*>(tag);
      End(caller, now);
      BeginNext(caller, now);
    }
    result_.seconds = std::chrono::duration<double>(now - start).count();
    return std::move(result_);
  }

 private:
  static constexpr std::chrono::milliseconds kLookAtStopEvery{200};
  static constexpr int kSilentLooksAllowed = 50;
  static constexpr char kNoAnswer[] = "no call was answered for 10 s";

  struct Caller {
    std::optional<grpc::ClientContext> context;
    Response response;
    grpc::Status status;
    Reader reader;
    SteadyTime began;
  };

  size_t IndexOf(const Caller& caller) const { return static_cast<size_t>(&caller - callers_.data()); }

  void BeginNext(Caller& caller, SteadyTime now) {
    if (given_up_ || stop_ || !wants_more_(now)) return;
    caller.context.emplace();
    caller.began = now;
    caller.reader = begin_(IndexOf(caller), &*caller.context, &queue_);
    caller.reader->Finish(&caller.response, &caller.status, &caller);
    ++under_way_;
  }

  void End(Caller& caller, SteadyTime now) {
    --under_way_;
    const absl::Status status =
        caller.status.ok() ? check_(IndexOf(caller), caller.response) : ToAbslStatus(caller.status);
    if (status.ok()) {
      result_.latency.Record(static_cast<uint64_t>((now - caller.began) / std::chrono::nanoseconds(1)));
    } else if (++result_.failed == 1) {
      result_.first_failure = given_up_ ? kNoAnswer : status.ToString();
    }
  }

  void GiveUp() {
    given_up_ = true;
    for (Caller& caller : callers_) {
      if (caller.context.has_value()) caller.context->TryCancel();
    }
  }

  const BeginFor begin_;
  const Check check_;
  const WantsMore wants_more_;
  const std::atomic<bool>& stop_;
  // The queue stands above the callers, and so is destroyed after them: their calls must be gone by then.
  grpc::CompletionQueue queue_;
  std::vector<Caller> callers_;
  int under_way_ = 0;
  bool given_up_ = false;
  LoadResult result_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_CLOSED_LOOP_H_
