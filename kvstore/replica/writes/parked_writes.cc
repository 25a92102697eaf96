#include "kvstore/replica/writes/parked_writes.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/shard_capacities.h"
#include "support/invariants.h"

namespace troupe::replica {
namespace {

// A request to yield may be lost.
constexpr Duration kAskAgainAfter = absl::Milliseconds(250);

bool IsLegacyLock(const WriteKeys& request) { return request.part != nullptr && !request.HasAge(); }

}  // namespace

void ParkedWrites::Add(WriteKeys&& request, Reply<Outcomes>&& reply, Instant now) {
  if (request.part != nullptr && !request.Is(TxnPart::Phase::kLock))
    return AddEnd(std::move(request), std::move(reply));
  // It must not overtake the waiters that an end has just freed.
  if (size() > 0) Wake(now);
  if (request.part == nullptr && !locks_.Blocks(request) && !IsClaimed(request))
    return proposals_.Add(std::move(request), std::move(reply), nullptr, nullptr, /*may_overtake=*/true);
  TxnAge age = request.HasAge() ? request.part->age : TxnAge{TxnAge::MicrosAt(host_.clock->Now(now) + 1)};
  const Duration timeout = reply.deadline() == Instant::Never() ? kMaxTimeout : reply.deadline() - now;
  const Instant gives_up = now + (timeout - std::max(TimeToCommit(timeout), kDeadlineMargin));
  const auto waiter = std::make_shared<LockWaiter>(
      LockWaiter{std::move(request), std::move(reply), std::move(age), ++arrivals_, now, gives_up});
  MustWait(waiter, now) ? Park(waiter, now) : Pass(waiter);
}

void ParkedWrites::AddEnd(WriteKeys&& request, Reply<Outcomes>&& reply) {
  const TxnPart& part = *request.part;
  const Intent* const intent = locks_.Find(part.attempt);
  const bool releases = part.phase == TxnPart::Phase::kRelease;
  const auto is_cancelled = [&part](const LockWaiter& each) {
    if (each.request.part == nullptr) return false;
    return each.request.part->attempt == part.attempt ||
           (each.request.HasAge() && each.age.coordinator == part.age.coordinator);
  };
  if (releases && DismissIf(is_cancelled, OnlyProgress(TxnProgress::kBusy)) && intent == nullptr &&
      !claims_->locking.contains(part.attempt)) {
    return reply(OnlyProgress(TxnProgress::kNoIntent));
  }
  std::shared_ptr<void> claim(nullptr, [claims = claims_, ending = claims_->ending.insert(part.attempt)](void*) {
    claims->ending.erase(ending);
  });
  proposals_.Add(std::move(request), std::move(reply), std::move(claim),
                 intent != nullptr && !releases ? &intent->lock : nullptr);
  claims_->changed = true;
}

void ParkedWrites::Park(const Entry& waiter, Instant now) {
  if (IsLegacyLock(waiter->request)) {
    if (draining_) return Dismiss(waiter, OnlyProgress(TxnProgress::kBusy));
    if (!waiter->request.part->waits) return Dismiss(waiter, OnlyProgress(TxnProgress::kConflict));
  }
  if (CannotExpectTurn(*waiter, now)) return Dismiss(waiter, ContendedError(shard_));
  if (host_.tracer != nullptr) waiter->span = host_.tracer->Start(waiter->request.traceparent, "txn.wait");
  queue_.Insert(waiter);
  kLockedRequests.Report(queue_.entries().size(), kMaxWaitingWrites * host_.scale.requests, shard_);
  kLockedRequests.Report(queue_.bytes(), kMaxWaitingWriteBytes * host_.scale.memory, shard_);
  while (queue_.Overflows(host_.scale)) Dismiss(Entry(*queue_.entries().rbegin()), BusyError(shard_));
}

void ParkedWrites::Pass(const Entry& waiter) {
  queue_.Erase(waiter);
  waiter->span.End();
  const bool locks = waiter->request.part != nullptr && !state_.HasAnswered(waiter->request.id);
  std::shared_ptr<void> claim = locks ? Claim(waiter->request) : nullptr;
  proposals_.Add(std::move(waiter->request), std::move(waiter->reply), std::move(claim));
}

void ParkedWrites::Dismiss(const Entry& waiter, const absl::StatusOr<Outcomes>& answer) {
  queue_.Erase(waiter);
  claims_->changed = true;
  waiter->span.End(answer.status());
  waiter->reply(answer);
}

bool ParkedWrites::DismissIf(absl::FunctionRef<bool(LockWaiter&)> leaves, const absl::StatusOr<Outcomes>& answer) {
  std::vector<Entry> leaving;
  for (const Entry& each : queue_.entries()) {
    if (leaves(*each)) leaving.push_back(each);
  }
  for (const Entry& each : leaving) Dismiss(each, answer);
  return !leaving.empty();
}

bool ParkedWrites::MustWait(const Entry& waiter, Instant now) {
  const WriteKeys& request = waiter->request;
  if (state_.HasAnswered(request.id)) return false;
  if (request.part == nullptr) return WaitsForHolders(waiter, now);
  // A repeated Lock only fetches its vote.
  if (locks_.Find(request.part->attempt) != nullptr) return false;
  const Entry ahead = queue_.Ahead(waiter);
  waiter->behind = ahead;
  if (ahead != nullptr) {
    waiter->position = ahead->position + 1;
    return true;
  }
  if (std::exchange(waiter->position, 1) > 1) waiter->reached_front = now;
  // Small intents must not keep a large one out.
  if (const Entry first = lacks_space_.lock(); first != nullptr && WaitQueue::OldestFirst()(first, waiter)) return true;
  return draining_ || WaitsForHolders(waiter, now) || (request.HasAge() && WaitsForSpace(waiter));
}

bool ParkedWrites::WaitsForHolders(const Entry& waiter, Instant now) {
  std::vector<const Intent*> younger;
  const auto is_older = [&](const Intent& holder) {
    if (IsEnding(holder)) return false;
    if (holder.lock.part->age <= waiter->age) return true;
    younger.push_back(&holder);
    return false;
  };
  // The younger ones may well finish while it waits for that.
  if (locks_.AnyBlocker(waiter->request, is_older)) return true;
  // Nobody yields to an arrival that is about to be refused.
  if (!CannotExpectTurn(*waiter, now) || queue_.entries().contains(waiter)) {
    for (const Intent* holder : younger) AskToYield(*holder);
  }
  return !younger.empty() || IsClaimed(waiter->request);
}

bool ParkedWrites::WaitsForSpace(const Entry& lock) {
  // A leader with little memory admits less than the state machine would.
  const LimitScale scale = state_.applied().scaled_limits ? host_.scale : LimitScale();
  if (locks_.HasSpaceFor(claims_->locking.size() + 1, claims_->bytes + IntentBytes(lock->request), scale)) return false;
  lacks_space_ = lock;
  size_t freed = 0;
  for (const Intent* holder : locks_.YoungerThan(lock->age)) {
    AskToYield(*holder);
    freed += IntentBytes(holder->lock);
    if (freed >= IntentBytes(lock->request)) break;
  }
  return true;
}

void ParkedWrites::AskToYield(const Intent& holder) {
  const TxnPart& part = *holder.lock.part;
  if (host_.listener == nullptr || !holder.lock.HasAge()) return;
  if (asked_.insert(part.attempt).second) host_.listener->OnYieldWanted({part.attempt, part.age.coordinator});
}

bool ParkedWrites::IsClaimed(const WriteKeys& request) const {
  return !claims_->rows.empty() && std::ranges::any_of(request.writes, [&](const WriteKey& step) {
    return NamesAny(step, claims_->rows,
                    [shares = CanShare(request, step)](bool shared) { return !shares || !shared; });
  });
}

bool ParkedWrites::CannotExpectTurn(const LockWaiter& waiter, Instant now) const {
  return waiter.request.HasAge() && now + queue_.ExpectedWait(waiter.position) > waiter.gives_up;
}

std::shared_ptr<void> ParkedWrites::Claim(const WriteKeys& lock) {
  std::vector<decltype(Claims::rows)::iterator> rows;
  rows.reserve(lock.writes.size());
  for (const WriteKey& step : lock.writes)
    rows.push_back(claims_->rows.emplace(RowKey(step.key, step.kind), CanShare(lock, step)));
  const size_t bytes = IntentBytes(lock);
  const auto attempt = claims_->locking.insert(lock.part->attempt);
  claims_->bytes += bytes;
  return {nullptr, [claims = claims_, rows = std::move(rows), attempt, bytes](void*) {
            for (const auto& row : rows) claims->rows.erase(row);
            claims->locking.erase(attempt);
            claims->bytes -= bytes;
            claims->changed = true;
          }};
}

bool ParkedWrites::Wake(Instant now) {
  const bool locks_changed = std::exchange(woken_at_, locks_.changes()) != locks_.changes();
  if (!std::exchange(claims_->changed, false) && !locks_changed) return false;
  if (draining_) {
    for (const Intent* holder : locks_.YoungerThan({})) AskToYield(*holder);
  }
  lacks_space_.reset();
  const size_t before = size();
  Duration turn;
  // The requests that hold nothing go first, which delays no Lock.
  for (const bool locks : {false, true}) {
    for (auto next = queue_.entries().begin(); next != queue_.entries().end();) {
      const Entry& candidate = *next++;
      if ((candidate->request.part != nullptr) != locks || !candidate->behind.expired()) continue;
      if (MustWait(candidate, now)) continue;
      if (!proposals_.HasSpaceFor(candidate->request)) {
        claims_->changed = true;
        return size() < before;
      }
      turn = std::max(turn, now - candidate->reached_front.value_or(now));
      Pass(Entry(candidate));
    }
  }
  if (turn > absl::ZeroDuration()) queue_.RecordTurn(turn);
  return size() < before;
}

void ParkedWrites::Tick(Instant now) {
  if (now >= asks_again_) {
    asks_again_ = now + kAskAgainAfter;
    asked_.clear();
    claims_->changed = true;
    const uint64_t clock = host_.shard_clock->Now(now), patience = absl::ToInt64Milliseconds(kPatienceWithHolders);
    for (const Intent* holder : locks_.YoungerThan({})) {
      if (holder->shares_until != 0 && holder->shares_until <= clock - std::min(clock, patience)) AskToYield(*holder);
    }
  }
  if (size() == 0) return;
  const auto is_late = [now](const LockWaiter& each) { return !each.reply.awaited() || now >= each.gives_up; };
  PromoteOverdue(now);
  RefuseBacklog(now);
  DismissIf([&](const LockWaiter& each) { return is_late(each) && IsLegacyLock(each.request); },
            OnlyProgress(TxnProgress::kBusy));
  DismissIf(is_late, LockedError(shard_));
}

void ParkedWrites::PromoteOverdue(Instant now) {
  std::vector<Entry> overdue;
  for (const Entry& each : queue_.entries()) {
    if (each->request.part == nullptr && each->age != TxnAge() && now - each->since >= kPatienceWithHolders)
      overdue.push_back(each);
  }
  for (const Entry& each : overdue) {
    queue_.Erase(each);
    each->age = {};
    queue_.Insert(each);
    claims_->changed = true;
  }
}

// A client may send a waiting request through a second node too. That takes no turn, and ends with the first.
void ParkedWrites::RefuseBacklog(Instant now) {
  std::set<std::pair<ClientId, uint64_t>> ids;
  const auto is_hopeless = [&](LockWaiter& each) {
    const RequestId& id = each.request.id;
    const bool is_duplicate = id.given() && !ids.emplace(id.client, id.sequence).second;
    const Entry ahead = each.behind.lock();
    if (ahead == nullptr) return false;
    each.position = ahead->position + 1;
    const bool answered = state_.HasAnswered(id), leaves = !answered && CannotExpectTurn(each, now);
    if (answered) {
      each.behind.reset();
      claims_->changed = true;
    }
    if (leaves || answered || is_duplicate) --each.position;  // those behind it move up
    return leaves;
  };
  DismissIf(is_hopeless, ContendedError(shard_));
}

void ParkedWrites::RejectAll(const absl::Status& error) {
  DismissIf([](const LockWaiter&) { return true; }, error);
}

void ParkedWrites::set_draining(bool draining) {
  draining_ = draining;
  claims_->changed = true;
  if (draining)
    DismissIf([](const LockWaiter& each) { return IsLegacyLock(each.request); }, OnlyProgress(TxnProgress::kBusy));
}

void ParkedWrites::CheckInvariants() const {
  queue_.CheckInvariants();
  CHECK(!has_no_claims() || (claims_->rows.empty() && claims_->bytes == 0));
  CHECK(!proposals_.empty() || (has_no_claims() && claims_->ending.empty())) << "a claim ends with its proposal";
  const bool will_wake = claims_->changed || woken_at_ != locks_.changes() || locks_.has_unwritten_releases();
  if (will_wake || size() > Invariants::kMaxRecounted) return;
  for (const Entry& waiter : queue_.entries()) {
    const WriteKeys& request = waiter->request;
    const bool awaits_turn =
        request.part != nullptr && (!waiter->behind.expired() || !lacks_space_.expired() || draining_);
    CHECK(awaits_turn || locks_.Blocks(request) || IsClaimed(request)) << "each waiter has a blocker";
  }
}

}  // namespace troupe::replica
