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

// A request to yield may be lost, so it is repeated at this interval.
constexpr Duration kAskAgainAfter = absl::Milliseconds(250);
// The LockWaiter::position of a Lock that waits behind no other waiter.
constexpr size_t kFrontOfLockQueue = 1;

}  // namespace

void ParkedWrites::Add(WriteKeys&& request, Reply<Outcomes>&& reply, Instant now, bool applied_earlier_terms) {
  if (request.part != nullptr && !request.Is(TxnPart::Phase::kLock))
    return AddEnd(std::move(request), std::move(reply), applied_earlier_terms);
  // The waiters that an end has just freed go first, or a stream of new requests could starve them.
  if (size() > 0) Wake(now);
  if (request.part == nullptr && !locks_.Blocks(request) && !IsClaimed(request)) {
    return proposals_.Add(std::move(request), std::move(reply), /*claim=*/nullptr, /*intent=*/nullptr,
                          /*may_overtake=*/true);
  }
  const Entry waiter = MakeWaiter(std::move(request), std::move(reply), now);
  if (MustWait(waiter, now)) {
    Park(waiter, now);
  } else {
    Pass(waiter);
  }
}

ParkedWrites::Entry ParkedWrites::MakeWaiter(WriteKeys&& request, Reply<Outcomes>&& reply, Instant now) {
  // The clock counts milliseconds. Rounding up makes the waiter younger than the transactions that began in this one.
  TxnAge age = request.HasAge() ? request.part->age : TxnAge{TxnAge::MicrosAt(host_.clock->Now(now) + 1)};
  const Duration timeout = reply.deadline() == Instant::Never() ? kMaxTimeout : reply.deadline() - now;
  // A waiter gives up before its deadline, so that its caller learns the outcome instead of timing out.
  const Instant gives_up = now + (timeout - std::max(TimeToCommit(timeout), kDeadlineMargin));
  return std::make_shared<LockWaiter>(LockWaiter{.request = std::move(request),
                                                 .reply = std::move(reply),
                                                 .age = std::move(age),
                                                 .arrival = ++arrivals_,
                                                 .since = now,
                                                 .gives_up = gives_up});
}

void ParkedWrites::AddEnd(WriteKeys&& request, Reply<Outcomes>&& reply, bool applied_earlier_terms) {
  const TxnPart& part = *request.part;
  const Intent* const intent = locks_.Find(part.attempt);
  const bool releases = part.phase == TxnPart::Phase::kRelease;
  if (releases) {
    const bool cancelled = CancelWaitingLocks(part);
    // If the attempt's Lock never reached the log, there is nothing to release, and no log entry is needed.
    if (cancelled && applied_earlier_terms && intent == nullptr && !claims_->locking.contains(part.attempt)) {
      return reply(OnlyProgress(TxnProgress::kNoIntent));
    }
  }
  ClaimGuard claim = ClaimEnd(part.attempt);
  const WriteKeys* const steps_to_run = intent != nullptr && !releases ? &intent->lock : nullptr;
  proposals_.Add(std::move(request), std::move(reply), std::move(claim), steps_to_run);
  // The holder counts as gone from now on, so its waiters can follow the end in the same log entry.
  claims_->changed = true;
}

bool ParkedWrites::CancelWaitingLocks(const TxnPart& release) {
  const auto is_cancelled = [&release](const LockWaiter& each) {
    if (each.request.part == nullptr) return false;
    // A Release that names a coordinator cancels all of that coordinator's Locks.
    return each.request.part->attempt == release.attempt ||
           (each.request.HasAge() && each.age.coordinator == release.age.coordinator);
  };
  return DismissIf(is_cancelled, OnlyProgress(TxnProgress::kBusy));
}

void ParkedWrites::Park(const Entry& waiter, Instant now) {
  if (Invariants::enabled()) {
    CHECK(waiter->request.part == nullptr || waiter->request.Is(TxnPart::Phase::kLock)) << "an end never waits";
  }
  if (CannotExpectTurn(*waiter, now)) return Dismiss(waiter, ContendedError(shard_));
  if (host_.tracer != nullptr) waiter->span = host_.tracer->Start(waiter->request.traceparent, "txn.wait");
  queue_.Insert(waiter);
  kLockedRequests.Report(queue_.entries().size(), kMaxWaitingWrites * host_.scale.requests, shard_);
  kLockedRequests.Report(queue_.bytes(), kMaxWaitingWriteBytes * host_.scale.memory, shard_);
  while (queue_.Overflows(host_.scale)) {
    const Entry youngest = *queue_.entries().rbegin();  // a copy, because Dismiss erases the queue's pointer
    Dismiss(youngest, BusyError(shard_));
  }
}

void ParkedWrites::Pass(const Entry& waiter) {
  queue_.Erase(waiter);
  waiter->span.End();
  PassOn(std::move(waiter->request), std::move(waiter->reply));
}

