// Verifies that each watcher gets the event of each write exactly once.
#ifndef TROUPE_BENCH_KV_DELIVERY_CHECK_H_
#define TROUPE_BENCH_KV_DELIVERY_CHECK_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace troupe {

class DeliveryCheck {
 public:
  explicit DeliveryCheck(size_t watchers) : watchers_(watchers) {}

  // Returns the write's number, which counts from 0.
  uint64_t AddWrite() {
    delivered_.resize(delivered_.size() + watchers_);
    missing_ += watchers_;
    return writes_++;
  }

  // Fails for a duplicate, and for an unknown write or watcher.
  absl::Status AddEvent(size_t watcher, uint64_t write) {
    const bool known = watcher < watchers_ && write < writes_;
    if (!known || delivered_[write * watchers_ + watcher]) {
      return absl::DataLossError(absl::StrCat("watcher ", watcher, " got the event of write ", write,
                                              known ? " twice" : ", which was not expected"));
    }
    delivered_[write * watchers_ + watcher] = true;
    --missing_;
    return absl::OkStatus();
  }

  // The events that have not arrived yet.
  uint64_t missing() const { return missing_; }

 private:
  const size_t watchers_;
  std::vector<bool> delivered_;
  uint64_t writes_ = 0;
  uint64_t missing_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_DELIVERY_CHECK_H_
