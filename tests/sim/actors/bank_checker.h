// Compares what the clients of a bank were told with the final journals of its accounts.
#ifndef TROUPE_TESTS_SIM_ACTORS_BANK_CHECKER_H_
#define TROUPE_TESTS_SIM_ACTORS_BANK_CHECKER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actor/base/time.h"
#include "tests/sim/ledger.pb.h"

namespace troupe::sim {

// One call with all its attempts.
struct BankCall {
  std::string account;
  std::optional<test::ledger::Transfer> transfer;  // none for a read
  bool tell = false;
  Instant called;
  Instant acknowledged = Instant::Never();  // the first success
  // One for each successful attempt of an ask.
  std::vector<test::ledger::Statement> statements;
  // An attempt got a handler's error that all retries must get too.
  bool rejected = false;
  // The attempts that did not end with NOT_DELIVERED, an undone turn, or a transient error under an idempotency key.
  int maybe_delivered = 0;
};

struct BankHistory {
  std::deque<BankCall> calls;
  // By account, after all queues have drained.
  std::map<std::string, test::ledger::Journal> journals;
  // The transfers with a message that was replayed from the dead letters, and so lost its place.
  std::set<uint32_t> replayed;
  // A fast clock fires reminders early.
  bool clocks_jumped = false;
  // Asks pass the tells that wait behind a failing message.
  bool credits_failed = false;
};

// One line for each check that fails, which begins with its name:
//
//   conservation      the balances add up to zero
//   duplicate         no transfer is debited twice, and retries get the same reply
//   lost              an acknowledged transfer is debited
//   phantom           a rejected or undelivered transfer is not
//   delivery          each debit has one credit and, if it was requested, one confirmation
//   reminder          each reminder fires once, and not early
//   order             credits arrive in the order in which each account has sent them
//   linearizability   every reply shows a committed state, and none older than an earlier call has seen
std::string CheckBank(const BankHistory& history);

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_ACTORS_BANK_CHECKER_H_
