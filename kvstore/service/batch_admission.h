// Starts a read of several keys when the node has memory for it (read_memory.h). A batch that meets a shard that is
// down or a lock that is stuck waits with a read of that one key, and holds no reservation meanwhile.
#ifndef TROUPE_KVSTORE_SERVICE_BATCH_ADMISSION_H_
#define TROUPE_KVSTORE_SERVICE_BATCH_ADMISSION_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/operators/done.h"
#include "cluster/tracing/tracer.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/service/consistency.h"
#include "kvstore/service/read_memory.h"
#include "kvstore/service/router.h"

namespace troupe {

// A read without a value of one of the keys whose shard has no leader or no quorum, if there is any.
std::optional<ReadKey> ProbeOfUnavailableShard(const Router& router, const std::vector<std::string_view>& keys,
                                               const ReadConsistency& consistency);
// Reserves only once the probe has succeeded.
Future<ReadReservation> ReserveAfterProbe(Router& router, ReadKey probe, size_t bytes, Instant deadline,
                                          size_t request_bytes);

template <typename Request, typename Response, typename Run>
class BatchAdmission : public std::enable_shared_from_this<BatchAdmission<Request, Response, Run>> {
 public:
  BatchAdmission(Router& router, const Request& request, size_t keys, Duration timeout, Done<Response> done, Run run)
      : router_(router),
        serialized_(request.SerializeAsString()),
        bytes_(ReadMemory::BytesOfBatch(keys, serialized_.size())),
        deadline_(router.executor().Now() + timeout),
        done_(std::move(done)),
        run_(std::move(run)) {}

  void Begin(const Request& request, std::optional<ReadKey> probe) {
    if (probe.has_value()) return StartAfterProbe(*std::move(probe));
    const ReadBudget& budget = router_.read_memory().ForBatch(bytes_);
    if (ReadReservation at_once = budget.TryReserve(bytes_)) return Start(request, std::move(at_once));
    StartWhen(budget.Reserve(bytes_, router_.executor(), deadline_, serialized_.size()));
  }

 private:
  void StartAfterProbe(ReadKey probe) {
    StartWhen(ReserveAfterProbe(router_, std::move(probe), bytes_, deadline_, serialized_.size()));
  }

  void StartWhen(Future<ReadReservation> reserved) {
    std::move(reserved).Then([self = this->shared_from_this()](absl::StatusOr<ReadReservation> reservation) {
      if (!reservation.ok()) return self->done_(reservation.status());
      Request request;
      (void)request.ParseFromString(self->serialized_);
      const TraceScope scope(self->trace_);
      self->Start(request, *std::move(reservation));
    });
  }

  void Start(const Request& request, ReadReservation reservation) {
    auto finish = [self = this->shared_from_this()](absl::StatusOr<Response> response) {
      std::optional<std::string> stuck = replica::StuckKeyOf(response.status());
      if (!stuck.has_value()) return self->done_(std::move(response));
      self->StartAfterProbe({*std::move(stuck), /*max_value_bytes=*/0});
    };
    run_(request, deadline_ - router_.executor().Now(), Holding<Response>(std::move(reservation), std::move(finish)));
  }

  Router& router_;
  const std::string serialized_;  // a parsed request takes many times as much memory
  const size_t bytes_;
  const Instant deadline_;
  const std::string trace_{TraceScope::Current()};
  Done<Response> done_;
  const Run run_;
};

// Calls `run(request, time left, done)`, or `done` with an error. After a StuckLockError, `run` is called again.
template <typename Request, typename Response, typename Run>
void AdmitBatch(Router& router, const Request& request, const std::vector<std::string_view>& keys,
                const ReadConsistency& consistency, Duration timeout, Done<Response> done, Run run) {
  std::make_shared<BatchAdmission<Request, Response, Run>>(router, request, keys.size(), timeout, std::move(done),
                                                           std::move(run))
      ->Begin(request, ProbeOfUnavailableShard(router, keys, consistency));
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_BATCH_ADMISSION_H_
