// The typical latency of a disk's syncs: the median of the most recent ones.
//
// A node gives up leadership while this is far above that of its peers. A mean would let a single stall, such as a
// paused process or the first sync after a start, pass for a slow disk.
#ifndef TROUPE_KVSTORE_STORAGE_SYNC_LATENCY_H_
#define TROUPE_KVSTORE_STORAGE_SYNC_LATENCY_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

namespace troupe {

class SyncLatency {
 public:
  static constexpr size_t kWindow = 15;

  void Record(uint64_t micros) {
    samples_[next_] = micros;
    next_ = (next_ + 1) % kWindow;
  }

  // 0 until more than half of the window is filled.
  uint64_t MedianMicros() const {
    std::array<uint64_t, kWindow> samples = samples_;
    std::nth_element(samples.begin(), samples.begin() + kWindow / 2, samples.end());
    return samples[kWindow / 2];
  }

 private:
  std::array<uint64_t, kWindow> samples_ = {};
  size_t next_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_SYNC_LATENCY_H_
