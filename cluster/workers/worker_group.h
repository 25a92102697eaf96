// The workers of one pool on this node, their credits, and the tasks that are borrowed for them. It has no thread or
// clock, and its only side effects are calls to the workers' sinks.
//
// A task that is suspected of crashing workers comes with its isolation: the most tasks that its worker may hold. It
// waits here until a worker holds fewer. Meanwhile the least busy worker gets no other tasks, and the rest go on.
#ifndef TROUPE_CLUSTER_WORKERS_WORKER_GROUP_H_
#define TROUPE_CLUSTER_WORKERS_WORKER_GROUP_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/streams/client_stream.h"
#include "cluster/workers/pool_input.h"
#include "cluster/workers/pool_limits.h"
#include "troupe/internal/v1/task_loans.pb.h"
#include "troupe/messaging/v1/worker_pools.pb.h"

namespace troupe::workers {

struct TaskTotals {
  uint64_t completed = 0;
  uint64_t redelivered = 0;
};

class WorkerGroup {
 public:
  // Counts into `node_totals` too, which must outlive it.
  explicit WorkerGroup(TaskTotals& node_totals) : node_totals_(node_totals) {}

  // `on_read` is called when a worker that had too much to read has caught up. It must lead to Resume.
  void Add(uint64_t worker, const api::WorkRequest::Open& open, std::shared_ptr<ClientSink> sink,
           std::function<void()> on_read);
  // These three ignore a worker that has left.
  void Receive(uint64_t worker, api::WorkRequest request);
  void Resume(uint64_t worker);
  void Remove(uint64_t worker);

  void OnAnnouncement(const std::string& node);
  // The requests to send, by node, without pool, borrower and node. Each must lead to one OnResponse.
  std::map<std::string, internal::v1::BorrowRequest> TakeRequests();
  void OnResponse(const std::string& node, absl::StatusOr<internal::v1::BorrowResponse> response);
  // Renews the loans, and retries requests that failed.
  void Tick();

  bool idle() const { return workers_.empty() && lenders_.empty(); }
  // Without the name, and the tasks that are not borrowed.
  api::ListWorkerPoolsResponse::Pool Describe() const;

 private:
  struct BorrowedTask {
    std::string node;
    uint64_t token = 0;  // the lender's
    bool suspect = false;
  };
  struct WaitingSuspect {
    std::string node;
    api::PoolTask task;
    uint32_t isolation = 0;
  };
  struct PoolWorker {
    size_t credits() const {
      const size_t capacity = std::min(size, isolation);
      return draining || congested ? 0 : capacity - std::min(capacity, running.size());
    }

    std::string client;
    std::shared_ptr<ClientSink> sink;
    std::function<void()> on_read;
    uint32_t size = 0;
    uint32_t batch_size = 0;
    bool draining = false;
    bool congested = false;
    std::map<uint64_t, BorrowedTask> running;  // by the token that the worker knows
    size_t suspects = 0;                       // among those
    uint32_t isolation = kMaxWorkerSize;       // the strictest of theirs
    int isolated_ticks = 0;                    // since it got the last of them
  };
  struct PendingBorrow {
    size_t credits = 0;
    size_t outcomes = 0;
  };
  // At most one request to a lender is in flight, so each lists all tasks that have arrived from it.
  struct Lender {
    bool available() const { return !pending.has_value() && !backing_off; }

    std::optional<PendingBorrow> pending;
    bool has_tasks = false;
    bool report_due = false;
    bool backing_off = false;
    int silent_ticks = 0;    // since its last response
    uint64_t last_turn = 0;  // the lender that has waited longest gets the free credits
    size_t running = 0;      // also the suspects that wait
    std::deque<internal::v1::BorrowRequest::Outcome> outcomes;  // kept until it has acknowledged them
    size_t outcome_bytes = 0;
  };

  // The worker that is kept for the first waiting suspect; null if none waits.
  const PoolWorker* ReservedWorker() const;
  size_t UnreservedCredits() const;
  const Lender* NextLender() const;
  internal::v1::BorrowRequest BeginRequest(const std::string& node, Lender& lender, size_t credits);
  // Returns false if the workers have no credit for some of the tasks.
  bool Distribute(const std::string& node, internal::v1::BorrowResponse& response);
  void PlaceSuspects();
  // Gives the task the token that the worker will know.
  BorrowedTask& Assign(PoolWorker& worker, const std::string& node, api::PoolTask& task);
  static void SendTasks(PoolWorker& worker, std::vector<api::PoolTask> tasks);
  void Report(const BorrowedTask& task, internal::v1::BorrowRequest::Outcome outcome);

  TaskTotals& node_totals_;
  TaskTotals totals_;
  std::map<uint64_t, PoolWorker> workers_;
  std::map<std::string, Lender> lenders_;
  std::deque<WaitingSuspect> suspects_;
  int suspect_ticks_ = 0;     // since one of them was isolated
  uint64_t last_worker_ = 0;  // got the last task
  uint64_t next_token_ = 1;
  uint64_t turns_ = 0;
};

}  // namespace troupe::workers

#endif  // TROUPE_CLUSTER_WORKERS_WORKER_GROUP_H_
