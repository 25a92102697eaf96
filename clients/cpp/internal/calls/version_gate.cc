#include "clients/cpp/internal/calls/version_gate.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "actor/message/future.h"
#include "clients/cpp/fork_guard.h"
#include "clients/cpp/internal/calls/callback_thread.h"
#include "clients/cpp/internal/calls/failover_policy.h"
#include "clients/cpp/kv_api.h"
#include "kvstore/keyspace/cluster_version.h"

namespace troupe {
namespace {

constexpr size_t kMaxGatedCalls = 1 << 16;
// A fetch that takes longer is retried, so that a frozen node does not use up the whole timeout.
constexpr absl::Duration kMaxVersionFetch = absl::Seconds(2);

// The result for a call that needs `version`, or none if the call should wait for another fetch.
std::optional<absl::Status> GateResult(const absl::StatusOr<uint32_t>& fetched, uint32_t version, absl::Time deadline) {
  if (fetched.ok()) return RequireVersion(*fetched, version, "this request");
  const absl::Status& error = fetched.status();
  const bool refused = IsAccessError(error) || absl::IsInvalidArgument(error);
  if (refused || absl::IsCancelled(error) || NoNodeAnswered(error)) return error;
  if (absl::IsDeadlineExceeded(error) && absl::Now() < deadline) return std::nullopt;
  // Other codes would suggest that the write may have been applied.
  return absl::UnavailableError(absl::StrCat("cannot check the cluster version: ", error.message()));
}

}  // namespace

void VersionGate::Require(uint32_t version, absl::Time deadline, Done done) {
  absl::Status status = internal::CheckNotForked();
  if (status.ok()) {
    const MutexLock lock(mutex_);
    if (closed_) {
      status = absl::CancelledError("cancelled");
    } else if (known_version_ < version && waiters_.size() >= kMaxGatedCalls) {
      status = absl::ResourceExhaustedError("this client has too many calls in flight");
    } else if (known_version_ < version) {
      waiters_.push_back({version, deadline, std::move(done)});
      ++incomplete_;
      if (!thread_.joinable()) thread_ = std::thread([this] { Run(); });
      changed_.NotifyAll();
      return;
    }
  }
  done(status);
}

bool VersionGate::AwaitNone(absl::Duration timeout) {
  MutexLock lock(mutex_);
  return changed_.WaitFor(mutex_, absl::ToChronoNanoseconds(timeout),
                          [this]() TROUPE_REQUIRES(mutex_) { return incomplete_ == 0; });
}

void VersionGate::CancelCalls() { Release(absl::CancelledError("cancelled")); }

void VersionGate::Close() {
  {
    const MutexLock lock(mutex_);
    closed_ = true;
  }
  CancelCalls();
  JoinCallbackThread(thread_);
}

void VersionGate::Run() {
  internal::MarkCallbackThread();
  while (true) {
    absl::Duration timeout = kMaxVersionFetch;
    {
      MutexLock lock(mutex_);
      changed_.Wait(mutex_, [this]() TROUPE_REQUIRES(mutex_) { return closed_ || !waiters_.empty(); });
      if (closed_) return;
      const absl::Time now = absl::Now();
      for (const Waiter& waiter : waiters_) timeout = std::min(timeout, waiter.deadline - now);
    }
    const absl::Time deadline = absl::Now() + timeout;
    absl::StatusOr<uint32_t> fetched = fetch_(std::max(timeout, absl::Milliseconds(1)));
    // A slow connection may still succeed for the waiters that have more time.
    if (NoNodeAnswered(fetched.status()) && absl::Now() >= deadline) {
      fetched = absl::DeadlineExceededError(fetched.status().message());
    }
    // CancelCalls fails the waiters itself, and must not affect those that came after it.
    if (!absl::IsCancelled(fetched.status())) Release(fetched);
  }
}

void VersionGate::Release(const absl::StatusOr<uint32_t>& fetched) {
  std::vector<std::pair<Done, absl::Status>> released;
  {
    const MutexLock lock(mutex_);
    if (fetched.ok()) known_version_ = std::max(known_version_, *fetched);
    for (Waiter& waiter : std::exchange(waiters_, {})) {
      if (const std::optional<absl::Status> result = GateResult(fetched, waiter.version, waiter.deadline)) {
        released.emplace_back(std::move(waiter.done), *result);
      } else {
        waiters_.push_back(std::move(waiter));
      }
    }
  }
  for (auto& [done, status] : released) done(status);
  const MutexLock lock(mutex_);
  incomplete_ -= released.size();
  changed_.NotifyAll();
}

}  // namespace troupe
