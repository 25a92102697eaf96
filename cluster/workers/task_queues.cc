#include "cluster/workers/task_queues.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/health/capacity.h"
#include "cluster/workers/pool_limits.h"

namespace troupe::workers {
namespace {

constexpr Capacity kTasksOfPool{
    .what = "tasks of a worker pool", .of = "pool", .remedy = "add workers to the pool, or submit fewer tasks at once"};
constexpr Capacity kTasksOfNode{.what = "tasks of all worker pools",
                                .remedy = "add workers, or submit through more nodes"};
constexpr Capacity kQueuedPools{.what = "worker pools with tasks",
                                .remedy = "use fewer pools, or submit through more nodes"};

std::string DescribeWorker(const std::string& client, const std::string& node) {
  return absl::StrCat(client.empty() ? "a worker" : "the worker " + QuotedExcerpt(client), " on node ", node);
}

}  // namespace

absl::StatusOr<uint64_t> TaskQueues::Add(api::SubmitRequest request) {
  const int count = request.tasks_size();
  const size_t bytes = request.ByteSizeLong() + count * kTaskOverheadBytes;
  if (absl::Status fits = CheckCapacity(request, bytes); !fits.ok()) {
    ++rejected_;
    return fits;
  }
  const uint64_t number = next_submission_++;
  pools_[request.pool()].tasks += count;
  bytes_ += bytes;
  Submission& submission = submissions_[number];
  submission = {.request = std::move(request), .unfinished = count, .task_bytes = bytes};
  submission.request.DiscardUnknownFields();
  for (int i = 0; i < count; ++i) {
    api::PoolTask& task = *submission.request.mutable_tasks(i);
    if (task.id().empty()) task.set_id(absl::StrCat(absl::Hex(run_, absl::kZeroPad16), "-", number, "-", i));
    task.set_attempt(1);
    submission.response.add_results();
    Enqueue({number, i});
  }
  return number;
}

absl::Status TaskQueues::CheckCapacity(const api::SubmitRequest& request, size_t bytes) const {
  const auto full = [&](size_t limit, const char* unit) {
    return Undelivered(CallError::OVERLOADED, absl::StrCat("the queue of worker pool ", QuotedExcerpt(request.pool()),
                                                           " is full: a node holds at most ", limit, " ", unit,
                                                           "; retry later, or add workers"));
  };
  if (bytes_ + bytes > kMaxQueueBytes) return full(kMaxQueueBytes, "bytes of tasks and results");
  const auto pool = pools_.find(request.pool());
  if (pool == pools_.end()) return pools_.size() < kMaxQueuedPools ? absl::OkStatus() : full(kMaxQueuedPools, "queues");
  if (pool->second.tasks + request.tasks_size() > kMaxTasksPerPool) return full(kMaxTasksPerPool, "tasks per pool");
  return absl::OkStatus();
}

void TaskQueues::Remove(uint64_t submission) {
  const auto removed = submissions_.extract(submission);
  if (removed.empty()) return;
  const Submission& state = removed.mapped();
  PoolQueue& pool = pools_.at(state.request.pool());
  pool.queued.erase(pool.queued.lower_bound({submission, 0}), pool.queued.lower_bound({submission + 1, 0}));
  pool.tasks -= state.request.tasks_size();
  bytes_ -= state.task_bytes + state.result_bytes;
}

internal::v1::BorrowResponse TaskQueues::Lend(internal::v1::BorrowRequest request, Instant now) {
  internal::v1::BorrowResponse response;
  const auto found = pools_.find(request.pool());
  if (found == pools_.end()) return response;
  PoolQueue& pool = found->second;
  Loans& loans = pool.borrowers[request.borrower()];
  loans.renewed = now;
  loans.node = request.node();
  Settle(request, loans);
  size_t bytes = 0;
  for (uint64_t lent = 0; lent < request.credits() && !pool.queued.empty(); ++lent) {
    const TaskRef next = *pool.queued.begin();
    const Submission& submission = submissions_.at(next.first);
    const api::PoolTask& task = submission.request.tasks(next.second);
    bytes += task.data().size() + task.tracestate().size() + kTaskOverheadBytes;
    if (bytes > kMaxTransferBytes) break;
    pool.queued.erase(pool.queued.begin());
    api::PoolTask& copy = *response.add_tasks() = task;
    copy.set_token(next_token_++);
    loans.by_token.emplace(copy.token(), next);
    if (const auto suspect = submission.isolation.find(next.second); suspect != submission.isolation.end()) {
      (*response.mutable_isolation())[copy.token()] = suspect->second;
      // It takes a whole worker, so the next may be better off on another node.
      if (suspect->second == 1) break;
    }
  }
  response.set_more(!pool.queued.empty());
  return response;
}

void TaskQueues::Settle(internal::v1::BorrowRequest& request, Loans& loans) {
  std::map<uint64_t, TaskRef> open = std::exchange(loans.by_token, {});
  for (internal::v1::BorrowRequest::Outcome& outcome : *request.mutable_outcomes()) {
    const auto loan = open.extract(outcome.result().token());
    if (loan.empty()) continue;
    if (outcome.worker_lost()) {
      Retry(loan.mapped(), DescribeWorker(outcome.worker(), loans.node), outcome.worker_tasks());
    } else {
      Complete(loan.mapped(), std::move(*outcome.mutable_result()));
    }
  }
  for (const uint64_t token : request.held()) loans.by_token.insert(open.extract(token));
  for (const auto& [token, task] : open) Enqueue(task);
}

void TaskQueues::Tick(Instant now) {
  kTasksOfNode.Report(bytes_, kMaxQueueBytes);
  kQueuedPools.Report(pools_.size(), kMaxQueuedPools);
  for (auto& [name, pool] : pools_) {
    kTasksOfPool.Report(pool.tasks, kMaxTasksPerPool, name);
    std::vector<uint64_t> expired;
    for (const auto& [borrower, loans] : pool.borrowers) {
      if (now - loans.renewed < kLoanTtl) continue;
      const std::string worker = DescribeWorker("", loans.node) + ", which stopped responding";
      for (const auto& [token, task] : loans.by_token) Retry(task, worker, /*worker_tasks=*/0);
      expired.push_back(borrower);
    }
    for (const uint64_t borrower : expired) pool.borrowers.erase(borrower);
    if (!pool.queued.empty()) announcements_.insert(name);
  }
  std::erase_if(pools_, [](const auto& entry) { return entry.second.tasks == 0; });
}

void TaskQueues::Enqueue(TaskRef task) {
  const auto submission = submissions_.find(task.first);
  if (submission == submissions_.end()) return;
  const std::string& name = submission->second.request.pool();
  std::set<TaskRef>& queued = pools_.at(name).queued;
  if (queued.empty()) announcements_.insert(name);
  queued.insert(task);
}

void TaskQueues::Retry(TaskRef task, const std::string& worker, uint32_t worker_tasks) {
  const auto submission = submissions_.find(task.first);
  if (submission == submissions_.end()) return;
  api::PoolTask& lost = *submission->second.request.mutable_tasks(task.second);
  if (lost.attempt() >= kMaxTaskAttempts && worker_tasks <= 1) {
    return Complete(task, FailedResult(absl::AbortedError(absl::StrCat(
                              lost.attempt(), " workers were lost with this task; check whether it crashes them (",
                              "the last was ", worker, ")"))));
  }
  if (lost.attempt() >= kLossesOfASuspect && worker_tasks > 0) {
    uint32_t& isolation = submission->second.isolation.try_emplace(task.second, worker_tasks).first->second;
    isolation = std::max(std::min(isolation, worker_tasks) / kIsolationFactor, 1U);
  }
  lost.set_attempt(lost.attempt() + 1);
  Enqueue(task);
}

void TaskQueues::Complete(TaskRef task, api::TaskResult result) {
  const auto found = submissions_.find(task.first);
  if (found == submissions_.end()) return;
  Submission& submission = found->second;
  const size_t bytes = result.data().size() + result.error().size() + result.public_error().size();
  if (submission.result_bytes + bytes > kMaxSubmitResultBytes) {
    result = FailedResult(absl::OutOfRangeError(absl::StrCat("the task ran, but the results of this request exceed ",
                                                             kMaxSubmitResultBytes, " bytes; submit fewer at once")));
  } else {
    submission.result_bytes += bytes;
    bytes_ += bytes;
  }
  result.clear_token();
  *submission.response.mutable_results(task.second) = std::move(result);
  if (--submission.unfinished > 0) return;
  finished_.emplace(task.first, std::move(submission.response));
  Remove(task.first);
}

std::map<std::string, size_t> TaskQueues::Lengths() const {
  std::map<std::string, size_t> lengths;
  for (const auto& [name, pool] : pools_) {
    if (pool.tasks > 0) lengths.emplace(name, pool.queued.size());
  }
  return lengths;
}

}  // namespace troupe::workers
