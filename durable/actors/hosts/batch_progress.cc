#include "durable/actors/hosts/batch_progress.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_limits.h"

namespace troupe::durable {
namespace {

constexpr Duration kBatchHeartbeatInterval = absl::Seconds(5);
// Since the owner's last request. It asks again as soon as it has space for more results.
constexpr Duration kOwnerSilenceLimit = absl::Seconds(15);

}  // namespace

void BatchProgress::Report() {
  if (!reply_.asked()) return;
  // Finished turns go out before an error.
  closed_ = ended_ && (error_.ok() || results_.results().empty());
  if (!closed_) *results_.mutable_unfinished() = handle_;
  if (closed_ && reserves_) *results_.mutable_place() = handle_;
  results_.set_waiting(rules_ == nullptr);
  if (rules_ != nullptr) {
    reports_begin_ = false;
    results_.set_idle_timeout_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(rules_->idle_timeout)));
    if (names_host_) *results_.mutable_host() = HostIdOf(handle_.node(), worker());
  }
  absl::StatusOr<pb::TurnResults> results = pb::TurnResults();
  results->Swap(&results_);
  if (closed_ && !error_.ok()) results = error_;
  Reply<pb::TurnResults> reply = std::move(reply_);
  const MutexUnlock unlock(mutex_);
  reply(std::move(results));
}

void BatchProgress::Stop(absl::Status error) {
  if (ended_) return;
  error_ = std::move(error);
  reserves_ = false;
  ended_ = stopped_ = true;
  {
    const MutexUnlock unlock(mutex_);
    stop_.request_stop();
  }
  Report();
}

bool BatchProgress::Follows(uint64_t owner, uint64_t state) const {
  if (owner != batch_.owner() || state != batch_.state_before()) return false;
  if (batch_.durable() || !names_host_) return true;
  return batch_.last_host().node() == handle_.node() && batch_.last_host().worker() == worker();
}

bool BatchProgress::Begin(std::shared_ptr<const TurnRules> rules, Instant now) {
  MutexLock lock(mutex_);
  if (ended_) return false;
  batch_.set_time_ms(batch_.time_ms() + (now.nanos() - created_.nanos()) / 1'000'000);
  rules_ = std::move(rules);
  turn_began_ = now;
  return true;
}

bool BatchProgress::Add(pb::TurnResult&& result, Instant now) {
  MutexLock lock(mutex_);
  if (!ended_) Append(std::move(result));
  turn_began_ = now;
  return !ended_;
}

void BatchProgress::Append(pb::TurnResult&& result) {
  if (result.outcome().has_failure() && !result.has_retry()) *result.mutable_retry() = rules_->retry;
  *results_.add_results() = std::move(result);
}

void BatchProgress::Refuse(const absl::Status& error, bool undecodable) {
  pb::TurnResults results;
  if (!error.ok()) *results.mutable_refusal() = OutcomeOf(error);
  *results.mutable_refused_by() = HostIdOf(handle_.node(), worker());
  results.set_undecodable(undecodable);
  Finish(results);
}

void BatchProgress::Finish(const pb::TurnResults& last) {
  MutexLock lock(mutex_);
  if (ended_.exchange(true)) return;
  if (last.needs_load() || last.has_refused_by()) reserves_ = false;
  results_.MergeFrom(last);
  results_.set_started_turns(started_turns_);
  Report();
}

void BatchProgress::Fail(const absl::Status& error) {
  MutexLock lock(mutex_);
  Stop(error);
}

void BatchProgress::Abandon(std::string_view cause) {
  MutexLock lock(mutex_);
  Stop(InterruptedError(batch_.durable() || rules_ == nullptr, ("the host of " + batch_.actor() + " ").append(cause)));
}

bool BatchProgress::Withdraw(std::optional<pb::BatchHandle> place) {
  MutexLock lock(mutex_);
  if (rules_ != nullptr || ended_) return false;
  results_.set_withdrawn(true);
  if (place.has_value()) *results_.mutable_place() = *std::move(place);
  Stop(absl::OkStatus());
  return true;
}

void BatchProgress::Resume(Reply<pb::TurnResults> reply, Instant now) {
  MutexLock lock(mutex_);
  std::swap(reply_, reply);
  asked_ = now;
  if (ended_ || !results_.results().empty()) Report();
}

bool BatchProgress::OwnerIsBehind() {
  MutexLock lock(mutex_);
  return !closed_ && (!reply_.asked() || !results_.results().empty());
}

bool BatchProgress::IsRunning() {
  MutexLock lock(mutex_);
  return rules_ != nullptr && !ended_;
}

void BatchProgress::Tick(Instant now) {
  if (now - created_ >= (batch_.max_wait_ms() != 0 ? absl::Milliseconds(batch_.max_wait_ms()) : kMaxTurnTimeout))
    Withdraw();
  MutexLock lock(mutex_);
  if (reply_.asked() ? !reply_.awaited() : now - asked_ >= kOwnerSilenceLimit) {
    const MutexUnlock unlock(mutex_);
    Abandon("has not heard from its owner");
    closed_ = true;
  }
  if (ended_) return;
  // A worker's turn may have begun up to a slice after the last that it has reported.
  if (rules_ != nullptr && now - turn_began_ >= rules_->timeout + kBatchSlice) {
    const std::string limit = absl::FormatDuration(rules_->timeout);
    if (!turn_known_)
      return Stop(CrashError("the host of " + batch_.actor() + " has not finished its turns in " + limit));
    // Only a batch that waits for an abandoned run begins without a place.
    const char* const advice = placed()
                                   ? "; its type's turn timeout sets that"
                                   : ": an earlier run of this message ignores its cancellation, and is still going";
    Append(FailedTurn(ApplicationFailure(absl::DeadlineExceededError(
        absl::StrCat("the handler of ", batch_.actor(), " has exceeded its time limit of ", limit, advice)))));
    return Stop(absl::OkStatus());
  }
  const bool has_news = rules_ != nullptr && (reports_begin_ || !results_.results().empty());
  if (has_news || now - asked_ >= kBatchHeartbeatInterval) Report();
}

}  // namespace troupe::durable
