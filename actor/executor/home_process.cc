#include "actor/executor/home_process.h"

#include "absl/strings/str_cat.h"
#include "actor/platform/platform.h"

namespace troupe::internal {

constinit std::atomic<uint32_t> fork_depth = 0;

namespace {

// This runs before the constructors of static objects, one of which may fork.
[[gnu::constructor(101)]] void CountForks() {
  platform::CallInForkedChild([] { fork_depth.fetch_add(1, std::memory_order_relaxed); });
}

constinit thread_local bool exits = false;

}  // namespace

void WatchForExit() {
  // exit() destroys the caller's thread-local objects before any static one.
  struct Watcher {
    ~Watcher() { exits = true; }
  };
  static thread_local const Watcher watcher;
}

bool ExitsOnExecutorThread() { return exits; }

void JoinUnlessExiting(std::thread& thread) {
  if (!thread.joinable()) return;
  exits&& thread.get_id() == std::this_thread::get_id() ? thread.detach() : thread.join();
}

absl::Status ForkedError(const char* what) {
  return absl::FailedPreconditionError(absl::StrCat(
      what, " started its threads before this process was forked, and a fork copies no threads; fork first"));
}

}  // namespace troupe::internal
