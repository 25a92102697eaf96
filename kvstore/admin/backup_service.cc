#include "kvstore/admin/backup_service.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/admin/backup_positions.h"
#include "kvstore/admin/backup_tracking.h"
#include "kvstore/admin/restore_mark.h"
#include "kvstore/admin/verification.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/content_hash.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/kv_wire.h"
#include "kvstore/service/replan.h"
#include "kvstore/service/snapshot_keeper.h"
#include "kvstore/service/system_rows.h"
#include "kvstore/store/fan_in.h"
#include "kvstore/store/raise_revision.h"
#include "kvstore/store/store.h"

namespace troupe {
namespace {

constexpr uint64_t kMaxVersion = uint64_t{1} << 62;
// Leaves room for the versions of a restored cluster to be restored again.
constexpr uint64_t kMaxOldRevision = kMaxVersion / 2;
// A cursor is a key and a few bytes before it.
constexpr size_t kMaxPassCursorBytes = kMaxKeyBytes + 64;
// What an answer needs to be back before its caller gives up.
constexpr Duration kWayBack = absl::Seconds(1);
Duration LeaveWayBack(Duration timeout) { return std::max(timeout - kWayBack, timeout / 2); }

// A shard that went on from the highest number would begin again at 0.
absl::Status CheckRestoredVersion(uint64_t version) {
  if (version != 0 && version <= kMaxVersion) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("a key of a backup has a version from 1 to ", kMaxVersion));
}

absl::StatusOr<SystemKind> KindFromRequest(uint32_t kind) {
  if (!IsKnownKind(kind)) {
    return absl::InvalidArgumentError(
        absl::StrCat("this node does not know system rows of kind ", kind, "; upgrade the cluster"));
  }
  if (!IsTransient(static_cast<SystemKind>(kind))) return static_cast<SystemKind>(kind);
  return absl::InvalidArgumentError(absl::StrCat("system rows of kind ", kind, " are never part of a backup"));
}

absl::StatusOr<std::vector<KeyRecord>> RowsFromRequest(
    const google::protobuf::RepeatedPtrField<kv::v1::SystemRow>& wire) {
  std::vector<KeyRecord> rows;
  for (const kv::v1::SystemRow& row : wire) {
    const absl::StatusOr<SystemKind> kind = KindFromRequest(row.kind());
    if (!kind.ok()) return kind.status();
    if (*kind == SystemKind::kEtcd) return absl::InvalidArgumentError("keyspaces are restored with LoadKeyspace");
    if (absl::Status valid = CheckRestoredVersion(row.version()); !valid.ok()) return valid;
    rows.push_back({.key = row.key(), .record = {row.value(), row.version()}, .kind = *kind});
  }
  return rows;
}

absl::Status StatusOfRaise(const absl::StatusOr<std::vector<WriteOutcome>>& outcomes, const std::string& key) {
  if (!outcomes.ok() || outcomes->front().condition_held) return outcomes.status();
  return absl::FailedPreconditionError(
      absl::StrCat("the key ", KeyForPeople(key), " is in the way of raising its shard's revision; delete it"));
}

absl::StatusOr<WriteKeys> WritesOf(const kv::v1::RestoreKeysRequest& request) {
  WriteKeys writes;
  size_t bytes = 0;
  for (const kv::v1::BackupKey& key : request.keys()) {
    absl::Status valid = CheckKey(key.key());
    if (valid.ok()) valid = CheckValue(key.value());
    if (valid.ok()) valid = CheckTtl(key.ttl_ms());
    if (valid.ok()) valid = CheckRestoredVersion(key.version());
    if (!valid.ok()) return valid;
    bytes += key.key().size() + key.value().size();
    writes.writes.push_back(
        {.key = key.key(), .value = key.value(), .ttl_ms = key.ttl_ms(), .restored_version = key.version()});
    if (request.only_missing()) writes.writes.back().condition = Condition::IfAbsent();
  }
  if (writes.writes.empty() || writes.writes.size() > kMaxBatchKeys || bytes > kMaxPageBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("1 to ", kMaxBatchKeys, " keys are restored at once, with ", kMaxPageBytes, " bytes at most"));
  }
  return writes;
}

