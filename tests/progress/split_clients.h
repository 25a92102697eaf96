// The clients of split_trial.h, one for each feature. They know nothing of splits, and check every reply against the
// one value that it may have.
#ifndef TROUPE_TESTS_PROGRESS_SPLIT_CLIENTS_H_
#define TROUPE_TESTS_PROGRESS_SPLIT_CLIENTS_H_

#include <cstdint>
#include <map>
#include <span>
#include <string>

#include "tests/progress/caller.h"
#include "tests/progress/copied_clients.h"

namespace troupe::sim {

// What the clients have been told so far.
struct SplitLedger {
  std::map<std::string, int64_t> counters;  // keys, each with one writer
  std::map<std::string, int64_t> totals;    // of actors, topics, pools and etcd's keys
  std::map<uint32_t, uint64_t> revisions;   // of the counters' shards, as a session keeps them
  uint64_t lock_token = 0;
  bool lock_is_held = false;
  CopyLedger copies;
};

struct SplitClient {
  const char* name;
  // One operation, which the trial repeats.
  Task<absl::Status> (*run)(Caller&, SplitLedger&);
  int callers = 1;
  bool in_every_run = false;
};

// Creates what the clients read. The nodes must host the actor type `counter`.
Task<absl::Status> PrepareSplitClients(Caller& caller, SplitLedger& ledger);
// The first one writes the counters, which several others read.
std::span<const SplitClient> SplitClients();

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_SPLIT_CLIENTS_H_
