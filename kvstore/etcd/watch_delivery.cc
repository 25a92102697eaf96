#include "kvstore/etcd/watch_delivery.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace troupe::etcd {

bool WatchDelivery::Load(std::vector<std::string> responses, std::unique_ptr<ReplyMemory> memory) {
  size_t bytes = 0, checksum = 0;
  for (const std::string& response : responses) {
    bytes += response.size();
    checksum = 31 * checksum + std::hash<std::string>()(response);
  }
  if (checksum_.value_or(checksum) != checksum) return false;
  checksum_ = checksum;
  responses_ = std::move(responses);
  memory_ = std::move(memory);
  memory_->TryResize(std::min(bytes, memory_->bytes()));
  PreemptAfter(slice_);
  return true;
}

WatchDelivery::Outcome WatchDelivery::SendNext() {
  if (memory_ == nullptr) return Outcome::kNeedsLoad;
  if (std::exchange(in_flight_, true)) ++next_;
  if (next_ == responses_.size()) return Outcome::kComplete;
  sink_.Send(std::exchange(responses_[next_], {}));
  return Outcome::kSent;
}

void WatchDelivery::PreemptAfter(Duration delay) {
  const auto preempt = [this] {
    if (!context_.fetches->has_waiters()) return PreemptAfter(kLongestSlice);
    if (in_flight_ && !sink_.Recall()) return PreemptAfter(slice_);
    in_flight_ = false;
    responses_.clear();
    memory_ = nullptr;
    slice_ = std::min(2 * slice_, kLongestSlice);
  };
  Executor& executor = context_.node.executor();
  executor.RunAt(executor.Now() + delay, context_.strand->Bind(memory_, preempt));
}

}  // namespace troupe::etcd
