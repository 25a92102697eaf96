// Clients that make random calls to the accounts of ledger.h, and record what they are told.
#ifndef TROUPE_TESTS_SIM_ACTORS_BANK_CLIENTS_H_
#define TROUPE_TESTS_SIM_ACTORS_BANK_CLIENTS_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "actor/base/random.h"
#include "tests/sim/actors/bank_checker.h"
#include "tests/sim/harness/actor_cluster.h"

namespace troupe::sim {

struct BankLoad {
  std::vector<std::string> accounts;
  int clients = 6;
  // The longest pause between a client's calls.
  Duration pause = absl::Milliseconds(300);
  uint32_t reply_padding = 0;
};

// A client makes one call at a time. It retries through any node under the same request ID or idempotency key: after
// an error, when its own timeout ends, and sometimes after a reply, as if that had been lost. Sometimes it gives up.
class BankClients {
 public:
  // The cluster must not run after this object is destroyed.
  BankClients(ActorCluster& cluster, BankLoad load, BankHistory& history);

  // Returns at once. No call begins after `until`.
  void Start(Instant until);
  bool finished() const { return running_ == 0; }

 private:
  struct Session;

  void NextCall(const std::shared_ptr<Session>& session);
  test::ledger::Transfer DrawTransfer();
  void Attempt(const std::shared_ptr<Session>& session);
  void EndAttempt(const std::shared_ptr<Session>& session, uint64_t attempt, bool answered);
  Duration UpTo(Duration limit) { return limit * random_.Below(1000) / 1000; }

  ActorCluster& cluster_;
  const BankLoad load_;
  BankHistory& history_;
  Random random_;
  Instant until_;
  int running_ = 0;
  uint64_t last_client_ = 0;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_ACTORS_BANK_CLIENTS_H_
