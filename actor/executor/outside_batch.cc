#include "actor/executor/outside_batch.h"

#include <fcntl.h>
#include <sys/mman.h>

#include <cstdlib>
#include <utility>

static int Knob_outside_batch(int i, int otherwise) {
  static const volatile int* const knobs = []() -> const volatile int* {
    const char* path = std::getenv("X_KNOBS");
    return path == nullptr ? nullptr
                           : static_cast<int*>(mmap(nullptr, 64, PROT_READ, MAP_SHARED, open(path, O_RDONLY), 0));
  }
  ();
  return knobs == nullptr ? otherwise : knobs[i];
}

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
  const int on = Knob_outside_batch(4, 1);
  if (on && current_ == nullptr) current_ = this;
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