// Enough of a backup's key to compare it with one that the cluster has kept.
struct KeyFingerprint {
  uint64_t version = 0;
  size_t value_bytes = 0;
  uint64_t checksum = 0;

  // An outcome leaves a large value out.
  bool Matches(const WriteOutcome& kept) const {
    return kept.before.has_value() && kept.before->version == version && kept.before_bytes == value_bytes &&
           (kept.before->value.empty() || ChecksumOf(kept.before->value) == checksum);
  }
};

// `counted` has one element for each outcome, or none.
absl::StatusOr<kv::v1::RestoreKeysResponse> CountRestoredKeys(const std::vector<KeyFingerprint>& counted,
                                                              const Router::Ends& ends) {
  for (const absl::StatusOr<WriteOutcome>& end : ends) {
    if (!end.ok()) return end.status();
  }
  kv::v1::RestoreKeysResponse counts;
  for (size_t i = 0; i < counted.size(); ++i) {
    if (ends[i]->condition_held) {
      counts.set_written(counts.written() + 1);
      continue;
    }
    counts.set_kept(counts.kept() + 1);
    if (!counted[i].Matches(*ends[i])) counts.set_differing(counts.differing() + 1);
  }
  return counts;
}

struct HeldBuckets {
  bool Contains(uint32_t bucket) const { return bucket - first < count; }

  ShardId shard = 0;
  uint32_t first = 0;
  uint32_t count = 0;
};

// The buckets whose keys may be read from a moment.
absl::StatusOr<HeldBuckets> BucketsOfMoment(const Router& router, uint64_t moment) {
  const absl::StatusOr<ShardId> shard = ShardOfMoment(router.routes(), moment);
  if (!shard.ok()) return shard.status();
  const SlotRange slots = router.map().RangeOf(*shard);
  const auto first = static_cast<uint32_t>(slots.first / kSlotsPerBucket);
  return HeldBuckets{*shard, first, static_cast<uint32_t>(slots.last / kSlotsPerBucket) - first + 1};
}

// Checks what the requests of a pass over a shard have in common.
absl::StatusOr<HeldBuckets> BucketsOfPass(const Router& router, uint64_t moment, const std::string& cursor) {
  if (cursor.size() > kMaxPassCursorBytes) {
    return absl::InvalidArgumentError("the cursor is too long; pass that of the previous response");
  }
  return BucketsOfMoment(router, moment);
}

kv::v1::HoldShardResponse HeldShardOf(const ScanResult& scan, SlotRange slots) {
  kv::v1::HoldShardResponse response;
  response.set_moment(scan.view);
  response.set_revision(scan.revision);
  response.set_first_bucket(slots.first / kSlotsPerBucket);
  response.set_last_bucket(slots.last / kSlotsPerBucket);
  response.set_has_system_rows(scan.has_system_rows);
  response.set_clock(scan.clock);
  if (scan.changes.offset != 0) {
    response.mutable_position()->set_offset(scan.changes.offset);
    response.mutable_position()->set_stamp(scan.changes.stamp);
  }
  return response;
}

void MoveKey(KeyRecord& from, uint64_t clock, kv::v1::BackupKey& to) {
  to.set_key(std::move(from.key));
  to.set_value(std::move(from.record.value));
  to.set_version(from.record.version);
  to.set_ttl_ms(from.record.TtlAt(clock));
}

void MoveSystemRow(KeyRecord& from, kv::v1::SystemRow& to) {
  to.set_kind(static_cast<uint32_t>(from.kind));
  to.set_key(std::move(from.key));
  to.set_value(std::move(from.record.value));
  to.set_version(from.record.version);
}

bool IsRestoreMark(const KeyRecord& row) { return row.kind == SystemKind::kActor && row.key == kRestoreMarkKey; }

