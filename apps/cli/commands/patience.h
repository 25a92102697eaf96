#ifndef TROUPE_APPS_CLI_COMMANDS_PATIENCE_H_
#define TROUPE_APPS_CLI_COMMANDS_PATIENCE_H_

#include <algorithm>
#include <stop_token>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/output/progress_line.h"
#include "clients/cpp/internal/calls/failover_policy.h"
#include "clients/cpp/kv_api.h"

namespace troupe {

// How long a command that reads or writes everything goes on while nothing succeeds. Some failures pass: a shard's
// leader changes, a copy is behind for a moment.
class Patience {
 public:
  static constexpr int kMaxAttempts = 20;

  // `stop` ends the retries, as Ctrl-C does.
  Patience(CommandCall call, ProgressLine& progress, std::stop_token stop = {})
      : call_(call), progress_(progress), stop_(std::move(stop)) {}

  bool stopped() const { return call_.print.interrupted() || stop_.stop_requested(); }

  // Something has succeeded.
  void Renew() { since_ = absl::Now(); }
  // What is left of the time: a good timeout for the next call.
  absl::Duration left() const {
    return std::max(call_.invocation.settings.patience - (absl::Now() - since_), absl::Milliseconds(100));
  }

  // Calls `work` until it succeeds, fails for good, or nothing has succeeded for too long. Returns its last status.
  template <typename Work>
  absl::Status Try(Work work, bool (*is_transient)(const absl::Status&) = IsTransient) {
    // What came before may have been work on this machine.
    Renew();
    RetryBackoff backoff;
    while (true) {
      const absl::Status status = work();
      if (status.ok()) Renew();
      const absl::Time last_start = since_ + call_.invocation.settings.patience - kLastTry;
      if (!is_transient(status) || stopped() || absl::Now() >= last_start) return status;
      const absl::Time next = std::min(absl::Now() + backoff.PauseAfter(status), last_start);
      progress_.Wait({status.message().data(), status.message().size()});
      while (absl::Now() < next && !stopped()) absl::SleepFor(absl::Milliseconds(10));
      if (stopped()) return status;
    }
  }

  // Like Try, for one idempotent `call(timeout)`, whose result it returns.
  template <typename Call>
  auto Repeat(Call call, bool (*is_transient)(const absl::Status&) = IsTransientOrUnknown) {
    decltype(call(left())) result = absl::CancelledError("interrupted");
    if (!stopped()) Try([&] { return (result = call(left())).status(); }, is_transient).IgnoreError();
    return result;
  }

  // The same for a read from a view of a shard. kAborted is final: the view is lost.
  template <typename Read>
  auto ReadView(Read read) {
    return Repeat(read,
                  [](const absl::Status& error) { return IsTransientOrUnknown(error) && !absl::IsAborted(error); });
  }

  // Like Try, for work that begins again when it loses a view of a shard. Its partial progress renews the time, and on
  // a slow disk every attempt would fail, so their number is limited.
  template <typename Work>
  absl::Status TryWithViews(Work work) {
    int attempts = 0;
    return Try([&]() -> absl::Status {
      if (attempts++ < kMaxAttempts) return work();
      return absl::OutOfRangeError("it changes too often, or the disk here is too slow");
    });
  }

 private:
  static bool IsTransient(const absl::Status& error) {
    return !NoNodeAnswered(error) && (absl::IsAborted(error) || absl::IsUnavailable(error) ||
                                      absl::IsDeadlineExceeded(error) || absl::IsResourceExhausted(error));
  }
  static bool IsTransientOrUnknown(const absl::Status& error) { return absl::IsUnknown(error) || IsTransient(error); }

  const CommandCall call_;
  ProgressLine& progress_;
  const std::stop_token stop_;
  absl::Time since_ = absl::Now();
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_PATIENCE_H_
