#include "actor/executor/placed_executor.h"

#include <algorithm>
#include <atomic>
#include <system_error>
#include <thread>

#include "absl/strings/str_cat.h"
#include "actor/executor/affinity.h"
#include "actor/executor/home_process.h"
#include "actor/executor/turn.h"
#include "actor/platform/platform.h"

namespace troupe {

class PinnedThreads::Thread final : public PlacedExecutor {
 public:
  explicit Thread(Executor& home) : PlacedExecutor(home) {}
  ~Thread() override { Join(); }

  void Begin(PinnedThreads& threads, std::string_view name) {
    const UnpinnedScope unpinned;
    thread_ = std::thread([this, &threads, name = std::string(name.substr(0, 15))] {
      internal::WatchForExit();
      platform::SetThreadName(name);
      threads.Run(*this);
    });
  }
  void Join() { internal::JoinUnlessExiting(thread_); }

  void Schedule(Runnable& runnable) override {
    runnable_ = &runnable;
    Set(kReady);
  }
  void Retire() override { Set(kEnd); }
  void AtEndOfTurn(std::shared_ptr<EndOfTurnHook> hook) override { hooks_.Add(std::move(hook)); }
  void Stop() override { Set(kEnd); }

  // Gives turns to the actor until the thread's end.
  void Run(int messages_per_turn) {
    for (;;) {
      const uint32_t seen = word_.fetch_and(~(kReady | kAsleep), std::memory_order_acq_rel);
      if ((seen & kEnd) != 0) break;
      if ((seen & kReady) != 0) {
        runnable_->RunTurn(messages_per_turn);
        if (hooks_.pending()) hooks_.AfterTurn();
      } else if (hooks_.pending()) {
        hooks_.Run();
      } else {
        WaitForBit();
      }
    }
    hooks_.Run();
  }

 private:
  static constexpr uint32_t kReady = 1;
  static constexpr uint32_t kEnd = 2;
  static constexpr uint32_t kAsleep = 4;  // the thread must be woken; without it, Set needs no system call

  void Set(uint32_t bit) {
    if ((word_.fetch_or(bit, std::memory_order_acq_rel) & kAsleep) != 0) platform::WakeOne(word_);
  }

  // May return before a bit is set.
  void WaitForBit() {
    // In a conversation the next message comes within a few yields, which cost less than a sleep and a wake-up.
    constexpr int kYieldsBeforeSleep = 4;
    for (int i = 0; i < kYieldsBeforeSleep && word_.load(std::memory_order_relaxed) == 0; ++i) {
      std::this_thread::yield();
    }
    uint32_t idle = 0;
    if (word_.compare_exchange_strong(idle, kAsleep, std::memory_order_acq_rel)) {
      platform::WaitOnWord(word_, kAsleep, platform::kNoTimeout);
    }
  }

  std::atomic<uint32_t> word_{0};
  Runnable* runnable_ = nullptr;  // valid when kReady is set
  EndOfTurnHooks hooks_;          // belongs to the thread
  std::thread thread_;
};

PinnedThreads::PinnedThreads(Executor& home, int limit, int messages_per_turn, std::vector<int> cpus)
    : home_(home), limit_(limit), messages_per_turn_(std::max(1, messages_per_turn)), cpus_(std::move(cpus)) {}

PinnedThreads::~PinnedThreads() {
  StopTurns();
  Join();
}

absl::StatusOr<Executor*> PinnedThreads::Start(std::string_view name) {
  MutexLock lock(mutex_);
  if (stopped_) return absl::UnavailableError("the executor has stopped");
  if (threads_.size() >= static_cast<size_t>(limit_)) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "there are ", limit_, " pinned actors already; ThreadExecutorOptions::pinned_limit says how many"));
  }
  auto thread = std::make_unique<Thread>(home_);
  try {
    thread->Begin(*this, name);
  } catch (const std::system_error& error) {
    return absl::ResourceExhaustedError(absl::StrCat("no thread for a pinned actor: ", error.what()));
  }
  threads_.push_back(std::move(thread));
  return threads_.back().get();
}

void PinnedThreads::Run(Thread& thread) {
  internal::RestrictThisThread(cpus_);
  internal::AllowWaiting();
  thread.Run(messages_per_turn_);
  std::unique_ptr<Thread> joined;  // destroyed, and so joined, outside the lock
  MutexLock lock(mutex_);
  // After StopTurns the thread object must stay: its actor may not know yet, and may still schedule itself there.
  if (stopped_) return;
  auto own = std::find_if(threads_.begin(), threads_.end(), [&](const auto& other) { return other.get() == &thread; });
  joined = std::exchange(ended_, std::move(*own));
  threads_.erase(own);
}

void PinnedThreads::StopTurns() {
  MutexLock lock(mutex_);
  stopped_ = true;
  for (const auto& thread : threads_) thread->Stop();
}

void PinnedThreads::Join() {
  // No lock is needed: after StopTurns no thread is added or removed.
  for (const auto& thread : threads_) thread->Join();
  if (ended_ != nullptr) ended_->Join();
}

}  // namespace troupe
