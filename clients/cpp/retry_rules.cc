#include "clients/cpp/retry_rules.h"

#include <algorithm>
#include <random>

#include "absl/strings/str_cat.h"
#include "clients/cpp/channel_factory.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

constexpr absl::Duration kMinBackoff = absl::Milliseconds(20);
constexpr absl::Duration kMaxBackoff = absl::Seconds(1);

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

absl::Status AfterUnknown(const absl::Status& last) {
  if (!absl::IsUnavailable(last) && !absl::IsResourceExhausted(last) && !IsAccessError(last)) return last;
  return absl::UnknownError(
      absl::StrCat("an earlier try was not answered, and the last one was refused (", last.message(), ")"));
}

uint64_t BitsForId() { return (uint64_t{std::random_device{}()} << 32) | std::random_device{}(); }

absl::Duration RetryBackoff::PauseAfter(const absl::Status& error) {
  static thread_local std::minstd_rand random{std::random_device{}()};
  pause_ = std::min(std::max(2 * pause_, RetryHintOf(error).value_or(kMinBackoff)), kMaxBackoff);
  return pause_ * std::uniform_real_distribution(0.5, 1.5)(random);
}

}  // namespace troupe
