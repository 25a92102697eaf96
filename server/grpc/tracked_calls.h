// Open calls that a guard may have to end.
#ifndef TROUPE_SERVER_GRPC_TRACKED_CALLS_H_
#define TROUPE_SERVER_GRPC_TRACKED_CALLS_H_

#include <cstddef>
#include <memory>
#include <vector>

#include "server/rpc/rpc_call.h"

namespace troupe {

// Not thread-safe.
class TrackedCalls {
 public:
  void Add(const std::shared_ptr<RpcCall>& call) {
    if (calls_.size() >= prune_at_) {
      std::erase_if(calls_, [](const std::weak_ptr<RpcCall>& each) { return each.expired(); });
      prune_at_ = 2 * calls_.size() + 1;
    }
    calls_.push_back(call);
  }

  void MoveTo(std::vector<std::weak_ptr<RpcCall>>& others) {
    others.insert(others.end(), calls_.begin(), calls_.end());
    calls_.clear();
  }

 private:
  std::vector<std::weak_ptr<RpcCall>> calls_;
  size_t prune_at_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_TRACKED_CALLS_H_
