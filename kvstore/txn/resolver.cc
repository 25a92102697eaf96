#include "kvstore/txn/resolver.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/split_error.h"
#include "kvstore/store/fan_in.h"

namespace troupe::txn {
namespace {

constexpr uint32_t kFenceGroups = 256;
constexpr size_t kMaxResolving = 2048;
// Well before the decisions are overdue.
constexpr Duration kForgetDelay = absl::Milliseconds(400);

// For the answers to Finish or Release. A sealed shard has no intents, so its SplitError is as good as kNoIntent.
absl::Status FirstError(const std::vector<absl::StatusOr<Outcomes>>& answers) {
  absl::Status status;
  for (const absl::StatusOr<Outcomes>& answer : answers) {
    if (!IsSplit(answer.status())) status.Update(answer.status());
  }
  return status;
}

}  // namespace

Resolver::Resolver(Cluster& cluster, Router& router, const CoordinatorLink& coordinators, AttemptTable& own_attempts)
    : router_(router),
      coordinators_(coordinators),
      own_attempts_(own_attempts),
      group_(SlotOf(cluster.self().name) % kFenceGroups),
      runner_(cluster.system(), 2 * kMaxResolving) {}

TxnAttempt Resolver::NewAttempt(ShardId home, ClientId random) {
  MutexLock lock(mutex_);
  return {home, group_, fence_versions_[home], random};
}

void Resolver::OnAttemptOverdue(ShardId shard, const UnfinishedAttempt& overdue) {
  const std::optional<TxnAttempt> attempt = TxnAttempt::Parse(overdue.name);
  if (!attempt.has_value() || !router_.map().IsValid(attempt->home)) return;
  const std::pair job(shard, overdue);
  {
    MutexLock lock(mutex_);
    if (resolving_.size() >= kMaxResolving || !resolving_.insert(job).second) return;
  }
  runner_.Start(ClearOverdue(shard, *attempt, overdue), router_.executor().Now() + kMaxTimeout)
      .Then([this, job](const absl::StatusOr<bool>& cleared) {
        if (cleared.value_or(false)) ++resolved_;
        MutexLock lock(mutex_);
        resolving_.erase(job);
      });
}

Task<bool> Resolver::ClearOverdue(ShardId shard, TxnAttempt attempt, UnfinishedAttempt overdue) {
  if (!overdue.coordinator.empty()) {
    const absl::StatusOr<AttemptState> answer = co_await coordinators_.StateOf(overdue);
    const AttemptState state = answer.value_or(AttemptState::kUnknown);
    if (state == AttemptState::kRunning) co_return false;
    if (state == AttemptState::kEnded) {
      Future<Outcomes> sent = Release(shard, attempt, "");
      const absl::StatusOr<Outcomes> released = co_await std::move(sent);
      co_return HasProgress(released, TxnProgress::kDone);
    }
    CancelWaitingLocks(shard, overdue.coordinator);
  }
  const TxnCall call{router_.executor().Now() + kDefaultTimeout};
  Task<absl::Status> clear = overdue.decided ? FollowDecision(attempt, {}, call) : Resolve(attempt, {shard}, call);
  const absl::Status cleared = co_await std::move(clear);
  co_return cleared.ok();
}

// It releases an attempt that does not exist. If the coordinator lives after all, its requests return to their places.
void Resolver::CancelWaitingLocks(ShardId shard, const std::string& coordinator) {
  const TxnPart part{.phase = TxnPart::Phase::kRelease, .attempt = TxnAttempt().Name(), .age = {0, coordinator}};
  (void)router_.WritePart(shard, {.part = std::make_shared<TxnPart>(part)}, kDefaultTimeout);
}

Task<absl::Status> Resolver::Resolve(TxnAttempt attempt, std::vector<ShardId> locked, TxnCall call) {
  const absl::Status fenced = co_await MoveFence(attempt, call);
  if (!fenced.ok()) co_return fenced;
  co_return co_await FollowDecision(attempt, std::move(locked), call);
}

Task<absl::Status> Resolver::MoveFence(TxnAttempt attempt, TxnCall call) {
  const uint64_t version = attempt.fence_version;
  WriteKeys request = OneWrite({.key = RowsOf(attempt.home).FenceKey(attempt.group),
                                .value = "",
                                .condition = version == 0 ? Condition::IfAbsent() : Condition::IfVersion(version),
                                .kind = SystemKind::kTxn});
  request.traceparent = call.traceparent;
  const absl::StatusOr<Outcomes> outcomes = co_await router_.Write(std::move(request), Left(call));
  if (!outcomes.ok() || attempt.group != group_) co_return outcomes.status();
  const WriteOutcome& fence = outcomes->front();
  const uint64_t moved = fence.condition_held ? fence.version : fence.before.value_or(Record()).version;
  {
    MutexLock lock(mutex_);
    fence_versions_[attempt.home] = moved;
  }
  // These would wait for their turns only to have their Commits refused.
  own_attempts_.YieldIf([&](const AttemptTable::Locking& each) {
    return each.attempt.home == attempt.home && each.attempt.fence_version < moved;
  });
  co_return absl::OkStatus();
}

Task<absl::Status> Resolver::FollowDecision(TxnAttempt attempt, std::vector<ShardId> locked, TxnCall call) {
  ReadKey read{.key = RowsOf(attempt.home).DecisionKey(attempt.Name()),
               .kind = SystemKind::kTxn,
               .traceparent = call.traceparent};
  const absl::StatusOr<KeyReading> row = co_await router_.Read(std::move(read), Left(call));
  if (!row.ok()) co_return row.status();
  if (row->record.has_value()) {
    std::optional<TxnPart> commit = DecodeDecision(row->record->value);
    if (!commit.has_value()) co_return absl::DataLossError("the decision of a transaction is malformed");
    // A recovery may have undone the splits that made the last of its shards.
    std::vector<ShardId>& shards = commit->other_shards;
    while (!shards.empty() && shards.back() >= router_.map().end()) {
      Future<ShardMap> pending = router_.ConfirmShardCount(router_.map().FirstSizeWith(shards.back()), Left(call));
      const absl::StatusOr<ShardMap> confirmed = co_await std::move(pending);
      if (!absl::IsInvalidArgument(confirmed.status())) break;
      shards.pop_back();
    }
    const auto answers = co_await Finish(attempt, *commit, call);
    co_return answers.ok() ? FirstError(*answers) : answers.status();
  }
  std::vector<Future<Outcomes>> releases;
  releases.reserve(locked.size());
  for (const ShardId shard : locked) releases.push_back(Release(shard, attempt, call.traceparent));
  const auto answers = co_await AllOf(std::move(releases));
  co_return answers.ok() ? FirstError(*answers) : answers.status();
}

Task<std::vector<absl::StatusOr<Outcomes>>> Resolver::Finish(TxnAttempt attempt, TxnPart commit, TxnCall call) {
  WriteKeys finish{.traceparent = call.traceparent};
  finish.part = std::make_shared<TxnPart>(
      TxnPart{.phase = TxnPart::Phase::kFinish, .attempt = commit.attempt, .verdict = commit.verdict});
  std::vector<Future<Outcomes>> sent;
  sent.reserve(commit.other_shards.size());
  for (const ShardId shard : commit.other_shards) sent.push_back(router_.WritePart(shard, finish, Left(call)));
  auto answers = co_await AllOf(std::move(sent));
  if (answers.ok() && FirstError(*answers).ok()) Forget(attempt);
  co_return std::move(answers);
}

Future<Outcomes> Resolver::Release(ShardId shard, const TxnAttempt& attempt, const std::string& traceparent) {
  const auto part = std::make_shared<TxnPart>(TxnPart{.phase = TxnPart::Phase::kRelease, .attempt = attempt.Name()});
  return router_.WritePart(shard, {.traceparent = traceparent, .part = part}, kDefaultTimeout);
}

void Resolver::Forget(const TxnAttempt& attempt) {
  ReleasableMutexLock lock(mutex_);
  const bool is_first = finished_.empty();
  finished_[attempt.home].push_back(attempt.Name());
  lock.Unlock();
  if (is_first) (void)runner_.Start(DeleteDecisionsSoon(), router_.executor().Now() + kMaxTimeout);
}

// A decision that this fails to delete becomes overdue.
Task<absl::Status> Resolver::DeleteDecisionsSoon() {
  co_await SleepUntil(router_.executor(), router_.executor().Now() + kForgetDelay);
  std::map<ShardId, std::vector<std::string>> finished;
  {
    MutexLock lock(mutex_);
    finished.swap(finished_);
  }
  for (const auto& [home, attempts] : finished) {
    const TxnRows rows = RowsOf(home);
    for (size_t first = 0; first < attempts.size(); first += kMaxBatchKeys) {
      WriteKeys deletes;
      for (size_t i = first; i < std::min(first + kMaxBatchKeys, attempts.size()); ++i) {
        deletes.writes.push_back({.key = rows.DecisionKey(attempts[i]), .kind = SystemKind::kTxn});
      }
      // Repeating it is harmless, so it needs no request ID.
      const ShardId shard = router_.map().ShardOf(deletes.writes.front().key);
      (void)router_.WritePart(shard, std::move(deletes), kDefaultTimeout);
    }
  }
  co_return absl::OkStatus();
}

}  // namespace troupe::txn
