#include "kvstore/service/replan.h"

#include "absl/strings/cord.h"
#include "kvstore/service/router.h"

namespace troupe {

absl::Status SplitAfterUnknownOutcome() {
  absl::Status error = absl::UnknownError("the shard split before it answered; the outcome is not known");
  error.SetPayload(kSplitUrl, absl::Cord());
  return error;
}

absl::Status IdInUseAfterUnknownOutcome() {
  return absl::UnknownError("a copy of the client has used the request ID before a retry; the outcome is not known");
}

absl::Status KeepUnknownOutcome(const absl::Status& earlier, absl::Status error) {
  if (!absl::IsUnknown(earlier)) return error;
  if (IsSplit(error)) return earlier;
  if (absl::IsDeadlineExceeded(error)) return absl::DeadlineExceededError(earlier.message());
  if (absl::IsAlreadyExists(error)) return IdInUseAfterUnknownOutcome();
  // These speak only of the last pass. Any other error is the answer to the request itself.
  const bool refused = absl::IsUnavailable(error) || absl::IsResourceExhausted(error) || absl::IsInvalidArgument(error);
  return refused ? absl::UnknownError(earlier.message()) : std::move(error);
}

CallPasses::CallPasses(const Router& router, Instant deadline, absl::Status earlier)
    : router_(router), deadline_(deadline), map_(router.map()), earlier_(std::move(earlier)) {}

Duration CallPasses::left() const { return deadline_ - router_.executor().Now(); }

bool CallPasses::Repeat(absl::Status& outcome) {
  outcome = KeepUnknownOutcome(earlier_, std::move(outcome));
  if (!IsSplit(outcome) || router_.map() == map_) return false;
  earlier_ = outcome;
  map_ = router_.map();
  return true;
}

}  // namespace troupe
