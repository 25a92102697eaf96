#include "kvstore/etcd/watch_strand.h"

namespace troupe::etcd {

class EtcdWatchRunner : public Actor<EtcdWatchRunner> {
 public:
  struct RunPosted {};

  explicit EtcdWatchRunner(std::shared_ptr<WatchStrand> strand) : strand_(std::move(strand)) {}
  // Not the Stopping hook, which does not run when the actor system is destroyed.
  ~EtcdWatchRunner() override {
    strand_->SetWake(nullptr);
    strand_->Take();
  }

  void Started(Context& context) {
    strand_->SetWake([self = context.self()] { self.Tell(RunPosted{}); });
    context.self().Tell(RunPosted{});
  }

  void Handle(RunPosted, Context&) {
    for (WatchStrand::Work& work : strand_->Take()) std::exchange(work, nullptr)();
  }

 private:
  const std::shared_ptr<WatchStrand> strand_;
};

void WatchStrand::Start(ActorSystem& system) {
  ReleasableMutexLock lock(mutex_);
  if (std::exchange(started_, true)) return;
  lock.Unlock();
  system.Spawn<EtcdWatchRunner>(SpawnOptions{}, shared_from_this());
}

void WatchStrand::Post(Work work) {
  MutexLock lock(mutex_);
  if (wake_ == nullptr) return;
  queue_.push_back(std::move(work));
  if (queue_.size() == 1) wake_();
}

void WatchStrand::SetWake(std::function<void()> wake) {
  MutexLock lock(mutex_);
  wake_.swap(wake);
}

std::vector<WatchStrand::Work> WatchStrand::Take() {
  MutexLock lock(mutex_);
  return std::exchange(queue_, {});
}

}  // namespace troupe::etcd
