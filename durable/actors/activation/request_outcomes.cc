#include "durable/actors/activation/request_outcomes.h"

namespace troupe::durable {

void ExpectOutcome(ActorRecord& record, const pb::QueuedMessage& request) {
  if (request.call().actor() == record.name()) return;
  pb::PendingOutcomes& pending = *record.mutable_head().mutable_outcomes();
  if (pending.count() == 0) pending.set_first(record.head().outbox().last() + 1);
  pending.set_count(pending.count() + 1);
  pending.set_awaited(pending.awaited() + 1);
  pending.set_inbox_last(record.head().inbox().last());
}

bool SettleOutcome(ActorRecord& record, const pb::QueuedMessage& outcome) {
  const bool wanted = outcome.request() == 0 || outcome.request() > record.head().deleted_requests();
  const bool uncounted = outcome.request() != 0 && outcome.request() < record.head().outcomes().first();
  if (uncounted || outcome.sender() == record.name()) return wanted;
  if (record.head().outcomes().count() <= 1) {
    record.mutable_head().clear_outcomes();
    return wanted;
  }
  pb::PendingOutcomes& pending = *record.mutable_head().mutable_outcomes();
  pending.set_count(pending.count() - 1);
  if (wanted && pending.awaited() > 0) pending.set_awaited(pending.awaited() - 1);
  return wanted;
}

void DropPendingOutcomes(pb::ActorHead& head) {
  head.set_deleted_requests(head.outbox().last());
  if (head.has_outcomes()) head.mutable_outcomes()->clear_awaited();
}

}  // namespace troupe::durable
