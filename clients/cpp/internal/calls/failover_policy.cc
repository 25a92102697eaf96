#include "clients/cpp/internal/calls/failover_policy.h"

#include <glog/logging.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <random>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "clients/cpp/kv_api.h"
#include "kvstore/keyspace/limits.h"
#include "proto/call_status.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

constexpr absl::Duration kMinBackoff = absl::Milliseconds(20);
constexpr absl::Duration kMaxBackoff = absl::Seconds(1);
// A pause is cut short to leave this much time, so that a call does not give up long before its deadline.
constexpr absl::Duration kTimeAfterLongPause = absl::Milliseconds(500);
constexpr absl::Duration kMaxHedgeDelay = absl::Seconds(2);
constexpr absl::Duration kMaxFirstOwnerAttempt = absl::Seconds(2);
constexpr size_t kMaxHedgedAttempts = 3;
constexpr int kMaxReconnects = 5;

}  // namespace

bool IsRetryable(const absl::Status& error) {
  switch (error.code()) {
    case absl::StatusCode::kUnknown:
    case absl::StatusCode::kCancelled:
    case absl::StatusCode::kDeadlineExceeded:  // the node's own, which may be before that of the call
    case absl::StatusCode::kUnavailable:
      return true;
    case absl::StatusCode::kResourceExhausted:
      return RetryHintOf(error).has_value();
    default:
      return false;
  }
}

bool IsIdInUse(const absl::Status& error) {
  if (!absl::IsAlreadyExists(error)) return false;
  const auto details = CallErrorOf(error);
  if (!details.has_value()) return IsNotApplied(error);
  return details->reason() == actor::v1::CallError::REQUEST_ID_IN_USE &&
         details->delivery() == actor::v1::CallError::NOT_DELIVERED;
}

absl::Status AfterUnknown(const absl::Status& last) {
  const auto details = CallErrorOf(last);
  const bool undelivered =
      IsIdInUse(last) || (details.has_value() && details->delivery() == actor::v1::CallError::NOT_DELIVERED);
  if (!undelivered && !absl::IsUnavailable(last) && !absl::IsResourceExhausted(last) && !IsAccessError(last)) {
    return last;
  }
  return absl::UnknownError(
      absl::StrCat("an earlier try was not answered, and the last one was refused (", last.message(), ")"));
}

uint64_t BitsForId() {
  uint64_t bits = 0;
  PCHECK(getentropy(&bits, sizeof(bits)) == 0) << "the operating system gives no randomness";
  return bits;
}

absl::Duration RetryBackoff::PauseAfter(const absl::Status& error) {
  static thread_local std::minstd_rand random{std::random_device{}()};
  pause_ = std::min(std::max(2 * pause_, RetryHintOf(error).value_or(kMinBackoff)), kMaxBackoff);
  return pause_ * std::uniform_real_distribution(0.5, 1.5)(random);
}

bool WasClosedEarly(const std::string& cause) {
  // gRPC 1.51 may overwrite errno after connect(), and then closes a good socket for an invalid argument (grpc#35064).
  constexpr std::array kCauses = {"closed",         "reset",           "broken pipe",
                                  "handshake read", "handshake write", "invalid argument"};
  return std::ranges::any_of(kCauses, [&](const char* words) { return absl::StrContains(cause, words); });
}

std::optional<absl::Duration> ReconnectPauses::Next() {
  if (count_ == kMaxReconnects) return std::nullopt;
  return kMinBackoff * (1 << count_++);
}

Recovery RetryIfUnavailable(const absl::Status& error) {
  const bool unavailable = absl::IsUnavailable(error);
  if (RetryHintOf(error).has_value()) return {.retry = Recovery::kUntilDeadline, .next_node = unavailable};
  if (!unavailable || NoNodeAnswered(error)) return {};
  // A node that has restarted leaves a connection that looks good until it is used, so it gets another attempt. One
  // that says UNAVAILABLE itself, as when it stops, would say it again.
  return {.retry = Recovery::kOncePerNode, .next_node = CallErrorOf(error).has_value() || !OutcomeUnknown(error)};
}

Recovery RetryOrSkipOlder(const absl::Status& error) {
  if (absl::IsUnimplemented(error)) return {.retry = Recovery::kOncePerNode, .next_node = true};
  // A frozen node keeps its connection, so only a timeout reveals it.
  return absl::IsDeadlineExceeded(error) ? Recovery{.next_node = true} : RetryIfUnavailable(error);
}

