// The stored results of calls, by which a retried call takes effect once. Pure.
#ifndef TROUPE_KVSTORE_ACTORS_RECEIPTS_H_
#define TROUPE_KVSTORE_ACTORS_RECEIPTS_H_

#include <optional>
#include <string>

#include "kvstore/actors/actor_record.h"
#include "kvstore/actors/wire_messages.h"

namespace troupe::durable {

struct ReceiptSearch {
  bool waits = false;                               // for a row that is being read
  std::optional<CallResult> result = std::nullopt;  // none for a new call

  bool is_new() const { return !waits && !result.has_value(); }
};

// A call is identified by its idempotency key if it has one, and otherwise by its request ID.
ReceiptSearch FindReceipt(ActorRecord& record, const pb::OwnerCall& call, const ActorTime& now);
void StoreReceipt(ActorRecord& record, const pb::OwnerCall& call, const pb::TurnOutcome& outcome, const ActorTime& now);
// The row that holds the call's receipt unless the head does.
std::string ReceiptKey(const ActorRecord& record, const actor::v1::Call& call);

}  // namespace troupe::durable

#endif  // TROUPE_KVSTORE_ACTORS_RECEIPTS_H_
