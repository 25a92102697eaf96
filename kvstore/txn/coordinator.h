// Takes one transaction through its attempts: Lock everywhere, Commit at home, Finish in the other shards.
//
// All attempts carry the request's ID, under which each shard stores its outcomes when it finishes. If any Lock returns
// stored outcomes, the request has committed, here or through another node, and later attempts only collect the rest.
#ifndef TROUPE_KVSTORE_TXN_COORDINATOR_H_
#define TROUPE_KVSTORE_TXN_COORDINATOR_H_

#include <atomic>
#include <cstdint>
#include <vector>

#include "kvstore/txn/age_source.h"
#include "kvstore/txn/locker.h"

namespace troupe::txn {

class Coordinator {
 public:
  Coordinator(Router& router, Locker& locker, Resolver& resolver, AgeSource& ages)
      : router_(router), locker_(locker), resolver_(resolver), ages_(ages) {}

  // kDeadlineExceeded if an attempt may have committed. After kUnavailable or kResourceExhausted, none has. A
  // SplitError says either, and leaves no locks behind.
  Task<Outcomes> Run(WriteKeys request, ShardMap map, TxnCall call);

  uint64_t committed() const { return committed_; }

 private:
  // Returns the answers of all parts.
  Task<std::vector<Outcomes>> RunAttempts(LockRequest& request);
  // After an error, another attempt finds out what became of this one.
  Task<std::vector<Outcomes>> CommitAndFinish(const LockRequest& locked, const LockRound& round);

  Router& router_;
  Locker& locker_;
  Resolver& resolver_;
  AgeSource& ages_;
  std::atomic<uint64_t> committed_ = 0;
};

}  // namespace troupe::txn

#endif  // TROUPE_KVSTORE_TXN_COORDINATOR_H_
