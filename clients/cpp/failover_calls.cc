#include "clients/cpp/failover_calls.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "clients/cpp/kv_api.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {

FailoverCalls::FailoverCalls(Sessions& sessions)
    : sessions_(sessions),
      unary_([&sessions] { return sessions.Addresses(); }, sessions.channels(),
             std::bind_front(&Sessions::ExpectedAt, &sessions)) {}

absl::Status FailoverCalls::Call(const Policy& policy, const Rpc& rpc) {
  const absl::Time held_until = absl::Now() + policy.hold;
  const absl::Time deadline = held_until + policy.timeout;
  absl::Duration patience = std::min(policy.timeout * policy.first_share, kMaxTimeout);
  RetryBackoff backoff;
  bool reached = false;
  bool maybe_written = false;
  while (true) {
    const auto nodes = std::ssize(sessions_.Addresses());
    const absl::Time begin = absl::Now();
    const absl::Time end = nodes == 1 ? deadline : std::min(deadline, std::max(begin, held_until) + patience);
    absl::Status status = Attempt(absl::Ceil(end - begin, absl::Milliseconds(1)), policy.cancel, rpc);
    if (status.ok() || policy.cancel.stop_requested()) return status;

    const absl::Time now = absl::Now();
    if (now >= end) patience = std::min(2 * patience, kMaxTimeout);
    reached |= !NoNodeAnswered(status);
    // A node that is merely slow to connect uses up its share of the attempt.
    const bool all_refused = !reached && !policy.persistent && now - begin < (end - begin) / nodes;
    const absl::Duration pause = backoff.PauseAfter(status);
    if (all_refused || !policy.retry_if(status) || now + pause + kLastTry > deadline) {
      return maybe_written ? AfterUnknown(status) : status;
    }
    maybe_written |= policy.writes && OutcomeUnknown(status);
    if (!PauseUnlessCancelled(pause, policy.cancel)) return absl::CancelledError("cancelled");
  }
}

absl::Status FailoverCalls::Attempt(absl::Duration timeout, const std::stop_token& cancel, const Rpc& rpc) {
  sessions_.RefreshNodes();
  std::string node;
  std::shared_ptr<grpc::Channel> channel;
  const auto send = [&](Connection& connection, grpc::ClientContext* context) {
    node = connection.address;
    channel = connection.channel;
    return rpc(connection, context);
  };
  absl::Status status = unary_.Call(timeout, send, cancel);
  if (status.ok() || channel == nullptr || cancel.stop_requested()) return status;
  if (absl::IsUnimplemented(status)) {
    return absl::FailedPreconditionError(
        absl::StrCat("this request needs cluster version ", kCoordinationVersion, ", and ", node,
                     " runs an older release; upgrade every node, then run: troupe upgrade finalize"));
  }
  if (absl::IsDeadlineExceeded(status)) unary_.Disconnect(node, channel);
  if (IsRetryable(status) || absl::IsResourceExhausted(status) || absl::IsInternal(status)) unary_.PassOver(node);
  return status;
}

void FailoverCalls::CancelCalls() {
  std::stop_source current;
  {
    const MutexLock lock(mutex_);
    current.swap(cancel_all_);
  }
  current.request_stop();
}

std::stop_token FailoverCalls::ClientToken() {
  const MutexLock lock(mutex_);
  return cancel_all_.get_token();
}

bool PauseUnlessCancelled(absl::Duration pause, const std::stop_token& cancel) {
  Mutex mutex;
  CondVar cancelled;
  const std::stop_callback wake(cancel, [&] {
    const MutexLock lock(mutex);
    cancelled.NotifyAll();
  });
  const MutexLock lock(mutex);
  return !cancelled.WaitFor(mutex, absl::ToChronoNanoseconds(pause), [&] { return cancel.stop_requested(); });
}

}  // namespace troupe
