#include "clients/cpp/internal/calls/retrying_calls.h"

#include <thread>

#include "absl/time/clock.h"
#include "clients/cpp/fork_guard.h"
#include "clients/cpp/internal/calls/rpc_attempt.h"
#include "clients/cpp/internal/calls/unary_call.h"

namespace troupe {
namespace {

// Also the timeout of a check in a call's first attempt. Later ones get more, in case that the link is merely slow.
constexpr absl::Duration kHealthCheckInterval = absl::Seconds(1);

}  // namespace

RetryingCalls::RetryingCalls(KnownNodes nodes, std::shared_ptr<ChannelFactory> channels, FailoverRule rule)
    : rule_(std::move(rule)), connections_(std::move(nodes), std::move(channels)) {}

RetryingCalls::RetryingCalls(const ClientTarget& target)
    : RetryingCalls({[endpoints = target.endpoints] { return endpoints; }},
                    std::make_shared<ChannelFactory>(target.options, target.endpoints), RetryOrSkipOlder) {}

absl::Status RetryingCalls::Run(const Connection::Rpc& rpc, FailoverOptions options,
                                std::optional<std::stop_token> cancel) {
  if (absl::Status usable = internal::CheckNotForked(); !usable.ok()) return usable;
  if (!cancel.has_value()) cancel = CancelToken();
  if (options.rule == nullptr) options.rule = rule_;
  absl::Time now = absl::Now();
  for (FailoverPolicy policy(options, now);; now = absl::Now()) {
    RefreshNodes();
    const absl::Time end = policy.Begin(connections_.known().addresses().size(), now);
    Connection used;  // stays empty if no node is reached
    const auto send = [&](const Connection& connection, grpc::ClientContext* context) {
      used = connection;
      const bool supervised =
          options.health != FailoverOptions::kUnchecked || (options.large_reply && end < policy.deadline());
      return supervised ? RunSupervised(rpc, connection, *context, options, policy) : rpc(connection, context);
    };
    absl::Status status =
        connections_.Send(send, absl::Ceil(end - now, absl::Milliseconds(1)), *cancel, options.urgent);
    // A refusal for overload is no result yet, so a cancelled call ends in the pause below.
    if (status.ok() || (cancel->stop_requested() && !absl::IsResourceExhausted(status))) return status;

    const Recovery recovery = policy.OnFailure(status, absl::Now());
    if (recovery.disconnect) connections_.Disconnect(used);
    if (recovery.next_node) connections_.PassOver(used.address);
    const absl::Time next = policy.NextAttemptTime();
    if (next == absl::InfiniteFuture()) return policy.error();
    if (!PauseUnlessCancelled(next - absl::Now(), *cancel)) return absl::CancelledError("cancelled");
  }
}

grpc::Status RetryingCalls::RunSupervised(const Connection::Rpc& rpc, const Connection& connection,
                                          grpc::ClientContext& context, const FailoverOptions& options,
                                          const FailoverPolicy& policy) const {
  const absl::Time due = absl::FromChrono(context.deadline());
  context.set_deadline(absl::ToChronoTime(policy.deadline()));
  bool gave_up = false;
  std::jthread timer([&](const std::stop_token& done) {
    const auto pause = [&] { return std::min(due - absl::Now(), kHealthCheckInterval); };
    while (!gave_up && PauseUnlessCancelled(pause(), done) && absl::Now() < due) {
      if (options.health == FailoverOptions::kUnchecked) continue;
      const bool needs_majority = options.health == FailoverOptions::kInMajority;
      gave_up = !IsHealthy(connection, needs_majority, kHealthCheckInterval * policy.attempts(), done);
    }
    while (!gave_up && IsDownloading(connection) && PauseUnlessCancelled(kDownloadCheck, done)) continue;
    gave_up = !done.stop_requested();
    if (gave_up) context.TryCancel();
  });
  const grpc::Status status = rpc(connection, &context);
  timer = {};  // joins it
  return gave_up && !status.ok() ? grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded") : status;
}

bool RetryingCalls::IsHealthy(const Connection& connection, bool needs_majority, absl::Duration timeout,
                              const std::stop_token& cancel) const {
  // A node that is cut off sends its clients away. Behind a load balancer, another one would answer the check.
  if (connection.channel->GetState(/*try_to_connect=*/false) != GRPC_CHANNEL_READY) return !needs_majority;
  // With one address, the ConnectionWatchdog finds out whether a new connection would do better.
  if (connections_.known().addresses().size() == 1) return true;
  const RpcAttempt::Rpc check = MajorityCheck(absl::Now() + timeout);
  grpc::ClientContext context;
  context.set_deadline(absl::ToChronoTime(check.deadline));
  const std::stop_callback on_cancel(cancel, [&] { context.TryCancel(); });
  const grpc::Status status =
      CallUnaryMethod(connection.channel, check.method, context, *check.request, *check.response);
  // On a slow link, the check waits behind a large request or reply.
  return status.ok() ? !needs_majority || SaysServing(check) : connections_.HasReceived(connection, timeout);
}

void RetryingCalls::CancelCalls() {
  if (internal::GrpcIsInherited()) return;  // the calls in flight are the parent's
  std::stop_source current;
  {
    const MutexLock lock(mutex_);
    current.swap(cancel_all_);
  }
  current.request_stop();
}

std::stop_token RetryingCalls::CancelToken() {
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