kv::v1::ReadChangedRowsResponse ChangedRowsResponseOf(BucketPart part) {
  kv::v1::ReadChangedRowsResponse response;
  response.set_cursor(std::move(part.next));
  for (KeyRecord& each : part.records) {
    if (IsRestoreMark(each)) continue;
    // A full read leaves out the keys that have expired or have a lease, so their earlier values must go.
    if (each.record.version == 0 || each.record.HasEnded(part.clock) || each.record.lease() != 0) {
      each.record = {};
      MoveSystemRow(each, *response.add_deleted());
    } else if (each.kind == SystemKind::kNone) {
      MoveKey(each, part.clock, *response.add_keys());
    } else {
      MoveSystemRow(each, *response.add_rows());
    }
  }
  return response;
}

void MoveKeysToResponse(BucketPart& part, kv::v1::ReadShardResponse& response) {
  for (KeyRecord& each : part.records) {
    if (each.record.HasEnded(part.clock)) continue;
    // A backup has no leases, so it would restore such a key as a permanent one.
    if (each.record.lease() != 0) {
      response.set_leased_keys(response.leased_keys() + 1);
      continue;
    }
    MoveKey(each, part.clock, *response.add_keys());
  }
}

absl::StatusOr<kv::v1::ReadSystemRowsResponse> SystemRowsResponseOf(BucketPart part, bool with_keyspaces) {
  kv::v1::ReadSystemRowsResponse response;
  response.set_more(part.more);
  for (KeyRecord& each : part.records) {
    if (IsRestoreMark(each)) continue;
    // A client that does not expect these would store them as actors' rows.
    if (each.kind == SystemKind::kEtcd && !with_keyspaces) {
      return absl::FailedPreconditionError(
          "the cluster has etcd keyspaces, which this client does not back up; set with_keyspaces");
    }
    MoveSystemRow(each, *response.add_rows());
  }
  return response;
}

kv::v1::VerifyShardResponse VerifyResponseOf(const VerifiedShard& verified, ShardMap map, ShardId shard) {
  kv::v1::VerifyShardResponse response;
  response.set_keys(verified.total.keys);
  response.set_bytes(verified.total.bytes);
  response.set_place(PlaceOfIndex(map, verified.place));
  response.set_shard_id(shard);
  response.set_first_bucket(map.RangeOf(shard).first / kSlotsPerBucket);
  response.set_last_bucket(map.RangeOf(shard).last / kSlotsPerBucket);
  response.set_shards(static_cast<uint32_t>(map.size()));
  for (const VerifiedCopy& copy : verified.copies) {
    kv::v1::VerifyShardResponse::Copy& out = *response.add_copies();
    out.set_node(copy.node);
    if (!copy.status.ok()) out.set_error(std::string(copy.status.message()));
    out.set_not_ready(absl::IsDeadlineExceeded(copy.status));
    for (const int bucket : copy.differs_in) {
      out.add_first_slots(static_cast<uint32_t>(bucket * kSlotsPerBucket));
      out.add_last_slots(static_cast<uint32_t>((bucket + 1) * kSlotsPerBucket - 1));
    }
  }
  return response;
}

Future<kv::v1::VerifyShardResponse> VerifyAtPosition(Cluster& cluster, Router& router, const ShardMap& map,
                                                     const kv::v1::VerifyShardRequest& request, Duration timeout) {
  if (std::cmp_greater_equal(request.shard(), map.size())) {
    return ResolvedFuture<kv::v1::VerifyShardResponse>(NoSuchPosition(router.routes(), request.shard()));
  }
  const ShardId shard = map.ShardAt(static_cast<int>(request.shard()));
  auto [response, reply] = MakeFuture<kv::v1::VerifyShardResponse>();
  VerifyShard(cluster, router, shard, IndexOfPlace(map, request.place()), timeout)
      .Then([map, shard, reply = std::move(reply)](const absl::StatusOr<VerifiedShard>& verified) mutable {
        if (!verified.ok()) return reply(verified.status());
        reply(VerifyResponseOf(*verified, map, shard));
      });
  return std::move(response);
}

