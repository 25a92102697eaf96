#include "bench/harness/call_loop.h"

#include <utility>

#include "absl/time/clock.h"

namespace troupe {

CallLoop::~CallLoop() {
  for (const auto& [tag, call] : calls_) call->Cancel();
  queue_.Shutdown();
  void* tag = nullptr;
  bool ok = false;
  while (queue_.Next(&tag, &ok)) calls_.erase(static_cast<Call*>(tag));
}

void CallLoop::Add(std::unique_ptr<Call> call) {
  Call* const tag = call.get();
  calls_.emplace(tag, std::move(call));
}

absl::Status CallLoop::RunUntil(const std::function<bool()>& done, absl::Time deadline) {
  while (failure_.ok() && !done()) {
    if (stop_) return absl::CancelledError("interrupted");
    const absl::Time now = absl::Now();
    if (now > deadline) return absl::DeadlineExceededError("timed out");
    void* tag = nullptr;
    bool ok = false;
    const auto wake_up = absl::ToChronoTime(now + absl::Milliseconds(100));
    if (queue_.AsyncNext(&tag, &ok, wake_up) != grpc::CompletionQueue::GOT_EVENT) continue;
    auto* const call = static_cast<Call*>(tag);
    if (!call->Advance(ok)) calls_.erase(call);
  }
  return failure_;
}

LoadResult ClosedLoop::AwaitCallers(SteadyTime start) {
  static constexpr absl::Duration kMaxSilence = absl::Seconds(10);
  const auto time_left = [this] { return kMaxSilence - absl::FromChrono(SteadyNow() - now_); };
  absl::Status status;
  do {
    status = loop_.RunUntil([this] { return in_flight_ == 0; }, absl::Now() + time_left());
  } while (absl::IsDeadlineExceeded(status) && time_left() > absl::ZeroDuration());
  if (absl::IsDeadlineExceeded(status)) {
    if (result_.failed == 0) result_.first_failure = "no call was answered for 10 s";
    result_.failed += in_flight_;
  }
  result_.seconds = SecondsBetween(start, now_);
  return std::move(result_);
}

}  // namespace troupe
