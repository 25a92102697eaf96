#include "clients/cpp/internal/messaging/messaging_calls.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "proto/call_status.h"

namespace troupe {
namespace {

constexpr size_t kMaxSmallRequestBytes = 16 << 10;

}  // namespace

MessagingCalls::MessagingCalls(const ClientTarget& target) : RetryingCalls(target), target_(target) {}

FailoverOptions MessagingCalls::ChangeFailover(size_t request_bytes, absl::Duration timeout) {
  // A request ID is remembered for a minute, so the retries must end by then.
  FailoverOptions options = OwnerFailover(std::min(timeout, kWritesComeAgain));
  options.writes = true;
  options.large_reply = false;
  // On a slow link it may need all of its timeout, so the time that it takes says nothing about the node.
  if (request_bytes > kMaxSmallRequestBytes) {
    options.first_share = 1;
    options.health = FailoverOptions::kInMajority;
  }
  return options;
}

FailoverOptions AtLeastOnceFailover(absl::Duration timeout) {
  const auto rule = [](const absl::Status& error) {
    const auto details = CallErrorOf(error);
    const bool is_result = details.has_value() &&
                           (details->delivery() == actor::v1::CallError::DELIVERED || absl::IsDeadlineExceeded(error));
    if (is_result) return Recovery();
    return absl::IsUnimplemented(error) ? RetryOrSkipOlder(error) : RetryIfTransient(error);
  };
  return {.timeout = timeout, .rule = rule, .first_share = 1, .writes = true, .health = FailoverOptions::kAnswers};
}

std::string RandomDeliveryId() {
  return absl::StrCat(absl::Hex(BitsForId(), absl::kZeroPad16), absl::Hex(BitsForId(), absl::kZeroPad16));
}

}  // namespace troupe
