#include "clients/cpp/internal/calls/retrying_calls.h"

#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"

namespace troupe {

RetryingCalls::TooOld RetryingCalls::NodeRuns(const char* release) {
  return [release](const std::string&) {
    return absl::UnimplementedError(
        absl::StrCat("the node runs ", release, "; upgrade it, or use an upgraded node as endpoint"));
  };
}

RetryingCalls::RetryingCalls(KnownNodes nodes, std::shared_ptr<ChannelFactory> channels, FailoverRule rule,
                             TooOld too_old)
    : rule_(std::move(rule)), too_old_(std::move(too_old)), connections_(std::move(nodes), std::move(channels)) {}

RetryingCalls::RetryingCalls(const ClientTarget& target, const char* older_release)
    : RetryingCalls({[endpoints = target.endpoints] { return endpoints; }},
                    std::make_shared<ChannelFactory>(target.options), RetryOrSkipOlder, NodeRuns(older_release)) {}

absl::Status RetryingCalls::Run(const Connection::Rpc& rpc, FailoverOptions options,
                                std::optional<std::stop_token> cancel) {
  if (!cancel.has_value()) cancel = CancelToken();
  if (options.rule == nullptr) options.rule = rule_;
  absl::Time now = absl::Now();
  for (FailoverPolicy policy(options, now);; now = absl::Now()) {
    RefreshNodes();
    const absl::Time end = policy.Begin(connections_.known().addresses().size(), now);
    Connection used;  // stays empty if no node is reached
    const auto send = [&](const Connection& connection, grpc::ClientContext* context) {
      used = connection;
      if (!options.large_reply || end == policy.deadline()) return rpc(connection, context);
      return RunWhileDownloading(rpc, connection, *context, policy.deadline());
    };
    absl::Status status =
        connections_.Send(send, absl::Ceil(end - now, absl::Milliseconds(1)), *cancel, options.urgent);
    // A refusal for overload is no result yet, so a cancelled call ends in the pause below.
    if (status.ok() || (cancel->stop_requested() && !absl::IsResourceExhausted(status))) return status;

    const Recovery recovery = policy.OnFailure(status, absl::Now());
    if (recovery.disconnect) connections_.Disconnect(used);
    if (recovery.next_node) connections_.PassOver(used.address);
    const absl::Time next = policy.NextAttemptTime();
    if (next == absl::InfiniteFuture()) {
      return absl::IsUnimplemented(status) && too_old_ != nullptr ? too_old_(used.address) : policy.error();
    }
    if (!PauseUnlessCancelled(next - absl::Now(), *cancel)) return absl::CancelledError("cancelled");
  }
}

grpc::Status RetryingCalls::RunWhileDownloading(const Connection::Rpc& rpc, const Connection& connection,
                                                grpc::ClientContext& context, absl::Time limit) const {
  const absl::Time due = absl::FromChrono(context.deadline());
  context.set_deadline(absl::ToChronoTime(limit));
  bool gave_up = false;
  std::jthread timer([&](const std::stop_token& done) {
    for (absl::Duration pause = due - absl::Now(); !gave_up && PauseUnlessCancelled(pause, done);
         pause = kDownloadCheck) {
      gave_up = !IsDownloading(connection);
    }
    if (gave_up) context.TryCancel();
  });
  const grpc::Status status = rpc(connection, &context);
  timer = {};  // joins it
  return gave_up && !status.ok() ? grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded") : status;
}

void RetryingCalls::CancelCalls() {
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
