#include "actor/executor/workers.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "actor/base/block_allocator.h"
#include "actor/executor/affinity.h"
#include "actor/executor/home_process.h"
#include "actor/executor/outside_batch.h"
#include "actor/executor/turn.h"
#include "actor/platform/platform.h"

namespace troupe {

thread_local constinit Workers::Worker* Workers::current_ = nullptr;

Workers::Workers(const Executor& executor, int workers, int messages_per_turn, std::string_view name,
                 const Affinity& affinity)
    : messages_per_turn_(std::max(1, messages_per_turn)),
      busy_wait_(affinity.busy_wait),
      work_owner_(std::make_shared<Work>(static_cast<size_t>(workers))),
      work_(*work_owner_) {
  std::vector<WorkerPlacement> placements = affinity.workers;
  placements.resize(workers);
  std::vector<int> numa_nodes;
  for (size_t i = 0; i < placements.size(); ++i) {
    workers_.push_back(std::make_unique<Worker>(work_, work_.worker(i)));
    numa_nodes.push_back(placements[i].numa_node.value_or(0));
  }
  work_.SetNumaNodes(numa_nodes);
  marks_.resize(workers_.size());
  const UnpinnedScope unpinned;
  for (size_t i = 0; i < workers_.size(); ++i) {
    workers_[i]->thread = std::thread([this, i, &executor, name = std::string(name.substr(0, 15)),
                                       placement = placements[i], other_cpus = affinity.other_cpus] {
      internal::WatchForExit();
      internal::RestrictThisThread(other_cpus);
      internal::PinThisThread(placement.cpus);
      if (placement.numa_node.has_value()) internal::UseBlocksOfNumaNode(*placement.numa_node);
      Work::Worker& work = workers_[i]->work;
      internal::this_worker = {&work.lock(), &executor, &work.crossings()};
      platform::SetThreadName(name);
      // An end-of-turn hook must not wait either, and it runs outside of turns.
      internal::ForbidWaiting();
      ShowTurnMark(i, &internal::turn_mark);
      Run(*workers_[i]);
      ShowTurnMark(i, nullptr);
    });
  }
}

Workers::~Workers() { Stop(); }

void Workers::ScheduleFromOutside(Runnable& runnable) {
  if (OutsideBatch::IsOpen()) return OutsideBatch::Hold(work_owner_, runnable);
  work_.Schedule(runnable, nullptr);
}

void Workers::AtEndOfTurn(std::shared_ptr<EndOfTurnHook> hook) {
  CHECK(current_ != nullptr && &current_->shared == &work_) << "not in a turn of these workers";
  current_->hooks.Add(std::move(hook));
}

void Workers::Run(Worker& self) {
  current_ = &self;
  internal::turn_hooks = &self.hooks;
  Work& work = work_;
  Runnable* runnable = nullptr;
  while (!work.stopped()) {
    if (runnable == nullptr) [[unlikely]] {
      runnable = AfterAllWork(self);
      if (runnable == nullptr) continue;
    }
    runnable->RunTurn(messages_per_turn_);
    if (self.hooks.pending()) [[unlikely]] {
      self.hooks.AfterTurn();
    }
    runnable = work.Next(self.work);
  }
  self.hooks.Run();
}

void Workers::OnActive(std::function<void()> begin) {
  begin_active_ = std::move(begin);
  active_.store(false);
}

void Workers::BeginActive() {
  if (!active_.exchange(true)) begin_active_();
}

bool Workers::EndActive() {
  active_.store(false);
  // A worker that wakes after this check sees the store. One that was awake already may have missed it, so this
  // activity goes on unless a worker has begun the next one.
  return asleep() || active_.exchange(true);
}

void Workers::VisitTurnMarks(absl::FunctionRef<void(const std::vector<const internal::TurnMark*>&)> visit) {
  MutexLock lock(marks_mutex_);
  visit(marks_);
}

void Workers::ShowTurnMark(size_t worker, const internal::TurnMark* mark) {
  MutexLock lock(marks_mutex_);
  marks_[worker] = mark;
}

Runnable* Workers::AfterAllWork(Worker& self) {
  if (self.hooks.pending()) {
    self.hooks.Run();
    // The hooks may have told actors something.
    return work_.Next(self.work);
  }
  Runnable* const runnable = busy_wait_ ? work_.Poll(self.work) : work_.Await(self.work);
  if (runnable != nullptr && !active_.load()) BeginActive();
  return runnable;
}

void Workers::Stop() {
  work_.Stop();
  for (auto& worker : workers_) internal::JoinUnlessExiting(worker->thread);
}

}  // namespace troupe