Future<kv::v1::HoldShardResponse> HoldAtPosition(Router& router, const ShardMap& map,
                                                 const kv::v1::HoldShardRequest& request, Duration timeout) {
  if (std::cmp_greater_equal(request.shard(), map.size())) {
    return ResolvedFuture<kv::v1::HoldShardResponse>(NoSuchPosition(router.routes(), request.shard()));
  }
  const ShardId shard = map.ShardAt(static_cast<int>(request.shard()));
  // A scan that gives nothing holds the moment at which it was made, if there is anything to scan.
  const ScanShard hold{.request = {.shard = shard, .max_entries = 0, .max_bytes = 1},
                       .hold_view = true,
                       .checks_system_rows = request.with_system_rows()};
  auto [held, reply] = MakeFuture<kv::v1::HoldShardResponse>();
  router.Scan(shard, hold, timeout)
      .Then([slots = map.RangeOf(shard), reply = std::move(reply)](const absl::StatusOr<ScanResult>& scan) mutable {
        if (!scan.ok()) return reply(scan.status());
        if (NeedsView(*scan) && scan->view == 0) {
          return reply(
              absl::ResourceExhaustedError("too many read snapshots of this shard are open; try again in a moment"));
        }
        reply(HeldShardOf(*scan, slots));
      });
  return std::move(held);
}

// A program that does not know all that the cluster stores would report a backup as complete that lacks some of it.
absl::Status CheckKnownVersion(Router& router, uint32_t known_version) {
  // Release 0.7 sends no version.
  constexpr uint32_t kUnstatedVersion = 15;
  const uint32_t version = router.routes().shared_map()->version;
  if (version <= std::max(known_version, kUnstatedVersion)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("this program is too old to back up or restore a cluster at version ", version,
                   "; upgrade the troupe CLI to the release of the nodes, or set known_version in your own client"));
}

// Children inherit the revision, and raising it twice does no harm. So no pass depends on an earlier one.
Future<void> RaiseEachRevision(Router& router, const ShardMap& map, uint64_t revision, Duration timeout) {
  auto [all, reply] = MakeFuture<void>();
  const auto raised = std::make_shared<FanIn<absl::Status>>(
      absl::OkStatus(), [reply = std::move(reply)](const absl::Status& status) mutable { reply(status); });
  const uint32_t version = router.routes().shared_map()->version;
  for (const ShardId shard : map.shards()) {
    const WriteKeys raise = RaiseRevisionAbove(revision, map.RangeOf(shard), version);
    router.WriteToShard(shard, raise, timeout)
        .Then([raised, key = raise.writes.front().key](const absl::StatusOr<std::vector<WriteOutcome>>& outcomes) {
          raised->Update([&](absl::Status& status) { status.Update(StatusOfRaise(outcomes, key)); });
        });
  }
  return std::move(all);
}

}  // namespace

void BackupService::VerifyShard(const kv::v1::VerifyShardRequest& request, Duration timeout,
                                Done<kv::v1::VerifyShardResponse> done) {
  const auto pass = [this, request](const ShardMap& map, Duration left) {
    return VerifyAtPosition(cluster_, router_, map, request, left);
  };
  Replan<kv::v1::VerifyShardResponse>(router_, router_.executor().Now() + LeaveWayBack(timeout), pass)
      .Then(std::move(done));
}

void BackupService::VerifyFiles(const kv::v1::VerifyFilesRequest& request, Duration timeout,
                                Done<kv::v1::VerifyFilesResponse> done) {
  const std::string node = request.node().empty() ? cluster_.self().name : request.node();
  absl::StatusOr<Address<Store>> store = cluster_.Lookup<Store>(StoreName(node));
  if (!store.ok()) return done(store.status());
  store->Ask(CheckFiles{}, LeaveWayBack(timeout)).Then([done = std::move(done)](const absl::Status& checked) mutable {
    if (!checked.ok() && !absl::IsDataLoss(checked)) return done(checked);
    kv::v1::VerifyFilesResponse response;
    response.set_damage(std::string(checked.message()));
    done(std::move(response));
  });
}

