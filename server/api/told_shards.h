// Keeps a backup by the CLI of release 0.2 or 0.3 from silently omitting shards.
//
// These CLIs take the number of shards from GetStatus, and then hold one position after the other. No later request
// repeats that number, so the connection remembers it. It keeps the first, since a proxy's clients share connections,
// and forgets it once a backup has found it outdated.
#ifndef TROUPE_SERVER_API_TOLD_SHARDS_H_
#define TROUPE_SERVER_API_TOLD_SHARDS_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "server/rpc/rpc_call.h"

namespace troupe {

// Thread-safe.
class ToldShards {
 public:
  explicit ToldShards(std::shared_ptr<RpcCall> call) : call_(std::move(call)), told_(call_->told_shards()) {}

  // 0 if the connection was told nothing.
  uint32_t count() const { return told_ == nullptr ? 0 : told_->load(); }

  void Tell(uint32_t shards) const {
    uint32_t none = 0;
    if (told_ != nullptr) told_->compare_exchange_strong(none, shards);
  }
  void Forget() const {
    if (told_ != nullptr) told_->store(0);
  }

 private:
  std::shared_ptr<RpcCall> call_;  // keeps the connection alive
  std::atomic<uint32_t>* told_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_API_TOLD_SHARDS_H_
