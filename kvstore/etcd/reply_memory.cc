#include "kvstore/etcd/reply_memory.h"

#include <glog/logging.h>

#include <algorithm>
#include <atomic>

#include "support/invariants.h"

namespace troupe::etcd {
namespace {

std::atomic<size_t> bytes_of_checked_pools = 0;

}  // namespace

size_t ReplyPool::ReservedInSimulation() { return bytes_of_checked_pools; }

bool ReplyPool::has_waiters() const {
  MutexLock lock(mutex_);
  return !waiting_.empty();
}

bool ReplyPool::Resize(ReplyMemory& memory, size_t bytes) {
  if (outside_ == &memory) {
    if (bytes <= free_) {
      free_ -= bytes;
      outside_ = nullptr;
    }
  } else if (bytes <= free_ + memory.bytes_) {
    free_ = free_ + memory.bytes_ - bytes;
  } else if (outside_ == nullptr && (waiting_.empty() || waiting_.front().memory == &memory)) {
    free_ += memory.bytes_;
    outside_ = &memory;
  } else {
    return false;
  }
  held_ += bytes - memory.bytes_;
  if (checked_) bytes_of_checked_pools += bytes - memory.bytes_;
  memory.bytes_ = bytes;
  return true;
}

void ReplyPool::GrantInOrder() {
  // A reply that ends at once calls this again, which must not recurse through the whole queue.
  if (std::exchange(granting_, true)) return;
  while (!waiting_.empty() && Resize(*waiting_.front().memory, waiting_.front().bytes)) {
    Growth next = std::move(waiting_.front());
    waiting_.pop_front();
    next.memory->waits_ = false;
    MutexUnlock unlock(mutex_);
    next.granted(absl::OkStatus());
  }
  granting_ = false;
  if (checked_) CheckInvariants();
}

void ReplyPool::CheckInvariants() const {
  CHECK_EQ(free_ + held_, capacity_ + (outside_ == nullptr ? 0 : outside_->bytes_));
  CHECK_LE(free_, capacity_);
  CHECK(waiting_.empty() || (outside_ != nullptr && !outside_->waits_)) << "while replies wait, another one can finish";
}

ReplyMemory::~ReplyMemory() {
  Reply<void> abandoned;  // outlives the lock
  ReplyPool& pool = *pool_;
  MutexLock lock(pool.mutex_);
  if (waits_) {
    const auto own = std::find_if(pool.waiting_.begin(), pool.waiting_.end(),
                                  [this](const ReplyPool::Growth& growth) { return growth.memory == this; });
    abandoned = std::move(own->granted);
    pool.waiting_.erase(own);
  }
  pool.Resize(*this, 0);
  pool.GrantInOrder();
}

bool ReplyMemory::TryResize(size_t bytes) {
  if (bytes == bytes_) return true;
  ReplyPool& pool = *pool_;
  MutexLock lock(pool.mutex_);
  const bool resized = pool.Resize(*this, bytes);
  pool.GrantInOrder();
  return resized;
}

Future<void> ReplyMemory::Resize(size_t bytes, Executor& executor, Instant deadline) {
  if (TryResize(bytes)) return ResolvedFuture<void>(absl::OkStatus());
  auto [future, granted] = MakeFuture<void>(executor, deadline);
  ReplyPool& pool = *pool_;
  MutexLock lock(pool.mutex_);
  waits_ = true;
  pool.waiting_.push_back({this, bytes, std::move(granted)});
  pool.GrantInOrder();
  return std::move(future);
}

}  // namespace troupe::etcd
