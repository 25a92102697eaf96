// Starts a read of several keys when the node has memory for it (read_memory.h).
#ifndef TROUPE_KVSTORE_SERVICE_BATCH_ADMISSION_H_
#define TROUPE_KVSTORE_SERVICE_BATCH_ADMISSION_H_

#include <cstddef>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "cluster/operators/done.h"
#include "cluster/tracing/tracer.h"
#include "kvstore/service/read_memory.h"
#include "kvstore/service/router.h"

namespace troupe {

// Keeps the reservation until `done` has returned.
template <typename Response>
Done<Response> Holding(ReadReservation reservation, Done<Response> done) {
  return [reservation = std::move(reservation), done = std::move(done)](absl::StatusOr<Response> response) mutable {
    done(std::move(response));
    reservation = nullptr;
  };
}

// Calls `run(request, time left, done)`, or `done` with an error.
template <typename Request, typename Response, typename Run>
void AdmitBatch(Router& router, const Request& request, size_t keys, Duration timeout, Done<Response> done, Run run) {
  const size_t bytes = ReadMemory::BytesOfBatch(keys, request.ByteSizeLong());
  const ReadBudget& budget = router.read_memory().ForBatch(bytes);
  if (ReadReservation at_once = budget.TryReserve(bytes))
    return run(request, timeout, Holding<Response>(std::move(at_once), std::move(done)));
  Executor& executor = router.executor();
  const Instant deadline = executor.Now() + timeout;
  // A parsed request takes many times as much memory.
  std::string serialized = request.SerializeAsString();
  Future<ReadReservation> reserved = budget.Reserve(bytes, executor, deadline, serialized.size());
  std::move(reserved).Then([&executor, deadline, run, serialized = std::move(serialized), done = std::move(done),
                            trace = std::string(TraceScope::Current())](absl::StatusOr<ReadReservation> held) mutable {
    if (!held.ok()) return done(held.status());
    Request parsed;
    (void)parsed.ParseFromString(serialized);
    const TraceScope scope(trace);
    run(parsed, deadline - executor.Now(), Holding<Response>(*std::move(held), std::move(done)));
  });
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_BATCH_ADMISSION_H_
