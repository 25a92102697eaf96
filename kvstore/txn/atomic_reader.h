// Reads keys of any shards at one point in time, usually without writing anything.
//
// It reads all keys linearizably, and then again. If none has changed, the values were current together between the two
// passes. Within one shard, one pass is usually enough. After a failure it takes shared locks first. They only keep
// writers away; the passes still decide, so it does no harm if a resolver or a split has taken them.
//
// For missing keys, each replica remembers the revision of the last delete for 256 hashes of keys.
#ifndef TROUPE_KVSTORE_TXN_ATOMIC_READER_H_
#define TROUPE_KVSTORE_TXN_ATOMIC_READER_H_

#include <cstddef>
#include <vector>

#include "kvstore/replica/host/read_budget.h"
#include "kvstore/txn/age_source.h"
#include "kvstore/txn/locker.h"

namespace troupe::txn {

// Whether a key has stayed the same from one reading to a later one. A missing key may have been created and deleted.
bool IsUnchanged(const KeyReading& first, const KeyReading& second);

class AtomicReader {
 public:
  AtomicReader(Router& router, Locker& locker, AgeSource& ages) : router_(router), locker_(locker), ages_(ages) {}

  // As CrossShardCalls::ReadAtomically.
  Task<std::vector<KeyReading>> Read(std::vector<ReadKey> reads, TxnCall call) const;
  // Runs a transaction that writes nothing in either branch.
  Task<Outcomes> Evaluate(WriteKeys request, TxnCall call) const;

 private:
  // The memory for the large values of one read.
  struct ValueMemory {
    size_t needed = 0;
    size_t reserved = 0;
    ReadReservation reservation = nullptr;
  };

  // One pass (replan.h).
  Task<std::vector<KeyReading>> ReadWithLocks(const std::vector<ReadKey>& reads, ShardMap map, TxnCall call, TxnAge age,
                                              ValueMemory& memory) const;
  // Makes sure that `bytes` are reserved.
  Task<absl::Status> Reserve(ValueMemory& memory, size_t bytes, Instant deadline) const;
  // kAborted if a key has changed, or if it is `locked` and needs more memory: writers must not wait for that.
  Task<std::vector<KeyReading>> ReadTwice(const std::vector<ReadKey>& wanted, TxnCall call, ValueMemory& memory,
                                          bool locked) const;

  Router& router_;
  Locker& locker_;
  AgeSource& ages_;
};

}  // namespace troupe::txn

#endif  // TROUPE_KVSTORE_TXN_ATOMIC_READER_H_
