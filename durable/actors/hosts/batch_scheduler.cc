#include "durable/actors/hosts/batch_scheduler.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "cluster/app/call_error.h"

namespace troupe::durable {
namespace {

constexpr Duration kBatchTickInterval = absl::Milliseconds(100);
constexpr Duration kImpatientWait = absl::Milliseconds(200);
// For each host process, with an allowance for what each batch needs besides its bytes.
constexpr size_t kMaxWaitingBatchBytes = 32 << 20;
constexpr size_t kWaitingBatchOverhead = 1024;

}  // namespace

HostedBatch::~HostedBatch() {
  if (progress_ == nullptr || scheduler_ == nullptr) return;
  if (!progress_->ended()) progress_->Abandon("has stopped");
  scheduler_->OnEnded(*this);
}

bool HostedBatch::Begin(std::shared_ptr<const TurnRules> rules, Instant now) {
  batch_.set_time_ms(batch_.time_ms() + (now.nanos() - progress_->created().nanos()) / 1'000'000);
  return progress_->Begin(std::move(rules), now);
}

void BatchScheduler::Start(Host host, pb::TurnBatch batch, Reply<pb::TurnResults> reply) {
  const Instant now = executor_.Now();
  // The turn that waits for a nested ask may hold the very place that the ask would wait for.
  const bool nested = std::ranges::any_of(batch.turns(), [](const auto& turn) { return !turn.callers().empty(); });
  HostedBatch hosted;
  hosted.batch_ = std::move(batch);
  hosted.ruled_out_ = host.worker;
  hosted.process_ = host.process;
  hosted.isolation_ = nested ? Isolation::kNone : IsolationAfter(hosted.batch_.crashes());
  if (hosted.batch_.turns().empty()) hosted.isolation_ = std::min(hosted.isolation_, Isolation::kFromSuspects);
  pb::BatchHandle handle;
  handle.set_node(node_);

  ReleasableMutexLock lock(mutex_);
  Process& process = processes_[host.process];
  const bool at_once = nested || (hosted.isolation_ == Isolation::kNone && process.queue.open());
  if (!at_once && process.waiting_bytes >= kMaxWaitingBatchBytes) {
    lock.Unlock();
    return reply(
        Undelivered(CallError::OVERLOADED, "the host of " + hosted.batch_.actor() + " is behind: retry later"));
  }
  handle.set_id(++last_id_);
  hosted.progress_ = std::make_shared<BatchProgress>(hosted.batch_, std::move(handle), std::move(reply), now);
  batches_.emplace_hint(batches_.end(), last_id_, hosted.progress_);
  const bool was_ticking = std::exchange(ticking_, true);
  if (at_once) {
    process.queue.OnBegun();
    lock.Unlock();
    hosted.scheduler_ = this;
    host.deliver(std::move(hosted));
  } else {
    const size_t bytes = hosted.batch_.ByteSizeLong() + kWaitingBatchOverhead;
    const Isolation isolation = hosted.isolation_;
    process.waiting_bytes += bytes;
    const std::string& actor = hosted.progress_->actor();
    process.queue.Push({std::move(hosted), std::move(host.deliver), bytes}, isolation, actor);
    lock.Unlock();
    Dispatch(host.process);
  }
  if (!was_ticking) ScheduleTick();
}

void BatchScheduler::Resume(const pb::TurnBatch& request, Reply<pb::TurnResults> reply) {
  ReleasableMutexLock lock(mutex_);
  const auto found = batches_.find(request.resume().id());
  const std::shared_ptr<BatchProgress> progress = found == batches_.end() ? nullptr : found->second;
  lock.Unlock();
  // After a restart, the number may be that of another batch.
  if (progress == nullptr || progress->owner() != request.owner() || progress->actor() != request.actor()) {
    return reply(CallFailure(CallError::CONNECTION_LOST, CallError::MAYBE_DELIVERED,
                             "the host of " + request.actor() + " has given up its turns"));
  }
  progress->Resume(std::move(reply), request.withdraw(), executor_.Now());
}

void BatchScheduler::SetCapacity(HostProcess worker, std::optional<size_t> capacity) {
  {
    MutexLock lock(mutex_);
    processes_[worker].queue.set_capacity(capacity);
  }
  Dispatch(worker);
}

void BatchScheduler::RefuseWaiting(HostProcess worker, const absl::Status& error) {
  std::vector<std::shared_ptr<BatchProgress>> refused;
  {
    MutexLock lock(mutex_);
    Process& process = processes_[worker];
    process.queue.EraseIf([&](Waiting& waiting) {
      if (!waiting.batch.batch().durable()) return false;
      process.waiting_bytes -= waiting.bytes;
      refused.push_back(waiting.batch.progress());
      return true;
    });
  }
  for (const auto& progress : refused) progress->Refuse(error, worker);
}

void BatchScheduler::AbandonAllOf(uint64_t owner) {
  std::vector<std::shared_ptr<BatchProgress>> abandoned;
  {
    MutexLock lock(mutex_);
    for (const auto& [id, progress] : batches_) {
      if (progress->owner() == owner) abandoned.push_back(progress);
    }
  }
  for (const auto& progress : abandoned) progress->Abandon("has lost its owner");
}

void BatchScheduler::OnEnded(const HostedBatch& batch) {
  const bool closed = batch.progress_->closed();
  {
    MutexLock lock(mutex_);
    if (closed) batches_.erase(batch.progress_->handle().id());
    HostQueue<Waiting>& queue = processes_[batch.process_].queue;
    queue.OnEnded(batch.isolation_);
    if (queue.waiting() == 0) return;
  }
  Dispatch(batch.process_);
}

// A host that has stopped ends each batch within `deliver`, so only the outermost call loops.
void BatchScheduler::Dispatch(HostProcess id) {
  MutexLock lock(mutex_);
  Process& process = processes_[id];
  if (std::exchange(process.dispatching, true)) return;
  while (auto next = process.queue.Pop(executor_.Now())) {
    Waiting& waiting = next->first;
    process.waiting_bytes -= waiting.bytes;
    waiting.batch.scheduler_ = this;
    if (next->second != Isolation::kNone && waiting.batch.batch_.turns().empty()) {
      process.queue.Reserve(waiting.batch.batch_.actor(), executor_.Now());
    }
    const MutexUnlock unlock(mutex_);
    waiting.deliver(std::move(waiting.batch));
    next.reset();
  }
  process.dispatching = false;
}

void BatchScheduler::Tick() {
  std::vector<std::shared_ptr<BatchProgress>> running;
  std::vector<HostProcess> backlogged;
  std::vector<HostedBatch> impatient;
  bool again = false;
  const Instant now = executor_.Now();
  {
    MutexLock lock(mutex_);
    std::erase_if(batches_, [](const auto& batch) { return batch.second->closed(); });
    std::erase_if(processes_,
                  [now](const auto& each) { return each.second.queue.unused(now) && !each.second.dispatching; });
    running.reserve(batches_.size());
    for (const auto& [id, progress] : batches_) running.push_back(progress);
    for (auto& [id, process] : processes_) {
      process.queue.EraseIf([&, &bytes = process.waiting_bytes](Waiting& waiting) {
        const BatchProgress& progress = *waiting.batch.progress();
        const bool leaves = waiting.batch.batch().impatient() && now - progress.created() >= kImpatientWait;
        if (!leaves && !progress.ended()) return false;
        bytes -= waiting.bytes;
        if (leaves) impatient.push_back(std::move(waiting.batch));
        return true;
      });
      if (process.queue.waiting() > 0) backlogged.push_back(id);
    }
    again = ticking_ = !batches_.empty();
  }
  for (HostedBatch& batch : impatient) batch.Refuse(Undelivered(CallError::OVERLOADED, "the worker is busy"));
  // About a thousand a second in all.
  const Duration heartbeat = std::max(absl::Milliseconds(running.size()), 2 * kBatchTickInterval);
  for (const auto& progress : running) progress->Tick(now, heartbeat);
  for (const HostProcess id : backlogged) Dispatch(id);
  if (again) ScheduleTick();
}

void BatchScheduler::ScheduleTick() {
  (void)executor_.RunAt(executor_.Now() + kBatchTickInterval, [this] { Tick(); });
}

}  // namespace troupe::durable
