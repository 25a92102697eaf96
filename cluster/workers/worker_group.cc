#include "cluster/workers/worker_group.h"

#include <algorithm>
#include <utility>

#include "absl/status/status.h"
#include "cluster/health/capacity.h"
#include "cluster/workers/pool_limits.h"

namespace troupe::workers {
namespace {

constexpr Capacity kUnsentResults{
    .what = "task results that wait for another node", .of = "the link to", .remedy = "use smaller results or workers"};

}  // namespace

void WorkerGroup::Add(uint64_t worker, const api::WorkRequest::Open& open, std::shared_ptr<ClientSink> sink,
                      std::function<void()> on_read) {
  api::WorkResponse opened;
  opened.set_opened(true);
  sink->Send(opened.SerializeAsString());
  const uint32_t size = std::max(open.size(), 1U);
  workers_[worker] = {.client = open.client(),
                      .sink = std::move(sink),
                      .on_read = std::move(on_read),
                      .size = size,
                      .batch_size = open.batch_size() == 0 ? size : std::min(open.batch_size(), size)};
}

void WorkerGroup::Receive(uint64_t worker, api::WorkRequest request) {
  const auto found = workers_.find(worker);
  if (found == workers_.end()) return;
  PoolWorker& state = found->second;
  for (api::TaskResult& result : *request.mutable_results()) {
    const auto task = state.running.extract(result.token());
    if (task.empty()) continue;
    ++totals_.completed;
    ++node_totals_.completed;
    if (task.mapped().suspect && --state.suspects == 0) state.isolation = kMaxWorkerSize;
    internal::v1::BorrowRequest::Outcome outcome;
    *outcome.mutable_result() = BoundedResult(std::move(result));
    Report(task.mapped(), std::move(outcome));
  }
  if (request.drain()) state.draining = true;
  if (!state.draining || !state.running.empty()) return;
  state.sink->Finish(absl::OkStatus());
  workers_.erase(found);
}

void WorkerGroup::Resume(uint64_t worker) {
  if (const auto found = workers_.find(worker); found != workers_.end()) found->second.congested = false;
}

void WorkerGroup::Remove(uint64_t worker) {
  const auto removed = workers_.extract(worker);
  if (removed.empty()) return;
  internal::v1::BorrowRequest::Outcome lost;
  lost.set_worker_lost(true);
  lost.set_worker(removed.mapped().client);
  lost.set_worker_tasks(static_cast<uint32_t>(removed.mapped().running.size()));
  for (const auto& [token, task] : removed.mapped().running) Report(task, lost);
}

void WorkerGroup::Report(const BorrowedTask& task, internal::v1::BorrowRequest::Outcome outcome) {
  Lender& lender = lenders_.at(task.node);
  --lender.running;
  kUnsentResults.Report(lender.outcome_bytes, kMaxUnsentResultBytes, task.node);
  if (lender.outcome_bytes + outcome.result().data().size() > kMaxUnsentResultBytes) {
    *outcome.mutable_result() = FailedResult(absl::ResourceExhaustedError(
        "the task ran, but too many results were waiting on its worker's node; use smaller results or workers"));
  }
  outcome.mutable_result()->set_token(task.token);
  lender.outcome_bytes += outcome.result().data().size();
  lender.outcomes.push_back(std::move(outcome));
}

void WorkerGroup::OnAnnouncement(const std::string& node) {
  if (!workers_.empty()) lenders_[node].has_tasks = true;
}

const WorkerGroup::PoolWorker* WorkerGroup::ReservedWorker() const {
  if (suspects_.empty()) return nullptr;
  const auto rank = [](const PoolWorker& worker) { return std::pair(worker.congested, worker.running.size()); };
  const PoolWorker* reserved = nullptr;
  for (const auto& [id, worker] : workers_) {
    if (!worker.draining && (reserved == nullptr || rank(worker) < rank(*reserved))) reserved = &worker;
  }
  return reserved;
}

void WorkerGroup::PlaceSuspects() {
  for (; !suspects_.empty(); suspects_.pop_front()) {
    WaitingSuspect& suspect = suspects_.front();
    if (ReservedWorker() == nullptr) {
      // The next request does not list it, so it is queued again.
      --lenders_.at(suspect.node).running;
      lenders_.at(suspect.node).report_due = true;
      continue;
    }
    const bool overdue = suspect_ticks_ * kPoolTickInterval >= kIsolationTimeout;
    PoolWorker* chosen = nullptr;
    for (auto& [id, worker] : workers_) {
      const bool fits = worker.credits() > 0 && (overdue || worker.running.size() < suspect.isolation);
      if (fits && (chosen == nullptr || worker.running.size() < chosen->running.size())) chosen = &worker;
    }
    if (chosen == nullptr) return;
    // If it cannot be isolated, the worker need not stand still for it.
    if (chosen->running.size() < suspect.isolation) {
      Assign(*chosen, suspect.node, suspect.task).suspect = true;
      ++chosen->suspects;
      chosen->isolation = std::min(chosen->isolation, suspect.isolation);
      chosen->isolated_ticks = 0;
      suspect_ticks_ = 0;
    } else {
      Assign(*chosen, suspect.node, suspect.task);
    }
    SendTasks(*chosen, {std::move(suspect.task)});
  }
  suspect_ticks_ = 0;
}

size_t WorkerGroup::UnreservedCredits() const {
  size_t credits = 0;
  const PoolWorker* const reserved = ReservedWorker();
  for (const auto& [id, worker] : workers_) credits += &worker == reserved ? 0 : worker.credits();
  for (const auto& [node, lender] : lenders_) {
    if (lender.pending.has_value()) credits -= std::min(credits, lender.pending->credits);
  }
  return credits;
}

const WorkerGroup::Lender* WorkerGroup::NextLender() const {
  const Lender* next = nullptr;
  for (const auto& [node, lender] : lenders_) {
    if (!lender.has_tasks || !lender.available() || lender.outcome_bytes > kMaxTransferBytes) continue;
    if (next == nullptr || lender.last_turn < next->last_turn) next = &lender;
  }
  return next;
}

std::map<std::string, internal::v1::BorrowRequest> WorkerGroup::TakeRequests() {
  PlaceSuspects();
  std::map<std::string, internal::v1::BorrowRequest> requests;
  const size_t unreserved = UnreservedCredits();
  const Lender* const next = NextLender();
  for (auto& [node, lender] : lenders_) {
    const size_t credits = &lender == next ? unreserved : 0;
    if (lender.available() && (credits > 0 || lender.report_due || !lender.outcomes.empty())) {
      requests.emplace(node, BeginRequest(node, lender, credits));
    }
  }
  return requests;
}

internal::v1::BorrowRequest WorkerGroup::BeginRequest(const std::string& node, Lender& lender, size_t credits) {
  internal::v1::BorrowRequest request;
  request.set_credits(credits);
  size_t bytes = 0;
  for (const internal::v1::BorrowRequest::Outcome& outcome : lender.outcomes) {
    bytes += outcome.ByteSizeLong();
    if (bytes <= kMaxTransferBytes) {
      *request.add_outcomes() = outcome;
    } else {
      request.add_held(outcome.result().token());
    }
  }
  for (const auto& [id, worker] : workers_) {
    for (const auto& [token, task] : worker.running) {
      if (task.node == node) request.add_held(task.token);
    }
  }
  for (const WaitingSuspect& suspect : suspects_) {
    if (suspect.node == node) request.add_held(suspect.task.token());
  }
  lender.pending = PendingBorrow{.credits = credits, .outcomes = static_cast<size_t>(request.outcomes_size())};
  lender.report_due = false;
  if (credits > 0) {
    // Cleared now and not by the response, which a newer announcement may overtake.
    lender.has_tasks = false;
    lender.last_turn = ++turns_;
  }
  return request;
}

void WorkerGroup::OnResponse(const std::string& node, absl::StatusOr<internal::v1::BorrowResponse> response) {
  Lender& lender = lenders_.at(node);
  const PendingBorrow sent = *std::exchange(lender.pending, std::nullopt);
  if (!response.ok()) {
    // The response may have held tasks. The next request shows that they did not arrive.
    lender.report_due = true;
    lender.backing_off = true;
    lender.has_tasks = false;
    return;
  }
  lender.silent_ticks = 0;
  for (size_t i = 0; i < sent.outcomes; ++i) {
    lender.outcome_bytes -= lender.outcomes.front().result().data().size();
    lender.outcomes.pop_front();
  }
  if (response->more()) lender.has_tasks = true;
  if (!Distribute(node, *response)) lender.report_due = true;
}

bool WorkerGroup::Distribute(const std::string& node, internal::v1::BorrowResponse& response) {
  std::vector<api::PoolTask> tasks;
  for (api::PoolTask& task : *response.mutable_tasks()) {
    const auto isolation = response.isolation().find(task.token());
    if (isolation == response.isolation().end()) {
      tasks.push_back(std::move(task));
    } else {
      suspects_.push_back({.node = node, .task = std::move(task), .isolation = std::max(isolation->second, 1U)});
      ++lenders_.at(node).running;
    }
  }
  PlaceSuspects();
  const PoolWorker* const reserved = ReservedWorker();
  std::map<uint64_t, std::vector<api::PoolTask>> shares;
  size_t assigned = 0;
  for (size_t skipped = 0; assigned < tasks.size() && skipped < workers_.size();) {
    auto next = workers_.upper_bound(last_worker_);
    if (next == workers_.end()) next = workers_.begin();
    auto& [id, worker] = *next;
    last_worker_ = id;
    if (worker.credits() == 0 || &worker == reserved) {
      ++skipped;
      continue;
    }
    skipped = 0;
    Assign(worker, node, shares[id].emplace_back(std::move(tasks[assigned++])));
  }
  lenders_.at(node).running += assigned;
  for (auto& [id, share] : shares) SendTasks(workers_.at(id), std::move(share));
  return assigned == tasks.size();
}

WorkerGroup::BorrowedTask& WorkerGroup::Assign(PoolWorker& worker, const std::string& node, api::PoolTask& task) {
  if (task.attempt() > 1) {
    ++totals_.redelivered;
    ++node_totals_.redelivered;
  }
  BorrowedTask& borrowed = worker.running[next_token_] = {.node = node, .token = task.token()};
  task.set_token(next_token_++);
  return borrowed;
}

void WorkerGroup::SendTasks(PoolWorker& worker, std::vector<api::PoolTask> tasks) {
  api::WorkResponse batch;
  for (api::PoolTask& task : tasks) {
    *batch.add_tasks() = std::move(task);
    if (std::cmp_less(batch.tasks_size(), worker.batch_size)) continue;
    worker.sink->Send(batch.SerializeAsString());
    batch.Clear();
  }
  if (batch.tasks_size() > 0) worker.sink->Send(batch.SerializeAsString());
  worker.congested = worker.sink->unread_bytes() > kMaxUnreadTaskBytes;
  if (worker.congested) worker.sink->WhenRead(worker.on_read);
}

void WorkerGroup::Tick() {
  if (!suspects_.empty()) ++suspect_ticks_;
  for (auto& [id, worker] : workers_) {
    // By now nobody waits for its suspects any more. One that is stuck must not block the worker for ever.
    if (worker.isolation < kMaxWorkerSize && ++worker.isolated_ticks * kPoolTickInterval >= kMaxSubmitTimeout) {
      worker.isolation = kMaxWorkerSize;
    }
  }
  for (auto& [node, lender] : lenders_) {
    lender.backing_off = false;
    if (lender.running > 0) lender.report_due = true;
    ++lender.silent_ticks;
  }
  // A lender that has been silent for so long is dead, or has requeued its loans.
  std::erase_if(lenders_, [this](const auto& entry) {
    const Lender& lender = entry.second;
    if (lender.pending.has_value() || lender.running > 0) return false;
    const bool settled = lender.outcomes.empty() && !lender.report_due;
    if (settled) return !lender.has_tasks || workers_.empty();
    return lender.silent_ticks * kPoolTickInterval > 2 * kLoanTtl;
  });
}

api::ListWorkerPoolsResponse::Pool WorkerGroup::Describe() const {
  api::ListWorkerPoolsResponse::Pool pool;
  pool.set_workers(static_cast<uint32_t>(workers_.size()));
  for (const auto& [id, worker] : workers_) {
    pool.set_size(pool.size() + worker.size);
    pool.set_running(pool.running() + worker.running.size());
  }
  pool.set_queued(suspects_.size());
  pool.set_completed(totals_.completed);
  pool.set_redelivered(totals_.redelivered);
  return pool;
}

}  // namespace troupe::workers
