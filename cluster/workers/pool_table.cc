#include "cluster/workers/pool_table.h"

#include "absl/status/status.h"
#include "cluster/app/call_error.h"

namespace troupe::workers {

void PoolTable::SetDriver(std::function<bool()> wake) {
  MutexLock lock(mutex_);
  wake_ = std::move(wake);
}

void PoolTable::Close() {
  std::map<uint64_t, Reply<api::SubmitResponse>> replies;
  {
    MutexLock lock(mutex_);
    wake_ = nullptr;
    replies.swap(replies_);
  }
  for (auto& [submission, reply] : replies) {
    reply(CallFailure(CallError::HOST_UNAVAILABLE, CallError::MAYBE_DELIVERED,
                      "this node is stopping; submit the tasks to another"));
  }
}

void PoolTable::Wake() {
  if (!woken_ && wake_) woken_ = wake_();
}

uint64_t PoolTable::Submit(api::SubmitRequest request, Reply<api::SubmitResponse> reply) {
  absl::StatusOr<uint64_t> submission;
  {
    MutexLock lock(mutex_);
    submission = queues_.Add(std::move(request));
    if (submission.ok()) {
      replies_.emplace(*submission, std::move(reply));
      Wake();
      return *submission;
    }
  }
  reply(submission.status());
  return 0;
}

void PoolTable::Cancel(uint64_t submission) {
  Reply<api::SubmitResponse> reply;
  {
    MutexLock lock(mutex_);
    queues_.Remove(submission);
    if (auto entry = replies_.extract(submission)) reply = std::move(entry.mapped());
  }
  reply(absl::CancelledError("the submit was cancelled"));
}

uint64_t PoolTable::AddWorker(const api::WorkRequest::Open& open, std::shared_ptr<ClientSink> sink) {
  MutexLock lock(mutex_);
  const uint64_t worker = next_worker_++;
  const auto on_read = [weak = weak_from_this(), pool = open.pool(), worker] {
    if (const auto table = weak.lock())
      table->UpdateGroup(pool, [worker](WorkerGroup& group) { group.Resume(worker); });
  };
  groups_.try_emplace(open.pool(), totals_).first->second.Add(worker, open, std::move(sink), on_read);
  changed_groups_.insert(open.pool());
  Wake();
  return worker;
}

void PoolTable::UpdateGroup(const std::string& pool, absl::FunctionRef<void(WorkerGroup&)> update) {
  MutexLock lock(mutex_);
  const auto group = groups_.find(pool);
  if (group == groups_.end()) return;
  update(group->second);
  changed_groups_.insert(pool);
  Wake();
}

internal::v1::BorrowResponse PoolTable::Lend(internal::v1::BorrowRequest request, Instant now) {
  MutexLock lock(mutex_);
  Wake();
  return queues_.Lend(std::move(request), now);
}

void PoolTable::Tick(Instant now) {
  MutexLock lock(mutex_);
  queues_.Tick(now);
  for (auto& [pool, group] : groups_) {
    group.Tick();
    changed_groups_.insert(pool);
  }
}

PoolEffects PoolTable::TakeEffects() {
  PoolEffects effects;
  MutexLock lock(mutex_);
  woken_ = false;
  effects.announcements = queues_.TakeAnnouncements();
  for (auto& [submission, response] : queues_.TakeFinished()) {
    if (auto entry = replies_.extract(submission)) {
      effects.replies.emplace_back(std::move(entry.mapped()), std::move(response));
    }
  }
  for (const std::string& pool : std::exchange(changed_groups_, {})) {
    WorkerGroup& group = groups_.at(pool);
    for (auto& [node, request] : group.TakeRequests()) {
      request.set_pool(pool);
      request.set_borrower(run_);
      effects.requests.emplace_back(node, std::move(request));
    }
    if (group.idle()) groups_.erase(pool);
  }
  return effects;
}

api::ListWorkerPoolsResponse PoolTable::List() const {
  api::ListWorkerPoolsResponse response;
  MutexLock lock(mutex_);
  for (const auto& [name, group] : groups_) {
    api::ListWorkerPoolsResponse::Pool pool = group.Describe();
    pool.set_pool(name);
    if (pool.workers() > 0) *response.add_pools() = std::move(pool);
  }
  for (const auto& [name, length] : queues_.Lengths()) {
    api::ListWorkerPoolsResponse::Pool& pool = *response.add_pools();
    pool.set_pool(name);
    pool.set_queued(length);
  }
  return response;
}

TaskTotals PoolTable::totals() const {
  MutexLock lock(mutex_);
  return totals_;
}

uint64_t PoolTable::rejected() const {
  MutexLock lock(mutex_);
  return queues_.rejected();
}

}  // namespace troupe::workers
