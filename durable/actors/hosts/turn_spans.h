// The spans of a virtual actor's turns, commits and deliveries.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_TURN_SPANS_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_TURN_SPANS_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "cluster/tracing/tracer.h"
#include "durable/actors/activation/actor_record.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

// The turn then carries the span, for its handler.
TraceSpan StartTurnSpan(Tracer& tracer, const std::string& actor, pb::TurnBatch::Turn& turn);
// Also gives the turn's context, sampled or not, to the messages that it has sent. Call it after checking the turn's
// limits, so that a turn never fails because it is traced.
void EndTurnSpan(const TraceSpan& span, const pb::TurnBatch::Turn& turn, pb::TurnResult& result);

// One operation that serves several traces has a span in each.
class SharedSpans {
 public:
  // For the commit or check that is in flight.
  static SharedSpans ForStorage(Tracer& tracer, std::string_view name, const ActorRecord& actor);
  // Each message of the delivery then carries its span.
  static SharedSpans ForDelivery(Tracer& tracer, pb::OwnerCall& delivery);

  // That of the first span, which alone gets the replica's spans as children; empty if there is none.
  std::string_view context() const { return spans_.empty() ? std::string_view() : spans_.front().context(); }
  void End(const absl::Status& status) const;

 private:
  std::vector<TraceSpan> spans_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_TURN_SPANS_H_
