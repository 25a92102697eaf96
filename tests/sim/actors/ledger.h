// The durable actor of bank_test.
#ifndef TROUPE_TESTS_SIM_ACTORS_LEDGER_H_
#define TROUPE_TESTS_SIM_ACTORS_LEDGER_H_

#include "cluster/app/app.h"
#include "cluster/app/messages.h"
#include "tests/sim/ledger.pb.h"

TROUPE_REPLY(troupe::test::ledger::Transfer, troupe::test::ledger::Statement);
TROUPE_REPLY(troupe::test::ledger::ApprovedTransfer, troupe::test::ledger::Statement);
TROUPE_REPLY(troupe::test::ledger::GetStatement, troupe::test::ledger::Statement);

namespace troupe::test::ledger {

// Hosts the type "account". While `*credits_fail` is set, the credits of one transfer in ten fail.
App LedgerApp(VirtualOptions options, const bool* credits_fail);

}  // namespace troupe::test::ledger

#endif  // TROUPE_TESTS_SIM_ACTORS_LEDGER_H_