void BackupService::HoldShard(const kv::v1::HoldShardRequest& request, Duration timeout,
                              Done<kv::v1::HoldShardResponse> done) {
  if (absl::Status known = CheckKnownVersion(router_, request.known_version()); !known.ok()) return done(known);
  const Instant deadline = router_.executor().Now() + timeout;
  const auto pass = [this, request](const ShardMap& map, Duration left) {
    return HoldAtPosition(router_, map, request, left);
  };
  Replan<kv::v1::HoldShardResponse>(router_, deadline, pass).Then(std::move(done));
}

void BackupService::OpenSnapshot(const kv::v1::OpenSnapshotRequest& request, Duration timeout,
                                 Done<kv::v1::OpenSnapshotResponse> done) {
  if (absl::Status known = CheckKnownVersion(router_, request.known_version()); !known.ok()) return done(known);
  txn_writer_.cross_shard().OpenSnapshot(timeout).Then(
      [map = router_.map(), done = std::move(done)](const absl::StatusOr<ClusterSnapshot>& snapshot) mutable {
        if (!snapshot.ok()) return done(AsReadError(snapshot.status()));
        kv::v1::OpenSnapshotResponse response;
        for (size_t i = 0; i < snapshot->shards.size(); ++i) {
          *response.add_shards() = HeldShardOf(snapshot->shards[i], map.RangeOf(snapshot->ShardAt(i, map)));
        }
        done(std::move(response));
      });
}

void BackupService::CloseSnapshot(const kv::v1::CloseSnapshotRequest& request, Duration,
                                  Done<kv::v1::CloseSnapshotResponse> done) {
  if (request.moments_size() > kBuckets) return done(absl::InvalidArgumentError("a snapshot has fewer moments"));
  for (const uint64_t moment : request.moments()) {
    const absl::StatusOr<ShardId> shard = ShardOfMoment(router_.routes(), moment);
    if (shard.ok() && IsPinned(moment)) DropPinnedView(router_, *shard, moment);
  }
  done(kv::v1::CloseSnapshotResponse());
}

void BackupService::TrackBackup(const kv::v1::TrackBackupRequest& request, Duration timeout,
                                Done<kv::v1::TrackBackupResponse> done) {
  TrackBackupInShards(router_, request, LeaveWayBack(timeout))
      .Then([done = std::move(done)](const absl::Status& status) mutable {
        if (!status.ok()) return done(status);
        done(kv::v1::TrackBackupResponse());
      });
}

void BackupService::ForgetBackup(const kv::v1::ForgetBackupRequest&, Duration timeout,
                                 Done<kv::v1::ForgetBackupResponse> done) {
  ForgetBackupInShards(router_, LeaveWayBack(timeout))
      .Then([done = std::move(done)](const absl::Status& status) mutable {
        if (!status.ok()) return done(status);
        done(kv::v1::ForgetBackupResponse());
      });
}

void BackupService::ReadChangedRows(const kv::v1::ReadChangedRowsRequest& request, Duration timeout,
                                    Done<kv::v1::ReadChangedRowsResponse> done) {
  const absl::StatusOr<HeldBuckets> buckets = BucketsOfPass(router_, request.moment(), request.cursor());
  if (!buckets.ok()) return done(buckets.status());
  ReadBucketPart read{.view = request.moment(),
                      .bucket = static_cast<int>(buckets->first),
                      .changes = ChangePass{{request.after().offset(), request.after().stamp()}, request.cursor()}};
  router_.ReadPart(buckets->shard, std::move(read), timeout)
      .Then([done = std::move(done)](absl::StatusOr<BucketPart> part) mutable {
        if (!part.ok()) return done(part.status());
        done(ChangedRowsResponseOf(*std::move(part)));
      });
}