void ParkedWrites::PassOn(WriteKeys&& request, Reply<Outcomes>&& reply) {
  // The retry of a committed transaction only fetches its outcomes. It locks nothing, so nobody should wait for it.
  const bool takes_locks = request.Is(TxnPart::Phase::kLock) && !state_.HasAnswered(request.id);
  ClaimGuard claim = takes_locks ? ClaimRows(request) : nullptr;
  proposals_.Add(std::move(request), std::move(reply), std::move(claim));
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
  // The retry of a committed request gets its stored outcomes, whoever holds its rows now.
  if (state_.HasAnswered(request.id)) return false;
  // A plain write takes no locks, so it can neither starve a waiter nor hold up a drain, and needs no space for an
  // intent.
  if (request.part == nullptr) return WaitsForHolders(waiter, now);
  // A repeated Lock only fetches its vote, and must not wait for its own locks.
  if (locks_.Find(request.part->attempt) != nullptr) return false;
  // A Lock waits behind the older waiters that it conflicts with, which it could otherwise starve.
  const Entry ahead = queue_.Ahead(waiter);
  waiter->behind = ahead;
  if (ahead != nullptr) {
    waiter->position = ahead->position + 1;
    return true;
  }
  // A turn is timed from here, and only for a Lock that was behind another. ExpectedWait multiplies a turn by the
  // position, so a turn that included the time further back would count that wait twice.
  if (waiter->position > kFrontOfLockQueue) waiter->reached_front = now;
  waiter->position = kFrontOfLockQueue;
  // If younger Locks took the space as it became free, small intents could keep a large one out forever.
  if (const Entry first = lacks_space_.lock(); first != nullptr && WaitQueue::OldestFirst()(first, waiter)) return true;
  // A drain ends only when no intent is left, so new Locks could prolong it forever.
  return draining_ || WaitsForHolders(waiter, now) || WaitsForSpace(waiter);
}

bool ParkedWrites::WaitsForHolders(const Entry& waiter, Instant now) {
  std::vector<const Intent*> younger;
  const auto is_older = [&](const Intent& holder) {
    // The end of this holder is queued, so its rows are free by the time that the waiter is applied.
    if (IsEnding(holder)) return false;
    if (holder.lock.part->age <= waiter->age) return true;
    younger.push_back(&holder);
    return false;
  };
  // While an older holder blocks the waiter, nobody is asked to yield: the younger holders may finish meanwhile.
  if (locks_.AnyBlocker(waiter->request, is_older)) return true;
  // Park is about to refuse a new Lock that cannot expect its turn, so holders would yield to it for nothing.
  if (!CannotExpectTurn(*waiter, now) || queue_.entries().contains(waiter)) {
    for (const Intent* holder : younger) AskToYield(*holder);
  }
  return !younger.empty() || IsClaimed(waiter->request);
}

bool ParkedWrites::WaitsForSpace(const Entry& lock) {
  // This is the host's scale, so a leader with little memory admits less than the state machine would. The Locks on
  // their way through the log count too, because they take their space first.
  const LimitScale scale = state_.applied().scaled_limits ? host_.scale : LimitScale();
  if (locks_.HasSpaceFor(claims_->locking.size() + 1, claims_->bytes + IntentBytes(lock->request), scale)) return false;
  lacks_space_ = lock;
  // The youngest holders are asked first, and only as many as this Lock needs.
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
  // An intent that was stored below cluster version 12 has no age, and no coordinator to ask. Its resolver ends it.
  if (host_.listener == nullptr || !holder.lock.HasAge()) return;
  if (asked_.insert(part.attempt).second) host_.listener->OnYieldWanted({part.attempt, part.age.coordinator});
}

bool ParkedWrites::IsClaimed(const WriteKeys& request) const {
  return !claims_->rows.empty() && std::ranges::any_of(request.writes, [&](const WriteKey& step) {
    const bool step_shares = CanShare(request, step);
    const auto conflicts = [step_shares](bool claim_shares) { return !step_shares || !claim_shares; };
    return NamesAny(step, claims_->rows, conflicts);
  });
}

bool ParkedWrites::CannotExpectTurn(const LockWaiter& waiter, Instant now) const {
  return waiter.request.HasAge() && now + queue_.ExpectedWait(waiter.position) > waiter.gives_up;
}

ParkedWrites::ClaimGuard ParkedWrites::ClaimRows(const WriteKeys& lock) {
  std::vector<decltype(Claims::rows)::iterator> rows;
  rows.reserve(lock.writes.size());
  for (const WriteKey& step : lock.writes)
    rows.push_back(claims_->rows.emplace(RowKey(step.key, step.kind), CanShare(lock, step)));
  const size_t bytes = IntentBytes(lock);
  const auto attempt = claims_->locking.insert(lock.part->attempt);
  claims_->bytes += bytes;
  auto release = [claims = claims_, rows = std::move(rows), attempt, bytes](void*) {
    for (const auto& row : rows) claims->rows.erase(row);
    claims->locking.erase(attempt);
    claims->bytes -= bytes;
    claims->changed = true;
  };
  return ClaimGuard(nullptr, std::move(release));
}

