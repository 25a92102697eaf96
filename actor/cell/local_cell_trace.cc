// How a traced actor handles a message (message_trace.h).
#include <atomic>
#include <cstdint>

#include "actor/base/type_name.h"
#include "actor/cell/cell_host.h"
#include "actor/cell/local_cell.h"
#include "actor/cell/message_trace.h"

namespace troupe {
namespace {

// All systems share the numbers, since their actors can send to each other. The low 32 bits are never 0.
uint64_t NextMessageNumber() {
  static constinit std::atomic<uint64_t> next{1};
  while (true) {
    const uint64_t number = next.fetch_add(1, std::memory_order_relaxed);
    if (static_cast<uint32_t>(number) != 0) return number;
  }
}

MessageTrace BeginMessageTrace(const LocalCell& cell, const Envelope& envelope) {
  const uint64_t number = NextMessageNumber();
  const uint32_t since_cause = static_cast<uint32_t>(number) - envelope.cause;
  return {.number = number,
          .cause = envelope.cause == 0 ? 0 : number - since_cause,
          .actor_id = cell.id(),
          .actor = cell.label(),
          .message_type = TypeName(envelope.type()),
          .handling_time = absl::ZeroDuration()};
}

}  // namespace

[[gnu::noinline]] void LocalCell::InvokeTraced(Envelope* envelope) {
  handled_.store(handled() + 1, std::memory_order_relaxed);
  MessageTrace trace = BeginMessageTrace(*this, *envelope);
  envelope->cause = static_cast<uint32_t>(trace.number);
  const Instant begin = turn_executor().Now();
  bool destroyed = false;
  (void)RunGuarded([&] {
    const internal::CauseScope scope(envelope->cause);
    destroyed = envelope->Invoke(*actor_, *this);
  });
  trace.handling_time = turn_executor().Now() - begin;
  host_.Trace(trace);
  if (!destroyed) AfterHandler(envelope);
}

[[gnu::noinline]] void LocalCell::TraceInBatch(const Envelope& envelope) {
  host_.Trace(BeginMessageTrace(*this, envelope));
}

}  // namespace troupe
