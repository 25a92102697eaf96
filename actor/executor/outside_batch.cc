#include "actor/executor/outside_batch.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "actor/platform/platform.h"

namespace troupe {
namespace {

// What the batches of one thread have gathered.
struct BatchedWork {
  void ScheduleHeld() {
    messages = 0;
    if (held.empty()) return;
    std::exchange(work, nullptr)->ScheduleAll(held);
    held.clear();
  }

  std::shared_ptr<BasicReadyWork<ThreadPlatform>> work;  // where `held` belongs
  std::vector<Runnable*> held;
  size_t messages = 0;
  EndOfTurnHooks hooks;
  bool runs_hooks = false;
};

BatchedWork& BatchedWorkHere() { return platform::ThreadLocal<BatchedWork>(); }

}  // namespace

thread_local constinit bool OutsideBatch::open_ = false;

OutsideBatch::OutsideBatch() : outermost_(!std::exchange(open_, true)) {}

OutsideBatch::~OutsideBatch() {
  if (!outermost_) return;
  Flush();
  open_ = false;
}

void OutsideBatch::Hold(const std::shared_ptr<BasicReadyWork<ThreadPlatform>>& work, Runnable& runnable) {
  BatchedWork& here = BatchedWorkHere();
  if (work != here.work) {
    here.ScheduleHeld();
    here.work = work;
  }
  here.held.push_back(&runnable);
}

void OutsideBatch::CountMessage(size_t mailbox_capacity) {
  BatchedWork& here = BatchedWorkHere();
  if (++here.messages >= std::min(kMaxMessages, mailbox_capacity / 4)) here.ScheduleHeld();
}

bool OutsideBatch::AddHook(std::shared_ptr<EndOfTurnHook> hook) {
  BatchedWork& here = BatchedWorkHere();
  if (here.runs_hooks) return false;
  here.hooks.Add(std::move(hook));
  return true;
}

void OutsideBatch::Flush() {
  BatchedWork& here = BatchedWorkHere();
  // The hooks come first, because a worker that is woken may take this core.
  if (here.hooks.pending() && !std::exchange(here.runs_hooks, true)) {
    here.hooks.Run();
    here.runs_hooks = false;
  }
  here.ScheduleHeld();
}

}  // namespace troupe
