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
// Since the owner's last request. It asks again as soon as it has space for more results.
constexpr Duration kOwnerSilenceLimit = absl::Seconds(15);

}  // namespace

BatchProgress::BatchProgress(const pb::TurnBatch& batch, pb::BatchHandle handle, Reply<pb::TurnResults> reply,
                             Instant now)
    : actor_(batch.actor()),
      owner_(batch.owner()),
      resumable_(batch.resumable()),
      handle_(std::move(handle)),
      created_(now),
      reply_(std::move(reply)),
      asked_(now) {}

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
  if (result.outcome().has_failure()) *result.mutable_retry() = rules_->retry;
  *results_.add_results() = std::move(result);
}

void BatchProgress::SetTurnKnown(bool known) {
  MutexLock lock(mutex_);
  turn_known_ = known;
}

void BatchProgress::Refuse(const absl::Status& error, uint64_t worker) {
  pb::TurnResults results;
  if (resumable_) {
    results = RefusalOf(error, handle_.node(), worker);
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
  const std::string text = absl::StrCat("the host of ", actor_, " ", cause);
  return rules_ == nullptr ? Undelivered(CallError::HOST_UNAVAILABLE, text)
                           : CallFailure(CallError::CONNECTION_LOST, CallError::MAYBE_DELIVERED, text);
}

void BatchProgress::Resume(Reply<pb::TurnResults> reply, bool withdraw, Instant now) {
  Update([&] {
    mutex_.AssertHeld();
    std::swap(reply_, reply);
    asked_ = now;
    if (withdraw && rules_ == nullptr && !end_.has_value()) {
      results_.set_needs_load(true);
      end_ = absl::OkStatus();
    }
    return !results_.results().empty();
  });
}

void BatchProgress::Tick(Instant now, Duration heartbeat) {
  Update([&] {
    mutex_.AssertHeld();
    if (reply_.asked() ? !reply_.awaited() : now - asked_ >= kOwnerSilenceLimit) {
      Stop(AbandonedError("has not heard from its owner"));
      closed_ = true;
    }
    if (end_.has_value()) return false;
    // An owner of release 0.3 would take a longer wait for a crash.
    const Duration longest_wait = resumable_ ? kMaxTurnTimeout : kTurnTimeout - kBatchHeartbeatInterval;
    if (rules_ == nullptr && now - created_ >= longest_wait) Stop(AbandonedError("is too busy"));
    // A worker's turn may have begun up to a slice after the last that it has reported.
    if (rules_ != nullptr && now - turn_began_ >= rules_->timeout + kBatchSlice) TimeOut();
    const Duration interval =
        rules_ == nullptr ? std::min(heartbeat, kBatchHeartbeatInterval) : kBatchHeartbeatInterval;
    return resumable_ && (!results_.results().empty() || now - asked_ >= interval);
  });
}

void BatchProgress::TimeOut() {
  const std::string limit = absl::FormatDuration(rules_->timeout);
  if (!turn_known_) return Stop(AbandonedError("has not finished its turns in " + limit));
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
