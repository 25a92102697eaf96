#include "durable/actors/activation/timed_requests.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "cluster/tracing/trace_context.h"
#include "durable/actors/activation/message_queue.h"
#include "durable/actors/actor_limits.h"

namespace troupe::durable {
namespace {

// They fit into a batch that is not full.
constexpr size_t kMaxTimeoutsInRound = 128;

}  // namespace

void TimedRequests::Open(pb::QueuedMessage& request, actor::v1::Call timeout_outcome, const ActorTime& now) {
  const Duration timeout = std::min(absl::Milliseconds(request.timeout_ms()), kMaxRequestTimeout);
  request.clear_timeout_ms();
  pb::OpenRequests& requests = mutable_stored();
  pb::RequestDeadline& deadline = *request.mutable_deadline();
  // An earlier owner's clock may have been ahead.
  deadline.set_time_ms(std::max(now.After(timeout), requests.expired_ms() + 1));
  deadline.set_request(record_.head().outbox().last() + 1);
  if (requests.count() == 0) requests.set_first(deadline.request());
  requests.set_count(requests.count() + 1);
  requests.set_due_ms(EarlierTime(requests.due_ms(), deadline.time_ms()));
  unread_ms_ = EarlierTime(unread_ms_, deadline.time_ms());

  pb::QueuedMessage row;
  row.set_sequence(static_cast<uint64_t>(deadline.time_ms()));
  *row.mutable_deadline() = deadline;
  *row.mutable_call() = std::move(timeout_outcome);
  SetTraceContext(*row.mutable_call(), TraceContextOf(request.call()));
  row.set_sender(request.call().actor());
  row.set_response(true);
  record_.Put(record_.keys().Timeout(deadline), StoredBytesOf(row));
}

bool TimedRequests::Close(const pb::RequestDeadline& deadline) {
  const bool open =
      stored().count() > 0 && deadline.request() >= stored().first() && deadline.time_ms() > stored().expired_ms();
  if (open) Remove(deadline);
  return open;
}

void TimedRequests::Remove(const pb::RequestDeadline& deadline) {
  record_.Delete(record_.keys().Timeout(deadline));
  if (stored().count() <= 1) return record_.mutable_head().clear_requests();
  mutable_stored().set_count(stored().count() - 1);
}

std::vector<pb::QueuedMessage> TimedRequests::Advance(const ActorTime& now) {
  std::vector<pb::QueuedMessage> outcomes;
  if (record_.shortage().total) return outcomes;
  // Like a reply, a timeout waits until a deletion has emptied the inbox.
  if (phase_ == Phase::kRead && !record_.commits().full() && !record_.head().deleting()) outcomes = EndRound(now);
  if (phase_ == Phase::kIdle && IsDue(now)) BeginRound(now);
  return outcomes;
}

void TimedRequests::BeginRound(const ActorTime& now) {
  mutable_stored().set_expired_ms(std::max(stored().expired_ms(), now.wall_ms));
  batch_ = record_.commits().open_batch();
  unread_ms_ = 0;
  phase_ = Phase::kCommitting;
}

std::optional<PageRead> TimedRequests::NextPage() {
  if (phase_ != Phase::kCommitting || !record_.commits().IsCommitted(batch_)) return std::nullopt;
  phase_ = Phase::kReading;
  return PageRead{record_.keys().TimeoutPrefix(), static_cast<uint64_t>(due_ms()), kMaxTimeoutsInRound};
}

void TimedRequests::OnPage(std::vector<pb::QueuedMessage> rows) {
  page_ = std::move(rows);
  phase_ = Phase::kRead;
}

std::vector<pb::QueuedMessage> TimedRequests::EndRound(const ActorTime& now) {
  phase_ = Phase::kIdle;
  std::vector<pb::QueuedMessage> outcomes;
  int64_t reached_ms = 0;
  for (pb::QueuedMessage& row : std::exchange(page_, {})) {
    reached_ms = row.deadline().time_ms();
    if (reached_ms > stored().expired_ms()) break;
    Remove(row.deadline());
    row.set_sent_ms(now.wall_ms);
    outcomes.push_back(std::move(row));
  }
  if (!record_.head().has_requests()) return outcomes;
  mutable_stored().set_due_ms(EarlierTime(reached_ms, unread_ms_));
  // The head counts rows that are not there. If another owner has removed them, this commit is fenced.
  if (due_ms() == 0) record_.mutable_head().clear_requests();
  return outcomes;
}

void TimedRequests::CheckInvariants(const ActorTime& now) const {
  CHECK_EQ(stored().count() > 0, due_ms() != 0) << "open requests have a timer";
  CHECK(expiring() || !IsDue(now) || record_.shortage().total) << "a request that is due is being expired";
  const bool may_wait = !record_.commits().idle() || record_.head().deleting() || record_.shortage().total;
  CHECK(!expiring() || phase_ == Phase::kReading || may_wait)
      << "the timeouts of " << record_.name() << " have stalled";
}

}  // namespace troupe::durable
