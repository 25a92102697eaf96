// Clients that are copied at random moments, with their IDs and counters, as by a fork or the snapshot of a container.
// Nothing tells them so. They all send equal writes, and follow the rule of RequestId in kv.proto.
//
// Each write returns a number that only its own application can give, such as a counter's new value. So the ledger
// finds a write that was acknowledged but not applied by a number that comes twice, and a write that was applied twice
// by a number above the count of writes.
#ifndef TROUPE_TESTS_PROGRESS_COPIED_CLIENTS_H_
#define TROUPE_TESTS_PROGRESS_COPIED_CLIENTS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "kvstore/keyspace/request_id.h"
#include "tests/progress/caller.h"

namespace troupe::sim {

struct CopyLedger {
  // What a copy takes over.
  struct Memory {
    ClientId client;
    uint64_t sequence = 0;
  };
  struct Target {
    uint64_t writes = 0;  // that have begun
    std::set<uint64_t> results;
  };

  std::map<std::string, Memory> memories;  // by caller
  std::map<std::string, Target> targets;
  uint64_t refusals = 0;
};

// Creates the topic and the pool. The nodes must host the actor type `counter`.
Task<absl::Status> PrepareCopiedClients(Caller& caller);
// One write of a random kind.
Task<absl::Status> WriteAsCopy(Caller& caller, CopyLedger& ledger);

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_COPIED_CLIENTS_H_
