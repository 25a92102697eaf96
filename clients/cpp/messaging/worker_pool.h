// Tasks that are spread over worker processes. MessagingClient::worker_pool gives a pool, and its rules apply.
#ifndef TROUPE_CLIENTS_CPP_MESSAGING_WORKER_POOL_H_
#define TROUPE_CLIENTS_CPP_MESSAGING_WORKER_POOL_H_

#include <cstdint>
#include <functional>
#include <span>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

class MessagingCalls;

// A task may run more than once, and has the same ID each time.
struct WorkerTask {
  std::string data;
  std::string id;
  uint32_t attempt = 1;
  // A W3C trace context, or empty.
  std::string traceparent;
  std::string tracestate;
  // Stopped when the result can no longer be delivered.
  std::stop_token cancelled;
};

struct ServeOptions {
  // How many tasks may run at once, each on a thread of the worker. At most 4,096.
  uint32_t size = 1;
  // Takes no further tasks, returns the remaining results, and ends with OK.
  std::stop_token drain = {};
  // Leaves the tasks to other workers, and ends with CANCELLED as soon as the running handlers have returned.
  std::stop_token cancel = {};
};

class WorkerPoolRef {
 public:
  static constexpr absl::Duration kTimeout = absl::Seconds(5);

  // What a handler has returned, of at most 1 MiB. A task that it fails is not retried.
  using Result = absl::StatusOr<std::string>;
  using Handler = std::function<Result(const WorkerTask&)>;

  WorkerPoolRef(MessagingCalls& calls, std::string name) : calls_(&calls), name_(std::move(name)) {}

  // Waits for the result, and for a worker if there is none. If the node fails, it submits the task again to another.
  // The timeout is at most 10 minutes.
  Result Submit(const std::string& data, absl::Duration timeout = kTimeout) const;
  // The same for up to 1,000 tasks and 2 MiB. The results have their order.
  absl::StatusOr<std::vector<Result>> SubmitAll(std::span<const std::string> tasks,
                                                absl::Duration timeout = kTimeout) const;
  // Works for the pool until `options` end it, or a node refuses the pool's name or the caller.
  absl::Status Serve(const Handler& handler, const ServeOptions& options = {}, absl::Duration timeout = kTimeout) const;

 private:
  MessagingCalls* calls_;
  std::string name_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_MESSAGING_WORKER_POOL_H_
