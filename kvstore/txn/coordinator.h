// Takes one transaction through its attempts: Lock everywhere, Commit at home, Finish in the other shards.
//
// All attempts carry the request's ID, under which each shard stores its outcomes when it finishes. If any Lock returns
// stored outcomes, the request has committed, here or through another node, and later attempts only collect the rest.
#ifndef TROUPE_KVSTORE_TXN_COORDINATOR_H_
#define TROUPE_KVSTORE_TXN_COORDINATOR_H_

#include <atomic>
#include <cstdint>
#include <vector>

#include "kvstore/txn/locker.h"

namespace troupe::txn {

class Coordinator {
 public:
  Coordinator(Router& router, Locker& locker, Resolver& resolver)
      : router_(router), locker_(locker), resolver_(resolver) {}

  // At the deadline it is kUnavailable if no Commit was sent, and otherwise kDeadlineExceeded.
  Task<Outcomes> Run(WriteKeys request, TxnCall call);

  uint64_t committed() const { return committed_; }

 private:
  // Returns the answers of all parts. After an error, another attempt finds out what became of this one.
  Task<std::vector<Outcomes>> CommitAndFinish(const std::vector<ShardSteps>& parts, const LockRound& round,
                                              TxnCall call);

  Router& router_;
  Locker& locker_;
  Resolver& resolver_;
  std::atomic<uint64_t> committed_ = 0;
};

}  // namespace troupe::txn

#endif  // TROUPE_KVSTORE_TXN_COORDINATOR_H_
