#include "actor/message/future.h"

#include <chrono>
#include <thread>

#include "actor/base/spin_pause.h"
#include "actor/platform/platform.h"

namespace troupe::internal {

constinit CallbackGuard then_guard("a callback of Future::Then");

absl::Status CheckAnswerCanCome(HomeProcess home) {
  if (home.left()) {
    return absl::UnknownError(
        "the call began before this process was forked, so only the parent gets its answer; the outcome is not known");
  }
  if (!OnCallbackThread()) return absl::OkStatus();
  return absl::UnknownError(
      "Wait was called in a client's callback, which holds up the answer; the call goes on, and its outcome is not "
      "known; use Then instead");
}

void WaitForBits(std::atomic<uint32_t>& word, uint32_t bits, uint32_t asleep) {
  constexpr std::chrono::microseconds kSpin{50};
  if ((word.load(std::memory_order_acquire) & bits) != 0) return;
  // Yields before anything else, even before a look at the clock: the thread that has the answer may need this core.
  std::this_thread::yield();
  if ((word.load(std::memory_order_acquire) & bits) != 0) return;
  const auto end = std::chrono::steady_clock::now() + kSpin;
  do {
    for (int i = 0; i < 16; ++i) {
      if ((word.load(std::memory_order_acquire) & bits) != 0) return;
      SpinPause();
    }
    std::this_thread::yield();
  } while (std::chrono::steady_clock::now() < end);
  for (uint32_t seen = word.fetch_or(asleep, std::memory_order_acq_rel) | asleep; (seen & bits) == 0;
       seen = word.load(std::memory_order_acquire)) {
    platform::WaitOnWord(word, seen, platform::kNoTimeout);
  }
}

void WakeWaiters(std::atomic<uint32_t>& word) { platform::WakeAll(word); }

}  // namespace troupe::internal
