#include "kvstore/service/txn_writer.h"

#include <glog/logging.h>

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/keyspace/lease_id.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/commands/judge.h"
#include "kvstore/service/replan.h"
#include "kvstore/service/shard_steps.h"
#include "kvstore/store/fan_in.h"

namespace troupe {
namespace {

constexpr size_t kMaxLeasesPerTxn = 16;

std::vector<uint64_t> LeasesOf(const WriteKeys& request) {
  std::vector<uint64_t> leases;
  for (const WriteKey& write : request.writes) {
    if (write.lease != 0 && std::ranges::find(leases, write.lease) == leases.end()) leases.push_back(write.lease);
  }
  return leases;
}

std::set<std::pair<uint64_t, ShardId>> GuardsNeededBy(const WriteKeys& request, const ShardMap& map) {
  std::set<std::pair<uint64_t, ShardId>> needed;
  for (const WriteKey& write : request.writes) {
    if (write.lease != 0) needed.emplace(write.lease, map.ShardOf(write.key));
  }
  return needed;
}

absl::Status StatusOfRefusal(TxnRefusal refusal, const std::vector<uint64_t>& leases) {
  const auto as_hex = [](std::string* out, uint64_t lease) { out->append(FormatLeaseId(lease)); };
  switch (refusal) {
    case TxnRefusal::kNone:
      return absl::OkStatus();
    case TxnRefusal::kGuardFailed:
      return absl::NotFoundError(absl::StrCat("lease ", absl::StrJoin(leases, " or ", as_hex),
                                              " has ended or never existed; nothing was done; grant a new one"));
    case TxnRefusal::kResultsTooLarge:
      return absl::OutOfRangeError(
          absl::StrCat("the transaction's gets would return more than ", kMaxTxnResultBytes,
                       " bytes; nothing was done; read large values before it, and compare their versions"));
    case TxnRefusal::kRangeTooLarge:
      return absl::OutOfRangeError(absl::StrCat("the transaction's range deletes match more than ", kMaxTxnRangeKeys,
                                                " keys or ", kMaxTxnRangeKeyBytes,
                                                " bytes of keys; nothing was done; use DeleteRange"));
    case TxnRefusal::kCannotAdd:
      return absl::FailedPreconditionError(
          "the transaction increments a value that is not an integer, or the sum exceeds 64 bits; nothing was done");
    case TxnRefusal::kNotANumber:
      return absl::FailedPreconditionError(
          "the transaction compares a number with a value that is not an integer of 64 bits; nothing was done");
    case TxnRefusal::kGuardOutdated:  // CommitWithCurrentGuards has sent the request again
      break;
  }
  return absl::InternalError("the shard refused the transaction for an unknown reason");
}

}  // namespace

absl::Status CheckLeaseAndTtl(uint64_t lease, uint64_t ttl_ms) {
  if (lease > kMaxLeaseId) return absl::InvalidArgumentError("a lease's ID is below 2^63; use one that Grant returned");
  if (lease != 0 && ttl_ms != 0) return absl::InvalidArgumentError("a key may have a TTL or a lease, but not both");
  return absl::OkStatus();
}

bool HasOneTag(const WriteKeys& request) {
  const std::string_view tag = TagOf(request.writes.front().key);
  return std::ranges::all_of(request.writes, [tag](const WriteKey& write) { return TagOf(write.key) == tag; });
}

void TxnWriter::Write(WriteKeys request, Duration timeout, Done<std::vector<WriteOutcome>> done) {
  const std::vector<uint64_t> leases = LeasesOf(request);
  if (leases.size() > kMaxLeasesPerTxn) {
    return done(absl::InvalidArgumentError(absl::StrCat("a transaction names at most ", kMaxLeasesPerTxn, " leases")));
  }
  const bool one_tag = HasOneTag(request);
  auto finish = [leases, done = std::move(done)](absl::StatusOr<std::vector<WriteOutcome>> outcomes) mutable {
    absl::Status status = outcomes.ok() ? StatusOfRefusal(outcomes->front().refusal, leases) : outcomes.status();
    status.ok() ? done(std::move(outcomes)) : done(std::move(status));
  };
  if (one_tag && leases.empty()) return router_.Write(std::move(request), timeout).Then(std::move(finish));
  std::shared_ptr<void> id = router_.AssignId(request);
  auto pass = [this, request = std::make_shared<const WriteKeys>(std::move(request)), id = std::move(id)](
                  const ShardMap& map, Duration left) { return CommitWithCurrentGuards(request, map, left); };
  Replan<std::vector<WriteOutcome>>(router_, router_.executor().Now() + timeout, std::move(pass))
      .Then(std::move(finish));
}

// A cleanup deletes each row at most once, and the guard of a lease that has ended fails for good. So this loop ends.
Future<std::vector<WriteOutcome>> TxnWriter::CommitWithCurrentGuards(const std::shared_ptr<const WriteKeys>& request,
                                                                     const ShardMap& map, Duration timeout) {
  const Instant deadline = router_.executor().Now() + timeout;
  auto [outcomes, reply] = MakeFuture<std::vector<WriteOutcome>>();
  auto check = [this, request, map, deadline,
                reply = std::move(reply)](absl::StatusOr<std::vector<WriteOutcome>> answer) mutable {
    if (!answer.ok() || answer->front().refusal != TxnRefusal::kGuardOutdated) return reply(std::move(answer));
    for (const auto& [lease, shard] : GuardsNeededBy(*request, map)) guards_->ForgetGuard(lease, shard);
    CommitWithCurrentGuards(request, map, deadline - router_.executor().Now()).Then(std::move(reply));
  };
  GuardAndCommit(*request, map, timeout).Then(std::move(check));
  return std::move(outcomes);
}

Future<std::vector<WriteOutcome>> TxnWriter::GuardAndCommit(WriteKeys request, const ShardMap& map, Duration timeout) {
  const std::set<std::pair<uint64_t, ShardId>> unguarded = GuardsNeededBy(request, map);
  if (unguarded.empty()) return Commit(std::move(request), map, timeout);
  CHECK(guards_ != nullptr);
  const Instant deadline = router_.executor().Now() + timeout;
  std::vector<Future<WriteKey>> guards;
  guards.reserve(unguarded.size());
  for (const auto& [lease, shard] : unguarded) guards.push_back(guards_->GuardFor(lease, shard, timeout));
  auto [outcomes, reply] = MakeFuture<std::vector<WriteOutcome>>();
  auto commit = [this, request = std::move(request), map, deadline,
                 reply = std::move(reply)](absl::StatusOr<std::vector<absl::StatusOr<WriteKey>>> all) mutable {
    if (!all.ok()) return reply(all.status());
    for (absl::StatusOr<WriteKey>& guard : *all) {
      if (!guard.ok()) return reply(guard.status());
      request.writes.push_back(*std::move(guard));
    }
    Commit(std::move(request), map, deadline - router_.executor().Now()).Then(std::move(reply));
  };
  AllOf(std::move(guards)).Then(std::move(commit));
  return std::move(outcomes);
}

Future<std::vector<WriteOutcome>> TxnWriter::Commit(WriteKeys request, const ShardMap& map, Duration timeout) {
  if (const std::optional<ShardId> shard = OnlyShardOf(request, map)) {
    return router_.WriteToShard(*shard, std::move(request), timeout);
  }
  // A shard stores its part in one row, which must fit into a frame together with a piece of a snapshot.
  if (request.all_or_none && PayloadBytesOf(request) > kMaxPageBytes) {
    HashComparedValues(request);
  }
  return cross_shard_->Commit(std::move(request), map, timeout);
}

}  // namespace troupe
