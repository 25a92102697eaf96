#include "actor/executor/outside_batch.h"

#include <utility>

namespace troupe {
namespace {

// They outlive each batch, since they limit how often a failing hook is logged.
EndOfTurnHooks& HooksOfThread() {
  static thread_local EndOfTurnHooks hooks;
  return hooks;
}

}  // namespace

thread_local constinit OutsideBatch* OutsideBatch::current_ = nullptr;

OutsideBatch::OutsideBatch() {
  if (current_ == nullptr) current_ = this;
}

OutsideBatch::~OutsideBatch() {
  if (current_ != this) return;
  ending_ = true;
  // The hooks come first, because a worker that is woken may take this core.
  HooksOfThread().Run();
  Release();
  current_ = nullptr;
}

void OutsideBatch::Hold(const std::shared_ptr<BasicReadyWork<ThreadPlatform>>& work, Runnable& runnable) {
  if (work != work_) {
    Release();
    work_ = work;
  }
  held_.push_back(&runnable);
}

void OutsideBatch::CountMessage() {
  if (++messages_ >= kMaxMessages) Release();
}

void OutsideBatch::Release() {
  messages_ = 0;
  if (held_.empty()) return;
  work_->ScheduleAll(held_);
  held_.clear();
}

bool OutsideBatch::AddHook(std::shared_ptr<EndOfTurnHook> hook) {
  if (ending_) return false;
  HooksOfThread().Add(std::move(hook));
  return true;
}

}  // namespace troupe
