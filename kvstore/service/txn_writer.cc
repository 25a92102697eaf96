#include "kvstore/service/txn_writer.h"

#include <glog/logging.h>

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/lease_id.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/commands/command.h"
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

bool IsInOneShard(const WriteKeys& request, const ShardMap& map) {
  const ShardId shard = map.ShardOf(request.writes.front().key);
  return std::ranges::all_of(request.writes, [&](const WriteKey& write) { return map.ShardOf(write.key) == shard; });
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
          "the transaction increments a value that is no whole number, or the sum exceeds 64 bits; nothing was done");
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

absl::StatusOr<CrossShardCalls*> TxnWriter::CrossShard(const std::string& what) const {
  if (absl::Status supported = router_.CheckClusterVersion(kTransactionsVersion, what); !supported.ok())
    return supported;
  CHECK(cross_shard_ != nullptr);
  return cross_shard_;
}

void TxnWriter::Write(WriteKeys request, Duration timeout, Done<std::vector<WriteOutcome>> done) {
  const std::vector<uint64_t> leases = LeasesOf(request);
  if (leases.size() > kMaxLeasesPerTxn) {
    return done(absl::InvalidArgumentError(absl::StrCat("a transaction names at most ", kMaxLeasesPerTxn, " leases")));
  }
  // Going by shards instead would let some pairs of unrelated keys pass before the upgrade.
  absl::Status supported = HasOneTag(request)
                               ? router_.CheckClusterVersion(kCoordinationVersion, leases.empty() ? "Txn" : "a lease")
                               : CrossShard("a transaction or atomic batch whose keys have no common {tag}").status();
  if (!supported.ok()) return done(std::move(supported));
  if (leases.empty()) return Commit(std::move(request), timeout, std::move(done));
  CHECK(guards_ != nullptr);
  const Instant deadline = router_.executor().Now() + timeout;
  std::set<std::pair<uint64_t, ShardId>> unguarded;
  for (const WriteKey& write : request.writes) {
    if (write.lease != 0) unguarded.emplace(write.lease, router_.map().ShardOf(write.key));
  }
  std::vector<Future<WriteKey>> guards;
  guards.reserve(unguarded.size());
  for (const auto& [lease, shard] : unguarded) guards.push_back(guards_->GuardFor(lease, shard, timeout));
  auto commit = [this, request = std::move(request), deadline,
                 done = std::move(done)](absl::StatusOr<std::vector<absl::StatusOr<WriteKey>>> all) mutable {
    if (!all.ok()) return done(all.status());
    for (absl::StatusOr<WriteKey>& guard : *all) {
      if (!guard.ok()) return done(guard.status());
      request.writes.push_back(*std::move(guard));
    }
    Commit(std::move(request), deadline - router_.executor().Now(), std::move(done));
  };
  AllOf(std::move(guards)).Then(std::move(commit));
}

void TxnWriter::Commit(WriteKeys request, Duration timeout, Done<std::vector<WriteOutcome>> done) {
  auto finish = [leases = LeasesOf(request),
                 done = std::move(done)](absl::StatusOr<std::vector<WriteOutcome>> outcomes) mutable {
    absl::Status status = outcomes.ok() ? StatusOfRefusal(outcomes->front().refusal, leases) : outcomes.status();
    status.ok() ? done(std::move(outcomes)) : done(std::move(status));
  };
  if (IsInOneShard(request, router_.map())) return router_.Write(std::move(request), timeout).Then(std::move(finish));
  // A shard stores its part in one row.
  if (const size_t bytes = PayloadBytesOf(request); request.all_or_none && bytes > kMaxPageBytes) {
    return finish(absl::InvalidArgumentError(
        absl::StrCat("the batch has ", bytes, " bytes including its conditions; at most ", kMaxPageBytes,
                     " are allowed across shards: compare versions instead of values")));
  }
  cross_shard_->Commit(std::move(request), timeout).Then(std::move(finish));
}

}  // namespace troupe
