#include "clients/cpp/internal/messaging/handler_pool.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "support/utf8.h"

namespace troupe {
namespace {

constexpr uint32_t kMaxHandlerThreads = 4096;
constexpr size_t kMaxQueuedJobs = 1024;
constexpr size_t kMaxQueuedJobBytes = 4 << 20;
constexpr size_t kMaxHandlerErrorBytes = 4096;

}  // namespace

std::string SendableErrorText(std::string text) {
  text.resize(std::min(text.size(), kMaxHandlerErrorBytes));
  return IsUtf8(text) ? text : absl::CHexEscape(text);
}

absl::Status HandlerPool::CheckSize(const char* option, uint32_t threads) {
  if (threads >= 1 && threads <= kMaxHandlerThreads) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(option, " must be from 1 to ", kMaxHandlerThreads, ", not ", threads));
}

HandlerPool::~HandlerPool() {
  const MutexLock lock(mutex_);
  closing_ = true;
  has_work_.NotifyAll();
}

void HandlerPool::Add(Job job) {
  const MutexLock lock(mutex_);
  while (queued_ >= kMaxQueuedJobs || queued_bytes_ >= kMaxQueuedJobBytes) progressed_.Wait(mutex_);
  ++queued_;
  queued_bytes_ += job.bytes;
  if (!job.key.empty()) {
    const auto [later, is_first] = behind_.try_emplace(job.key);
    if (!is_first) return later->second.push_back(std::move(job));
  }
  ready_.push_back(std::move(job));
  if (threads_.size() < std::min(max_threads_, running_ + ready_.size())) threads_.emplace_back([this] { Work(); });
  has_work_.NotifyOne();
}

void HandlerPool::AwaitIdle() {
  const MutexLock lock(mutex_);
  while (queued_ + running_ > 0) progressed_.Wait(mutex_);
}

void HandlerPool::Work() {
  const MutexLock lock(mutex_);
  while (true) {
    while (ready_.empty() && !closing_) has_work_.Wait(mutex_);
    if (ready_.empty()) return;
    const Job job = std::move(ready_.front());
    ready_.pop_front();
    --queued_;
    queued_bytes_ -= job.bytes;
    ++running_;
    progressed_.NotifyOne();
    {
      const MutexUnlock unlock(mutex_);
      job.run();
    }
    --running_;
    progressed_.NotifyOne();
    if (job.key.empty()) continue;
    if (std::deque<Job>& later = behind_.at(job.key); later.empty()) {
      behind_.erase(job.key);
    } else {
      ready_.push_back(std::move(later.front()));
      later.pop_front();
    }
  }
}

}  // namespace troupe