Recovery RetryIfNotApplied(const absl::Status& error) {
  return OutcomeUnknown(error) ? Recovery{.next_node = absl::IsDeadlineExceeded(error)} : RetryOrSkipOlder(error);
}

Recovery RetryIfTransient(const absl::Status& error) {
  return {.retry = IsRetryable(error) ? Recovery::kUntilDeadline : Recovery::kNever,
          .next_node = IsRetryable(error) || absl::IsResourceExhausted(error) || absl::IsInternal(error),
          .disconnect = absl::IsDeadlineExceeded(error)};
}

FailoverOptions OwnerFailover(absl::Duration timeout) {
  const auto rule = [](const absl::Status& error) {
    return absl::IsUnimplemented(error) ? RetryOrSkipOlder(error) : RetryIfTransient(error);
  };
  FailoverOptions options{.timeout = timeout, .rule = rule, .urgent = true, .large_reply = true};
  if (timeout * options.first_share > kMaxFirstOwnerAttempt) {
    options.first_share = absl::FDivDuration(kMaxFirstOwnerAttempt, timeout);
  }
  return options;
}

FailoverPolicy::FailoverPolicy(FailoverOptions options, absl::Time now)
    : options_(std::move(options)),
      held_until_(now + options_.hold),
      deadline_(held_until_ + options_.timeout),
      share_(std::min(options_.timeout * options_.first_share, kMaxTimeout)) {}

absl::Time FailoverPolicy::NextAttemptTime() const {
  return stopped_ || running_ >= std::min(nodes_, kMaxHedgedAttempts) ? absl::InfiniteFuture() : next_time_;
}

absl::Time FailoverPolicy::Begin(size_t nodes, absl::Time now) {
  nodes_ = std::max<size_t>(nodes, 1);
  ++attempts_;
  ++running_;
  next_time_ = absl::InfiniteFuture();
  const bool shares = options_.first_share < 1 && (nodes_ > 1 || options_.urgent) &&
                      options_.rule(absl::DeadlineExceededError("")).retry == Recovery::kUntilDeadline;
  attempt_begin_ = now;
  attempt_end_ = shares ? std::min(deadline_, std::max(now, held_until_) + share_) : deadline_;
  return attempt_end_;
}

void FailoverPolicy::OnSent(absl::Time now) {
  const absl::Time hedge = now + std::min(options_.timeout / 3, kMaxHedgeDelay);
  if (options_.hedge && hedge <= LastStart()) next_time_ = std::min(next_time_, hedge);
}

void FailoverPolicy::PostponeHedge(absl::Time now) {
  next_time_ = absl::InfiniteFuture();
  OnSent(now);
}

Recovery FailoverPolicy::OnFailure(const absl::Status& error, absl::Time now) {
  --running_;
  error_ = maybe_written_ ? AfterUnknown(error) : error;
  maybe_written_ |= options_.writes && OutcomeUnknown(error);
  if (now >= attempt_end_) share_ = std::min(2 * share_, kMaxTimeout);
  reached_ |= !NoNodeAnswered(error);
  // A node that is merely slow to connect uses up its share of the attempt.
  const bool all_refused = !reached_ && now - attempt_begin_ < (attempt_end_ - attempt_begin_) / nodes_;

  const Recovery recovery = options_.rule(error);
  stopped_ |= recovery.retry == Recovery::kNever || (all_refused && !options_.persistent);
  const absl::Time retry_time = RetryTime(recovery, error, now);
  next_time_ = now < LastStart() && retry_time <= LastStart() ? retry_time : absl::InfiniteFuture();
  return recovery;
}

absl::Time FailoverPolicy::RetryTime(const Recovery& recovery, const absl::Status& error, absl::Time now) {
  if (recovery.retry != Recovery::kUntilDeadline) {
    const bool exhausted = recovery.next_node ? ++nodes_tried_ >= nodes_ : ++reconnects_ > nodes_;
    return exhausted ? absl::InfiniteFuture() : now;
  }
  if (!options_.hedge) {
    const absl::Time after_pause = now + backoff_.PauseAfter(error);
    const absl::Time latest = deadline_ - kTimeAfterLongPause;
    return now < latest ? std::min(after_pause, latest) : after_pause;
  }
  const bool round_ends = attempts_ % nodes_ == 0 || (running_ > 0 && attempts_ > nodes_);
  return round_ends ? std::min(now + backoff_.PauseAfter(error), LastStart()) : now;
}

}  // namespace troupe