void BackupService::ReadShard(const kv::v1::ReadShardRequest& request, Duration timeout,
                              Done<kv::v1::ReadShardResponse> done) {
  const absl::StatusOr<HeldBuckets> buckets = BucketsOfPass(router_, request.moment(), request.cursor());
  if (!buckets.ok()) return done(buckets.status());
  const auto in_shard = [&](uint32_t bucket) { return buckets->Contains(bucket); };
  const auto& skipped = request.skip_buckets();
  if (std::cmp_greater(skipped.size(), buckets->count) || !std::all_of(skipped.begin(), skipped.end(), in_shard)) {
    return done(absl::InvalidArgumentError(absl::StrCat("skip_buckets may list the buckets ", buckets->first, " to ",
                                                        buckets->first + buckets->count - 1, ", once each")));
  }
  ReadBucketPart read{.view = request.moment(),
                      .bucket = static_cast<int>(buckets->first),
                      .pass = ShardPass{.cursor = request.cursor(), .skip_buckets = {skipped.begin(), skipped.end()}}};
  router_.ReadPart(buckets->shard, std::move(read), timeout)
      .Then([done = std::move(done)](absl::StatusOr<BucketPart> part) mutable {
        if (!part.ok()) return done(part.status());
        kv::v1::ReadShardResponse response;
        response.set_cursor(part->next);
        MoveKeysToResponse(*part, response);
        done(std::move(response));
      });
}

void BackupService::HashShard(const kv::v1::HashShardRequest& request, Duration timeout,
                              Done<kv::v1::HashShardResponse> done) {
  const absl::StatusOr<HeldBuckets> buckets = BucketsOfPass(router_, request.moment(), request.cursor());
  if (!buckets.ok()) return done(buckets.status());
  if (std::cmp_not_equal(request.hashes_size(), request.cursor().empty() ? 0 : buckets->count)) {
    return done(absl::InvalidArgumentError("pass the cursor and all hashes of the previous response, or neither"));
  }
  ShardPass pass{.cursor = request.cursor(), .hashes = {request.hashes().begin(), request.hashes().end()}};
  pass.hashes.resize(buckets->count);
  ReadBucketPart read{.view = request.moment(), .bucket = static_cast<int>(buckets->first), .pass = std::move(pass)};
  router_.ReadPart(buckets->shard, std::move(read), timeout)
      .Then([done = std::move(done)](const absl::StatusOr<BucketPart>& part) mutable {
        if (!part.ok()) return done(part.status());
        kv::v1::HashShardResponse response;
        response.set_cursor(part->next);
        response.mutable_hashes()->Add(part->hashes.begin(), part->hashes.end());
        done(std::move(response));
      });
}

void BackupService::RestoreKeys(const kv::v1::RestoreKeysRequest& request, Duration timeout,
                                Done<kv::v1::RestoreKeysResponse> done) {
  absl::StatusOr<WriteKeys> writes = WritesOf(request);
  if (!writes.ok()) return done(writes.status());
  std::vector<KeyFingerprint> counted;
  for (const kv::v1::BackupKey& key : request.keys()) {
    if (request.only_missing()) counted.push_back({key.version(), key.value().size(), ChecksumOf(key.value())});
  }
  router_.WriteEach(*std::move(writes), timeout)
      .Then([counted = std::move(counted), done = std::move(done)](const absl::StatusOr<Router::Ends>& ends) mutable {
        if (!ends.ok()) return done(ends.status());
        done(CountRestoredKeys(counted, *ends));
      });
}

