// The tasks that were submitted to this node, and their loans to the nodes that have workers. Pure.
#ifndef TROUPE_CLUSTER_WORKERS_TASK_QUEUES_H_
#define TROUPE_CLUSTER_WORKERS_TASK_QUEUES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "cluster/workers/pool_input.h"
#include "troupe/internal/v1/task_loans.pb.h"
#include "troupe/messaging/v1/worker_pools.pb.h"

namespace troupe::workers {

class TaskQueues {
 public:
  // `run` is random. It keeps the task IDs and loan tokens of this run apart from those of any other.
  explicit TaskQueues(uint64_t run) : run_(run), next_token_(run) {}

  // Queues all tasks of a valid request that has some, or none if they do not fit. Returns the submission's number.
  absl::StatusOr<uint64_t> Add(api::SubmitRequest request);
  // Drops the queued tasks, and will ignore the results of those that are lent. Does nothing if it has finished.
  void Remove(uint64_t submission);
  internal::v1::BorrowResponse Lend(internal::v1::BorrowRequest request, Instant now);
  // Requeues expired loans, and announces all queues again.
  void Tick(Instant now);

  // The submissions that have all their results.
  std::map<uint64_t, api::SubmitResponse> TakeFinished() { return std::exchange(finished_, {}); }
  // The pools that all nodes should hear of.
  std::set<std::string> TakeAnnouncements() { return std::exchange(announcements_, {}); }

  // By pool, the number of tasks that are not lent.
  std::map<std::string, size_t> Lengths() const;
  uint64_t rejected() const { return rejected_; }

 private:
  using TaskRef = std::pair<uint64_t, int>;  // submission, index
  struct Submission {
    api::SubmitRequest request;
    api::SubmitResponse response;
    std::map<int, uint32_t> isolation;  // for each suspect, by index; see BorrowResponse
    int unfinished = 0;
    size_t task_bytes = 0;
    size_t result_bytes = 0;
  };
  struct Loans {
    Instant renewed;
    std::string node;
    std::map<uint64_t, TaskRef> by_token;
  };
  struct PoolQueue {
    std::set<TaskRef> queued;  // oldest first, so a requeued task keeps its place
    std::map<uint64_t, Loans> borrowers;
    size_t tasks = 0;  // in its unfinished submissions
  };

  absl::Status CheckCapacity(const api::SubmitRequest& request, size_t bytes) const;
  void Settle(internal::v1::BorrowRequest& request, Loans& loans);
  // These three ignore a task whose submission was removed.
  void Enqueue(TaskRef task);
  // `worker` is for the error. `worker_tasks` is the number that it held, or 0 if that is unknown.
  void Retry(TaskRef task, const std::string& worker, uint32_t worker_tasks);
  void Complete(TaskRef task, api::TaskResult result);

  const uint64_t run_;
  uint64_t next_token_;
  uint64_t next_submission_ = 1;
  std::map<uint64_t, Submission> submissions_;
  std::map<std::string, PoolQueue> pools_;  // Tick erases the empty ones
  size_t bytes_ = 0;
  uint64_t rejected_ = 0;
  std::map<uint64_t, api::SubmitResponse> finished_;
  std::set<std::string> announcements_;
};

}  // namespace troupe::workers

#endif  // TROUPE_CLUSTER_WORKERS_TASK_QUEUES_H_
