#include "kvstore/replica/writes/barrier.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/split_error.h"

namespace troupe::replica {
namespace {

// From the beginning of a barrier to that of the next. Barriers take a twentieth of the time, unless they are so slow
// that there would be less than one in a second. Even then they leave transactions half of the time. The minimum limits
// the number of views, which are dropped a little after their last use.
Duration IntervalAfter(Duration barrier) {
  return std::max(2 * barrier, std::clamp(20 * barrier, absl::Milliseconds(25), absl::Seconds(1)));
}

}  // namespace

absl::Status ShardBarrier::LapsedError() const {
  if (state_.sealed()) return SplitError(shard_);
  return absl::AbortedError(absl::StrCat(ShardName(shard_), " was not ready in time, or has another leader"));
}

absl::Status ShardBarrier::Drain(uint64_t token, raft::Term term, Instant now, Instant lapses) {
  if (token == token_) return active() ? absl::OkStatus() : LapsedError();
  if (active() || now < next_admitted_) return absl::ResourceExhaustedError("another read snapshot is being taken");
  if (limits_rate_) next_admitted_ = now + IntervalAfter(absl::ZeroDuration());
  stage_ = Stage::kDraining;
  token_ = token;
  term_ = term;
  began_ = now;
  lapses_ = lapses;
  queue_.set_draining(true);
  return absl::OkStatus();
}

void ShardBarrier::OnConfirmed(uint64_t token, Reply<ScanResult> reply) {
  if (token != token_ || !active()) return reply(LapsedError());
  if (stage_ != Stage::kDraining) return reply(ScanResult());
  drained_ = std::move(reply);
}

absl::Status ShardBarrier::Hold(uint64_t token, Instant lapses) {
  // A router that is unsure of the leader may send a step twice.
  if (token == token_ && stage_ == Stage::kHolding) return absl::OkStatus();
  if (token != token_ || stage_ != Stage::kDrained) return LapsedError();
  // A Lock that passed as the retry of a committed request has no claim, and may have been applied since.
  if (state_.locks().intents() > 0) return LapsedError();
  stage_ = Stage::kHolding;
  lapses_ = lapses;
  state_.Pause();
  return absl::OkStatus();
}

absl::StatusOr<raft::Term> ShardBarrier::Resume(uint64_t token) {
  if (token != token_ || stage_ != Stage::kHolding) return LapsedError();
  End();
  return term_;
}

void ShardBarrier::Cancel(uint64_t token) {
  if (token == token_) End();
}

void ShardBarrier::Update(raft::Term term, Instant now) {
  if (!active()) return;
  if (limits_rate_) next_admitted_ = began_ + IntervalAfter(std::min(now, lapses_) - began_);
  if (term != term_ || now >= lapses_) return End();
  const bool unlocked = queue_.has_no_claims() && state_.locks().intents() == 0;
  if (!drained_.asked() || !unlocked) return;
  stage_ = Stage::kDrained;
  drained_(ScanResult());
}

void ShardBarrier::End() {
  if (std::exchange(stage_, Stage::kOff) == Stage::kHolding) state_.Resume();
  queue_.set_draining(false);
  drained_(LapsedError());
}

}  // namespace troupe::replica