void BackupService::ReadSystemRows(const kv::v1::ReadSystemRowsRequest& request, Duration timeout,
                                   Done<kv::v1::ReadSystemRowsResponse> done) {
  const uint64_t view = request.moment();
  const absl::StatusOr<HeldBuckets> buckets = BucketsOfMoment(router_, view);
  if (!buckets.ok()) return done(buckets.status());
  const absl::StatusOr<SystemKind> after_kind = KindFromRequest(request.after_kind());
  if (!after_kind.ok()) return done(after_kind.status());
  ReadBucketPart read{.view = view,
                      .bucket = static_cast<int>(buckets->first),
                      .after = request.after_key(),
                      .system_rows_after = *after_kind};
  if (request.renew_only()) read = ViewRenewal(router_, buckets->shard, view);
  router_.ReadPart(buckets->shard, std::move(read), timeout)
      .Then(
          [with_keyspaces = request.with_keyspaces(), done = std::move(done)](absl::StatusOr<BucketPart> part) mutable {
            if (!part.ok()) return done(part.status());
            done(SystemRowsResponseOf(*std::move(part), with_keyspaces));
          });
}

void BackupService::RestoreSystemRows(const kv::v1::RestoreSystemRowsRequest& request, Duration timeout,
                                      Done<kv::v1::RestoreSystemRowsResponse> done) {
  absl::StatusOr<std::vector<KeyRecord>> rows = RowsFromRequest(request.rows());
  if (!rows.ok()) return done(rows.status());
  SystemRows(router_)
      .Restore(*std::move(rows), timeout)
      .Then([done = std::move(done)](const absl::StatusOr<bool>& written) mutable {
        if (!written.ok()) return done(written.status());
        kv::v1::RestoreSystemRowsResponse response;
        response.set_written(*written);
        done(std::move(response));
      });
}

void BackupService::RaiseRevisions(const kv::v1::RaiseRevisionsRequest& request, Duration timeout,
                                   Done<kv::v1::RaiseRevisionsResponse> done) {
  if (request.highest_old_revision() > kMaxOldRevision) {
    return done(absl::InvalidArgumentError(absl::StrCat("revisions can be raised above ", kMaxOldRevision,
                                                        " at most, not above ", request.highest_old_revision())));
  }
  if (!router_.routes().knows_shards()) {
    return done(absl::UnavailableError("this node has not received the cluster map yet; try again"));
  }
  const uint64_t revision = request.highest_old_revision() + kRevisionGap;
  const auto pass = [this, revision](const ShardMap& map, Duration left) {
    return RaiseEachRevision(router_, map, revision, left);
  };
  Replan<void>(router_, router_.executor().Now() + LeaveWayBack(timeout), pass)
      .Then([revision, done = std::move(done)](const absl::Status& status) mutable {
        if (!status.ok()) return done(status);
        kv::v1::RaiseRevisionsResponse response;
        response.set_revision(revision);
        done(response);
      });
}

void BackupService::RestoreActorRows(const kv::v1::RestoreActorRowsRequest& request, Duration timeout,
                                     Done<kv::v1::RestoreActorRowsResponse> done) {
  absl::StatusOr<std::vector<KeyRecord>> rows = RowsFromRequest(request.rows());
  if (!rows.ok()) return done(rows.status());
  if (std::ranges::count(*rows, SystemKind::kAuth, &KeyRecord::kind) != 0) {
    return done(absl::InvalidArgumentError("users and roles are restored with RestoreSystemRows"));
  }
  SystemRows(router_)
      .RestoreEach(*std::move(rows), LeaveWayBack(timeout))
      .Then([done = std::move(done)](const absl::StatusOr<std::vector<KeyRecord>>& others) mutable {
        if (!others.ok()) return done(others.status());
        kv::v1::RestoreActorRowsResponse response;
        // Actors already run while the due index and the suspensions are restored, and write those rows themselves.
        const auto conflict = std::ranges::find_if(
            *others, [](const KeyRecord& row) { return row.kind == SystemKind::kActor && !row.key.starts_with('s'); });
        if (conflict != others->end()) response.set_conflicting_key(conflict->key);
        done(std::move(response));
      });
}

void BackupService::TrackActorRestore(const kv::v1::TrackActorRestoreRequest& request, Duration timeout,
                                      Done<kv::v1::TrackActorRestoreResponse> done) {
  UpdateRestoreMark(router_, request, LeaveWayBack(timeout), std::move(done));
}

}  // namespace troupe
