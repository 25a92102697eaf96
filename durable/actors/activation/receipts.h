// The stored results of calls, by which a retried call takes effect once. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_RECEIPTS_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_RECEIPTS_H_

#include <optional>

#include "durable/actors/activation/actor_record.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

struct ReceiptSearch {
  bool waits = false;                               // for a row that is being read
  std::optional<CallResult> result = std::nullopt;  // none for a new call

  bool is_new() const { return !waits && !result.has_value(); }
};

// A result is stored under the call's idempotency key if it has one, and otherwise under its request ID. A transient
// error always goes under the request ID: a new call with the key runs again, but a late duplicate does not. So does
// the refusal of an `undecodable` argument, which a newer worker may accept.
//
// A request ID that belongs to another call, or has been acknowledged, is refused with REQUEST_ID_IN_USE.
ReceiptSearch FindReceipt(ActorRecord& record, const pb::OwnerCall& call, const ActorTime& now);
void StoreReceipt(ActorRecord& record, const pb::OwnerCall& call, const pb::TurnOutcome& outcome, const ActorTime& now,
                  bool undecodable = false);
// Whether the receipt of the call with the ID `earlier` would make FindReceipt refuse the ID `later`.
bool MayDisplace(const actor::v1::CallId& earlier, const actor::v1::CallId& later);
// Drops the rows that FindReceipt has read from the record's cache.
void ForgetReceiptRows(ActorRecord& record, const actor::v1::Call& call);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_RECEIPTS_H_
