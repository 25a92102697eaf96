// The watch streams of callers without a valid login.
//
// etcd keeps such a stream open, and answers each new watch as created and canceled, with the error as the reason. Only
// that answer makes jetcd log in again: after an error of the whole stream, it gives the watch up.
#ifndef TROUPE_SERVER_ETCD_REFUSED_WATCHES_H_
#define TROUPE_SERVER_ETCD_REFUSED_WATCHES_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "server/rpc/rpc_call.h"

namespace troupe::etcd {

// Thread-safe. It must outlive its streams.
class RefusedWatches {
 public:
  // Anybody may open these streams, so a further one ends the oldest, whose client has long had its answers.
  static constexpr size_t kMaxStreams = 1024;

  // Whether the error is one that a new login could cure.
  static bool Answers(const absl::Status& refusal);

  // `check_caller` is called for each request, and gives the error with which a new stream would be refused.
  std::unique_ptr<RpcStream> Open(std::shared_ptr<RpcCall> rpc, std::function<absl::Status()> check_caller);

 private:
  struct Call;
  class Stream;

  Mutex mutex_;
  std::map<uint64_t, std::shared_ptr<Call>> calls_ TROUPE_GUARDED_BY(mutex_);  // oldest first
  uint64_t last_id_ TROUPE_GUARDED_BY(mutex_) = 0;
};

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_REFUSED_WATCHES_H_
