// Validates what clients send to worker pools.
#ifndef TROUPE_CLUSTER_WORKERS_POOL_INPUT_H_
#define TROUPE_CLUSTER_WORKERS_POOL_INPUT_H_

#include "absl/status/status.h"
#include "troupe/messaging/v1/worker_pools.pb.h"

namespace troupe::workers {

namespace api = ::troupe::messaging::v1;

absl::Status ValidateSubmit(const api::SubmitRequest& request);
absl::Status ValidateWorker(const api::WorkRequest::Open& open);

// Returns the result with a valid code and a bounded error text, or OUT_OF_RANGE if its data is too large.
api::TaskResult BoundedResult(api::TaskResult result);
api::TaskResult FailedResult(const absl::Status& error);

}  // namespace troupe::workers

#endif  // TROUPE_CLUSTER_WORKERS_POOL_INPUT_H_
