#include "durable/actors/hosts/batch_progress.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_limits.h"

namespace troupe::durable {
namespace {

constexpr Duration kBatchHeartbeatInterval = absl::Seconds(5);
// Its owners would take a longer one for a crash.
constexpr Duration kLongestWaitOfRelease03 = absl::Seconds(25);
// Since the owner's last request. It asks again as soon as it has space for more results.
constexpr Duration kOwnerSilenceLimit = absl::Seconds(15);

}  // namespace

BatchProgress::BatchProgress(const pb::TurnBatch& batch, pb::BatchHandle handle, Reply<pb::TurnResults> reply,
                             Instant now)
    : actor_(batch.actor()),
      owner_(batch.owner()),
      durable_(batch.durable()),
      resumable_(batch.resumable()),
      movable_(batch.movable()),
      suspect_(batch.crashes() != 0),
      names_host_(batch.has_last_host()),
      max_wait_(batch.max_wait_ms() != 0 ? absl::Milliseconds(batch.max_wait_ms())
                : resumable_             ? kMaxTurnTimeout
                                         : kLongestWaitOfRelease03),
      handle_(std::move(handle)),
      created_(now),
      reply_(std::move(reply)),
      asked_(now),
      reports_begin_(!batch.awaited()) {}

template <typename Change>
void BatchProgress::Update(Change change) {
  ReleasableMutexLock lock(mutex_);
  Notice notice = TakeNotice(change());
  lock.Unlock();
  if (notice.stop) stop_.request_stop();
  notice.reply(std::move(notice.results));
}

BatchProgress::Notice BatchProgress::TakeNotice(bool reply_now) {
  Notice notice{.stop = stopped_};
  if (!reply_.asked() || !(reply_now || end_.has_value())) return notice;
  notice.reply = std::move(reply_);
  // Finished turns go out before an error.
  closed_ = end_.has_value() && (end_->ok() || !resumable_ || results_.results().empty());
  if (closed_ && !end_->ok()) {
    notice.results = *end_;
    return notice;
  }
  if (!closed_) *results_.mutable_unfinished() = handle_;
  results_.set_waiting(rules_ == nullptr);
  if (rules_ != nullptr) {
    reports_begin_ = false;
    results_.set_idle_timeout_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(rules_->idle_timeout)));
    if (names_host_) *results_.mutable_host() = HostIdOf(handle_.node(), worker());
  }
  notice.results = std::exchange(results_, {});
  return notice;
}

bool BatchProgress::Begin(std::shared_ptr<const TurnRules> rules, Instant now) {
  MutexLock lock(mutex_);
  if (end_.has_value()) return false;
  rules_ = std::move(rules);
  turn_began_ = now;
  return true;
}

bool BatchProgress::Add(pb::TurnResult result, Instant now) {
  MutexLock lock(mutex_);
  if (end_.has_value()) return false;
  Append(std::move(result));
  turn_began_ = now;
  return true;
}

void BatchProgress::Append(pb::TurnResult result) {
  if (result.outcome().has_failure() && !result.has_retry()) *result.mutable_retry() = rules_->retry;
  *results_.add_results() = std::move(result);
}

void BatchProgress::SetTurnKnown(bool known) {
  MutexLock lock(mutex_);
  turn_known_ = known;
}

void BatchProgress::Refuse(const absl::Status& error, bool undecodable) {
  pb::TurnResults results;
  // An owner of release 0.4 would come back at once after a refusal for overload.
  if (movable_ || (resumable_ && ErrorOfCall(error).reason() != CallError::OVERLOADED)) {
    if (!error.ok()) *results.mutable_refusal() = OutcomeOf(error);
    *results.mutable_refused_by() = HostIdOf(handle_.node(), worker());
    results.set_undecodable(undecodable);
  } else if (ErrorOfCall(error).reason() == CallError::UNKNOWN_MESSAGE) {
    *results.add_results() = FailedTurn(error);  // an owner of release 0.3 tries no other host
  } else {
    return Fail(error);
  }
  Finish(std::move(results));
}

void BatchProgress::Finish(pb::TurnResults last) {
  Update([&] {
    mutex_.AssertHeld();
    if (end_.has_value()) return false;
    results_.MergeFrom(last);
    end_ = absl::OkStatus();
    return true;
  });
}

void BatchProgress::Fail(const absl::Status& error) {
  Update([&] {
    mutex_.AssertHeld();
    Stop(error);
    return false;
  });
}

void BatchProgress::Abandon(const std::string& cause) {
  Update([&] {
    mutex_.AssertHeld();
    Stop(AbandonedError(cause));
    return false;
  });
}

void BatchProgress::Stop(absl::Status error) {
  if (end_.has_value()) return;
  end_ = std::move(error);
  stopped_ = true;
}

absl::Status BatchProgress::AbandonedError(const std::string& cause) const {
  return InterruptedError(durable_ || rules_ == nullptr, absl::StrCat("the host of ", actor_, " ", cause));
}

bool BatchProgress::Withdraw(std::optional<pb::BatchHandle> place) {
  bool withdrawn = false;
  Update([&] {
    mutex_.AssertHeld();
    if (rules_ != nullptr || end_.has_value()) return false;
    movable_ ? results_.set_withdrawn(true) : results_.set_needs_load(true);
    if (place.has_value()) *results_.mutable_place() = *std::move(place);
    end_ = absl::OkStatus();
    return withdrawn = true;
  });
  return withdrawn;
}

void BatchProgress::Resume(Reply<pb::TurnResults> reply, Instant now) {
  Update([&] {
    mutex_.AssertHeld();
    std::swap(reply_, reply);
    asked_ = now;
    return !results_.results().empty();
  });
}

void BatchProgress::Tick(Instant now, Duration heartbeat) {
  if (now - created_ >= max_wait_) Withdraw();
  Update([&] {
    mutex_.AssertHeld();
    if (reply_.asked() ? !reply_.awaited() : now - asked_ >= kOwnerSilenceLimit) {
      Stop(AbandonedError("has not heard from its owner"));
      closed_ = true;
    }
    if (end_.has_value()) return false;
    // A worker's turn may have begun up to a slice after the last that it has reported.
    if (rules_ != nullptr && now - turn_began_ >= rules_->timeout + kBatchSlice) TimeOut();
    const Duration interval =
        rules_ == nullptr ? std::min(heartbeat, kBatchHeartbeatInterval) : kBatchHeartbeatInterval;
    return resumable_ &&
           (!results_.results().empty() || now - asked_ >= interval || (reports_begin_ && rules_ != nullptr));
  });
}

void BatchProgress::TimeOut() {
  const std::string limit = absl::FormatDuration(rules_->timeout);
  if (!turn_known_)
    return Stop(CrashError(absl::StrCat("the host of ", actor_, " has not finished its turns in ", limit)));
  Append(FailedTurn(ApplicationFailure(absl::DeadlineExceededError(absl::StrCat(
      "the handler of ", actor_, " has exceeded its time limit of ", limit, "; its type's turn timeout sets that")))));
  Stop(absl::OkStatus());
}

bool BatchProgress::ended() const {
  MutexLock lock(mutex_);
  return end_.has_value();
}

bool BatchProgress::closed() const {
  MutexLock lock(mutex_);
  return closed_;
}

}  // namespace troupe::durable
