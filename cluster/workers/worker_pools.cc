#include "cluster/workers/worker_pools.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/cluster.h"
#include "cluster/tracing/trace_context.h"
#include "cluster/workers/pool_broker.h"
#include "cluster/workers/pool_input.h"
#include "cluster/workers/pool_limits.h"
#include "cluster/workers/pool_table.h"

namespace troupe {
namespace {

using messaging::v1::ListWorkerPoolsResponse;
using messaging::v1::SubmitResponse;
using messaging::v1::WorkRequest;
using workers::PoolTable;
using workers::WorkerGroup;

class SubmitHandle {
 public:
  SubmitHandle(std::weak_ptr<PoolTable> table, uint64_t submission)
      : table_(std::move(table)), submission_(submission) {}
  ~SubmitHandle() {
    if (const auto table = table_.lock()) table->Cancel(submission_);
  }

 private:
  const std::weak_ptr<PoolTable> table_;
  const uint64_t submission_;
};

class PoolWorkerSession final : public ClientSession<WorkRequest> {
 public:
  PoolWorkerSession(std::shared_ptr<PoolTable> table, std::shared_ptr<ClientSink> sink)
      : table_(std::move(table)), sink_(std::move(sink)) {}
  ~PoolWorkerSession() override { Leave(); }

  void Receive(WorkRequest request) override {
    if (failed_) return;
    if (request.has_open() != (worker_ == 0)) {
      return Fail(
          Undelivered(CallError::MALFORMED, "the first request of a worker must have `open`, and no other may"));
    }
    if (request.has_open()) {
      if (const absl::Status valid = workers::ValidateWorker(request.open()); !valid.ok()) return Fail(valid);
      pool_ = request.open().pool();
      worker_ = table_->AddWorker(request.open(), sink_);
    }
    table_->UpdateGroup(pool_, [&](WorkerGroup& group) { group.Receive(worker_, std::move(request)); });
  }

 private:
  void Leave() {
    table_->UpdateGroup(pool_, [this](WorkerGroup& group) { group.Remove(worker_); });
  }
  void Fail(const absl::Status& error) {
    failed_ = true;
    Leave();
    sink_->Finish(error);
  }

  const std::shared_ptr<PoolTable> table_;
  const std::shared_ptr<ClientSink> sink_;
  std::string pool_;
  uint64_t worker_ = 0;
  bool failed_ = false;
};

}  // namespace

void WorkerPools::Expose(Cluster& cluster) { workers::PoolBroker::Expose(cluster); }

WorkerPools::WorkerPools(Cluster& cluster, uint64_t run)
    : executor_(cluster.system().executor()),
      table_(std::make_shared<PoolTable>(run)),
      broker_(workers::PoolBroker::Start(cluster, table_)) {
  table_->SetDriver([this] { return broker_.Tell(workers::FlushPools()); });
}

WorkerPools::~WorkerPools() { table_->Close(); }

std::shared_ptr<void> WorkerPools::Submit(messaging::v1::SubmitRequest request, Duration timeout,
                                          Done<SubmitResponse> done) {
  if (const absl::Status valid = workers::ValidateSubmit(request); !valid.ok()) {
    done(valid);
    return nullptr;
  }
  if (request.tasks().empty()) {
    done(SubmitResponse());
    return nullptr;
  }
  for (messaging::v1::PoolTask& task : *request.mutable_tasks()) AdoptTraceparent(task);
  const Instant deadline = executor_.DeadlineIn(std::min(timeout, workers::kMaxSubmitTimeout));
  auto [future, reply] = MakeFuture<SubmitResponse>(executor_, deadline);
  std::string pool = request.pool();
  const uint64_t submission = table_->Submit(std::move(request), std::move(reply));
  std::move(future).Then([weak = std::weak_ptr(table_), submission, pool = std::move(pool),
                          done = std::move(done)](absl::StatusOr<SubmitResponse> response) mutable {
    if (!absl::IsDeadlineExceeded(response.status())) return done(std::move(response));
    if (const auto table = weak.lock()) table->Cancel(submission);
    done(CallFailure(CallError::TIMEOUT, CallError::MAYBE_DELIVERED,
                     absl::StrCat("worker pool ", QuotedExcerpt(pool),
                                  " did not finish the tasks in time; check that it has workers, or allow more time")));
  });
  return std::make_shared<SubmitHandle>(table_, submission);
}

std::unique_ptr<ClientSession<WorkRequest>> WorkerPools::Work(std::shared_ptr<ClientSink> sink) {
  return std::make_unique<PoolWorkerSession>(table_, std::move(sink));
}

void WorkerPools::List(Duration timeout, Done<ListWorkerPoolsResponse> done) {
  // The rest of the time is for the reply that names the nodes that did not answer.
  broker_.Ask(workers::ListClusterPools{timeout / 2}, timeout).Then(std::move(done));
}

WorkerPoolStats WorkerPools::stats() const {
  const workers::TaskTotals totals = table_->totals();
  WorkerPoolStats stats{
      .completed = totals.completed, .redelivered = totals.redelivered, .rejected = table_->rejected()};
  const ListWorkerPoolsResponse local = table_->List();
  for (const ListWorkerPoolsResponse::Pool& pool : local.pools()) {
    stats.workers += pool.workers();
    stats.queued += pool.queued();
    stats.running += pool.running();
  }
  return stats;
}

}  // namespace troupe
