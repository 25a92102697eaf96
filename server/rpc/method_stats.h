// Counts the calls of a fixed set of methods by their status, and times them.
#ifndef TROUPE_SERVER_RPC_METHOD_STATS_H_
#define TROUPE_SERVER_RPC_METHOD_STATS_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "actor/base/histogram.h"

namespace troupe {

// Thread-safe after the last Add.
class MethodStats {
 public:
  struct Method {
    bool timed = false;
    std::array<std::atomic<uint64_t>, static_cast<size_t>(absl::StatusCode::kUnauthenticated) + 1> by_code{};
    AtomicHistogram micros;
  };

  void Add(const std::string& path, bool timed) { methods_[path].timed = timed; }

  // Ignores a path that was not added, since clients may send any.
  void Count(const std::string& path, absl::StatusCode code, absl::Duration took) {
    const auto found = methods_.find(path);
    if (found == methods_.end()) return;
    Method& method = found->second;
    method.by_code[static_cast<size_t>(code) % method.by_code.size()].fetch_add(1, std::memory_order_relaxed);
    if (method.timed) method.micros.Record(static_cast<uint64_t>(absl::ToInt64Microseconds(took)));
  }

  const std::unordered_map<std::string, Method>& by_path() const { return methods_; }

 private:
  std::unordered_map<std::string, Method> methods_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_METHOD_STATS_H_
