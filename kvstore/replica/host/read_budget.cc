#include "kvstore/replica/host/read_budget.h"

#include <glog/logging.h>

#include <atomic>
#include <deque>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "cluster/health/capacity.h"
#include "support/invariants.h"

namespace troupe {
namespace {

constexpr size_t kBytesOfWaitingRead = 1 << 10;
constexpr Capacity kReadsWithoutMemory{.what = "reads that wait for memory",
                                       .remedy = "send fewer reads at once, or raise --memory"};

std::atomic<size_t> bytes_of_checked_budgets = 0;

absl::Status NoMemoryForRead() {
  return absl::ResourceExhaustedError(
      "this node's memory for reads is in use; nothing was done; try again with fewer reads at once, or raise "
      "--memory");
}

}  // namespace

class ReadBudget::Ledger : public std::enable_shared_from_this<Ledger> {
 public:
  explicit Ledger(size_t limit) : limit_(limit) {}

  ReadReservation TryTake(size_t bytes, const Capacity* capacity) {
    MutexLock lock(mutex_);
    if (capacity != nullptr) capacity->Report(reserved_ + bytes, limit_);
    return queue_.empty() && Fits(bytes) ? Take(bytes) : nullptr;
  }

  void Enqueue(size_t bytes, size_t request_bytes, Reply<ReadReservation> reply) {
    ReleasableMutexLock lock(mutex_);
    kReadsWithoutMemory.Report(queued_bytes_, limit_);
    if (queued_bytes_ >= limit_) {
      lock.Unlock();
      reply(NoMemoryForRead());
    } else {
      queue_.push_back({bytes, kBytesOfWaitingRead + request_bytes, std::move(reply)});
      queued_bytes_ += queue_.back().request_bytes;
      lock.Unlock();
    }
    ReleaseAndGrant(0);
  }

 private:
  struct QueuedRead {
    size_t bytes = 0;
    size_t request_bytes = 0;
    Reply<ReadReservation> reply;
  };

  bool Fits(size_t bytes) const TROUPE_REQUIRES(mutex_) { return reserved_ == 0 || reserved_ + bytes <= limit_; }

  ReadReservation Take(size_t bytes) TROUPE_REQUIRES(mutex_) {
    reserved_ += bytes;
    if (checked_) bytes_of_checked_budgets += bytes;
    return {this, [self = shared_from_this(), bytes](void*) { self->ReleaseAndGrant(bytes); }};
  }

  void ReleaseAndGrant(size_t bytes) {
    MutexLock lock(mutex_);
    reserved_ -= bytes;
    if (checked_) bytes_of_checked_budgets -= bytes;
    // A read that ends at once calls this again, which must not recurse through the whole queue.
    if (std::exchange(granting_, true)) return;
    while (!queue_.empty() && (!queue_.front().reply.awaited() || Fits(queue_.front().bytes))) {
      QueuedRead next = std::move(queue_.front());
      queue_.pop_front();
      queued_bytes_ -= next.request_bytes;
      ReadReservation reservation = Take(next.bytes);
      MutexUnlock unlock(mutex_);
      next.reply(std::move(reservation));
    }
    granting_ = false;
    if (checked_) CheckInvariants();
  }

  void CheckInvariants() const TROUPE_REQUIRES(mutex_) {
    CHECK(queue_.empty() || !Fits(queue_.front().bytes)) << "no read waits beside enough free memory";
    if (queue_.size() > Invariants::kMaxRecounted) return;
    size_t bytes = 0;
    for (const QueuedRead& read : queue_) bytes += read.request_bytes;
    CHECK_EQ(queued_bytes_, bytes);
  }

  const size_t limit_;
  const bool checked_ = Invariants::enabled();
  Mutex mutex_;
  size_t reserved_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::deque<QueuedRead> queue_ TROUPE_GUARDED_BY(mutex_);
  size_t queued_bytes_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool granting_ TROUPE_GUARDED_BY(mutex_) = false;
};

ReadBudget::ReadBudget(size_t limit) : ledger_(std::make_shared<Ledger>(limit)) {}

size_t ReadBudget::ReservedInSimulation() { return bytes_of_checked_budgets; }

ReadReservation ReadBudget::TryReserve(size_t bytes, const Capacity* capacity) const {
  return ledger_->TryTake(bytes, capacity);
}

Future<ReadReservation> ReadBudget::Reserve(size_t bytes) const {
  auto [granted, grant] = MakeFuture<ReadReservation>();
  ledger_->Enqueue(bytes, 0, std::move(grant));
  return std::move(granted);
}

Future<ReadReservation> ReadBudget::Reserve(size_t bytes, Executor& executor, Instant deadline,
                                            size_t request_bytes) const {
  if (ReadReservation at_once = TryReserve(bytes)) return ResolvedFuture<ReadReservation>(std::move(at_once));
  const Instant now = executor.Now();
  auto [granted, grant] = MakeFuture<ReadReservation>(executor, now + (deadline - now) * 3 / 4);
  auto [result, reply] = MakeFuture<ReadReservation>();
  std::move(granted).Then([reply = std::move(reply)](absl::StatusOr<ReadReservation> reservation) mutable {
    if (!absl::IsDeadlineExceeded(reservation.status())) return reply(std::move(reservation));
    kReadsWithoutMemory.ReportRefusal();
    reply(NoMemoryForRead());
  });
  ledger_->Enqueue(bytes, request_bytes, std::move(grant));
  return std::move(result);
}

}  // namespace troupe
