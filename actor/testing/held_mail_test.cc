// Actors that move between workers while others send to them, under schedules that are drawn from seeds. The mailboxes,
// the ready queues and their locks are those of production; the rules by which they are used are those of LocalCell.
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "actor/base/random.h"
#include "actor/executor/ready_queue.h"
#include "actor/mailbox/mailbox.h"
#include "actor/testing/model_platform.h"
#include "actor/testing/schedule_explorer.h"
#include "actor/testing/testkit.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using testing::ModelAtomic;
using testing::ModelMutex;
using testing::ModelPlatform;
using testing::ScheduleExplorer;

#if defined(__SANITIZE_THREAD__)
constexpr uint64_t kSeeds = 1'000;  // ThreadSanitizer makes this test much slower, and it has only one thread
#else
constexpr uint64_t kSeeds = 10'000;
#endif
constexpr size_t kOutside = 0;  // the number of the sender that is no actor

// A message that makes its receiver send further ones, until it has no hops left.
struct Parcel final : MailboxItem {
  Parcel(size_t its_sender, int its_number, int its_hops) : sender(its_sender), number(its_number), hops(its_hops) {}
  const size_t sender;
  const int number;  // counts what this sender has sent to this receiver
  const int hops;
};

class Courier {
 public:
  explicit Courier(size_t its_number) : number(its_number) {}
  const void* holder() const { return holder_.load(std::memory_order_relaxed); }
  void SetHolder(const void* holder) { holder_.store(holder, std::memory_order_relaxed); }

  const size_t number;
  BasicMailbox<ModelAtomic, ModelMutex> mailbox{8, Overflow::kReject};
  bool in_turn = false;
  std::vector<int> sent = std::vector<int>(8), read = std::vector<int>(8);  // by receiver and by sender

 private:
  ModelAtomic<const void*> holder_{nullptr};
};
using Queue = BasicReadyQueue<ModelPlatform, Courier, 8>;

class Post {
 public:
  Post(size_t workers, size_t couriers, uint64_t seed) : random_(seed) {
    for (size_t i = 0; i < workers; ++i) queues_.push_back(std::make_unique<Queue>());
    for (size_t i = 0; i <= couriers; ++i) {
      couriers_.push_back(std::make_unique<Courier>(i));
      couriers_.back()->mailbox.EndTurn(/*user_queue=*/true);
    }
  }

  ScheduleExplorer::Threads Threads() {
    ScheduleExplorer::Threads threads;
    for (const auto& queue : queues_) {
      threads.push_back([this, &queue] { Work(*queue); });
    }
    threads.push_back([this] {
      for (int i = 0; i < 6; ++i) Send(*couriers_[kOutside], nullptr, /*hops=*/5);
      outside_done_ = true;
    });
    return threads;
  }
  // Returns what went wrong, or an empty string. To be called when all threads have ended.
  std::string Fault() const {
    for (const auto& courier : couriers_) {
      if (fault_.empty() && courier->mailbox.depth() != 0) return "the depth does not come back to 0";
    }
    return fault_;
  }
  int handled() const { return handled_; }

 private:
  void Work(Queue& own) {
    while (!outside_done_ || on_their_way_ > 0) {
      Courier* next = own.Pop();
      if (next == nullptr) next = TakeCommon(own);
      for (const auto& queue : queues_) {
        if (next == nullptr && queue.get() != &own) next = queue->Steal(own, /*most=*/4);
      }
      if (next == nullptr) {
        ModelPlatform::YieldCore();
      } else {
        RunTurn(*next, own);
      }
    }
  }

  Courier* TakeCommon(Queue& own) {
    BasicMutexLock lock(common_mutex_);
    if (common_.empty()) return nullptr;
    Courier* const first = common_.front();
    common_.pop_front();
    first->SetHolder(&own.lock());
    return first;
  }

  void Schedule(Courier& courier, Queue* own) {
    if (own != nullptr && own->Push(&courier)) return;
    BasicMutexLock lock(common_mutex_);
    courier.SetHolder(nullptr);
    common_.push_back(&courier);
  }

  // Does what LocalCell::RunTurn does.
  void RunTurn(Courier& courier, Queue& own) {
    const void* const held_by = courier.holder();
    for (int handled = 0; handled < 3;) {
      if (std::exchange(courier.in_turn, true)) fault_ = "two turns at once";
      const std::unique_ptr<MailboxItem> item = courier.mailbox.PopAtHand();
      if (courier.mailbox.depth() > courier.mailbox.capacity() + 1) fault_ = "more than the capacity";
      if (item != nullptr) {
        Handle(static_cast<Parcel&>(*item), courier, own);
        ++handled;
      }
      courier.in_turn = false;
      if (item != nullptr) continue;
      courier.SetHolder(nullptr);
      if (!courier.mailbox.EndOrdinaryTurn()) return;
      courier.SetHolder(held_by);
    }
    Schedule(courier, &own);
  }

  void Handle(const Parcel& parcel, Courier& courier, Queue& own) {
    ++handled_;
    if (courier.read[parcel.sender]++ != parcel.number) fault_ = "lost, doubled or overtaken";
    for (uint64_t i = parcel.hops > 0 ? random_.Below(4) : 0; i > 0; --i) Send(courier, &own, parcel.hops - 1);
    --on_their_way_;
  }

  // Does what LocalCell::Deliver does. `own` is the queue of the sender's worker; null for the thread outside.
  void Send(Courier& from, Queue* own, int hops) {
    Courier& to = *couriers_[1 + random_.Below(couriers_.size() - 1)];
    std::unique_ptr<MailboxItem> item = std::make_unique<Parcel>(from.number, from.sent[to.number], hops);
    // Counted before the push, since another thread may handle the parcel before this one learns the result.
    ++on_their_way_;
    ++from.sent[to.number];
    if (own != nullptr && to.holder() != &own->lock() &&
        to.mailbox.PushIdle(item.get(), MailboxQueue::kUser, [] { return true; })) {
      item.release();
      return Schedule(to, own);
    }
    if (own != nullptr && to.holder() == &own->lock()) {
      const auto push = [&] {
        return to.holder() == &own->lock() && to.mailbox.PushHeld(item.get(), MailboxQueue::kUser);
      };
      if (own->lock().TryAsOwner(push)) item.release();
      if (item == nullptr) return;
    }
    if (to.mailbox.Push(item, MailboxQueue::kUser).wake) Schedule(to, own);
    if (item == nullptr) return;
    --on_their_way_;
    --from.sent[to.number];
  }

  Random random_;
  std::vector<std::unique_ptr<Queue>> queues_;
  std::vector<std::unique_ptr<Courier>> couriers_;  // the first stands for the thread outside, and gets nothing
  ModelMutex common_mutex_;
  std::deque<Courier*> common_;
  bool outside_done_ = false;
  int on_their_way_ = 0;
  int handled_ = 0;
  std::string fault_;
};

TEST(HeldMailTest, NothingIsLostDoubledOrOvertakenWhileActorsMoveBetweenWorkers) {
  ScheduleExplorer explorer;
  testing::RunSeeds(kSeeds, [&](uint64_t seed) {
    Random random(seed);
    Post post(/*workers=*/2 + random.Below(2), /*couriers=*/1 + random.Below(4), seed);
    explorer.RunSeed(seed, post.Threads());
    ASSERT_EQ(post.Fault(), "");
    ASSERT_GT(post.handled(), 0);
  });
}

}  // namespace
}  // namespace troupe