ParkedWrites::ClaimGuard ParkedWrites::ClaimEnd(const std::string& attempt) {
  const auto ending = claims_->ending.insert(attempt);
  return ClaimGuard(nullptr, [claims = claims_, ending](void*) { claims->ending.erase(ending); });
}

bool ParkedWrites::Wake(Instant now) {
  if (!claims_->changed && woken_at_ == locks_.changes()) return false;
  claims_->changed = false;
  woken_at_ = locks_.changes();
  if (draining_) {
    // Every holder that can yield is younger than the empty age.
    for (const Intent* holder : locks_.YoungerThan(TxnAge())) AskToYield(*holder);
  }
  lacks_space_.reset();
  const size_t before = size();
  Duration longest_turn;
  // Plain writes go first. They hold nothing, so that delays no Lock.
  const bool had_space =
      PassUnblocked(WaiterKind::kPlainWrite, now, longest_turn) && PassUnblocked(WaiterKind::kLock, now, longest_turn);
  if (!had_space) {
    // Nothing tells this class when the ProposalQueue has space again, so the next Wake must look.
    claims_->changed = true;
  } else if (longest_turn > absl::ZeroDuration()) {
    queue_.RecordTurn(longest_turn);
  }
  return size() < before;
}

bool ParkedWrites::PassUnblocked(WaiterKind kind, Instant now, Duration& longest_turn) {
  for (auto next = queue_.entries().begin(); next != queue_.entries().end();) {
    const Entry& candidate = *next++;
    const WaiterKind candidate_kind = candidate->request.part == nullptr ? WaiterKind::kPlainWrite : WaiterKind::kLock;
    if (candidate_kind != kind || !candidate->behind.expired()) continue;
    if (MustWait(candidate, now)) continue;
    // A full ProposalQueue would reject the request, after all its waiting.
    if (!proposals_.HasSpaceFor(candidate->request)) return false;
    longest_turn = std::max(longest_turn, now - candidate->reached_front.value_or(now));
    Pass(Entry(candidate));  // a copy, because Pass erases the queue's pointer
  }
  return true;
}

void ParkedWrites::Tick(Instant now) {
  if (now >= asks_again_) {
    asks_again_ = now + kAskAgainAfter;
    asked_.clear();
    claims_->changed = true;  // the next Wake repeats the requests to yield
    AskHoldersOfExpiredKeysToYield(now);
  }
  if (size() == 0) return;
  const auto is_late = [now](const LockWaiter& each) { return !each.reply.awaited() || now >= each.gives_up; };
  PromoteOverdue(now);
  RefuseBacklog(now);
  DismissIf(is_late, LockedError(shard_));
}

// A key that has expired is not deleted while a holder shares it. No waiter stands for that expiry, so nothing else
// would ask the holder to yield.
void ParkedWrites::AskHoldersOfExpiredKeysToYield(Instant now) {
  const uint64_t clock = host_.shard_clock->Now(now);
  const uint64_t patience = absl::ToInt64Milliseconds(kPatienceWithHolders);
  const uint64_t overdue_up_to = clock - std::min(clock, patience);
  for (const Intent* holder : locks_.YoungerThan(TxnAge())) {
    if (holder->shares_until != 0 && holder->shares_until <= overdue_up_to) AskToYield(*holder);
  }
}

// An older holder may itself be far back in the queue of another key. So a plain write that has waited long enough
// gets the oldest possible age, which makes its holders yield.
void ParkedWrites::PromoteOverdue(Instant now) {
  std::vector<Entry> overdue;
  for (const Entry& each : queue_.entries()) {
    if (each->request.part == nullptr && each->age != TxnAge() && now - each->since >= kPatienceWithHolders)
      overdue.push_back(each);
  }
  for (const Entry& each : overdue) {
    // The queue is ordered by age, so the age must not change while the waiter is in it.
    queue_.Erase(each);
    each->age = TxnAge();
    queue_.Insert(each);
    claims_->changed = true;
  }
}

// Recounts the position of each Lock that waits behind another, and refuses those that cannot expect their turn in
// time. It visits the oldest first, so the position of the waiter ahead is up to date.
void ParkedWrites::RefuseBacklog(Instant now) {
  std::set<std::pair<ClientId, uint64_t>> ids;
  const auto is_hopeless = [&](LockWaiter& each) {
    const RequestId& id = each.request.id;
    // A client may send a waiting request through a second node too. The duplicate ends together with the first.
    const bool is_duplicate = id.given() && !ids.emplace(id.client, id.sequence).second;
    const Entry ahead = each.behind.lock();
    if (ahead == nullptr) return false;
    each.position = ahead->position + 1;
    const bool answered = state_.HasAnswered(id);
    const bool leaves = !answered && CannotExpectTurn(each, now);
    if (answered) {
      // It only has to fetch its outcomes now, but Wake skips a waiter that is behind another.
      each.behind.reset();
      claims_->changed = true;
    }
    // These take no turn, so the waiters behind them move up.
    if (leaves || answered || is_duplicate) --each.position;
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
