#include "kvstore/store/shard_wire.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "cluster/tracing/trace_context.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/command.h"
#include "kvstore/replica/replica.h"
#include "kvstore/replica/txn_rows.h"
#include "kvstore/store/store.h"
#include "kvstore/store/store_wire.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe {
namespace {

namespace pb = internal::v1;

void ToProto(Record record, pb::ShardRecord& out) {
  out.set_value(std::move(record.value));
  out.set_version(record.version);
  if (record.expires != 0) out.set_expires(record.expires);
}

Record FromProto(pb::ShardRecord& record) {
  return Record{std::move(*record.mutable_value()), record.version(), record.expires()};
}

void ToProto(KeyRecord entry, pb::ShardScanEntry& out) {
  out.set_key(std::move(entry.key));
  ToProto(std::move(entry.record), *out.mutable_record());
  out.set_left_out_bytes(entry.left_out_bytes);
  out.set_kind(static_cast<uint32_t>(entry.kind));
}

KeyRecord FromProto(pb::ShardScanEntry& entry) {
  return {std::move(*entry.mutable_key()), FromProto(*entry.mutable_record()),
          std::min<size_t>(entry.left_out_bytes(), kMaxPageBytes), static_cast<SystemKind>(entry.kind())};
}

void ToProto(const Freshness& freshness, pb::ShardFreshness& out) {
  if (freshness.max_age_ms.has_value()) out.set_max_age_ms(*freshness.max_age_ms);
  out.set_min_revision(freshness.min_revision);
}

Freshness FromProto(const pb::ShardFreshness& freshness) {
  Freshness wanted{.min_revision = freshness.min_revision()};
  if (freshness.has_max_age_ms()) wanted.max_age_ms = freshness.max_age_ms();
  return wanted;
}

// Reads a shard's number from the wire. A number that does not fit belongs to no shard.
absl::StatusOr<ShardId> ShardFromProto(uint32_t shard) {
  if (shard > std::numeric_limits<ShardId>::max()) return absl::InvalidArgumentError("there is no such shard");
  return static_cast<ShardId>(shard);
}

absl::Status CheckKind(uint32_t kind) {
  return IsKnownKind(kind) ? absl::OkStatus() : absl::InvalidArgumentError("unknown kind of system row");
}

absl::Status CheckStep(const pb::ShardWriteKey& write) {
  const bool valid = write.role() <= static_cast<uint32_t>(TxnStep::Role::kOnFailure) &&
                     write.action() <= static_cast<uint32_t>(TxnStep::Action::kReleaseLease) &&
                     write.relation() <= static_cast<uint32_t>(TxnStep::Relation::kGreater) &&
                     write.lease() <= kMaxLeaseId && write.kind() != static_cast<uint32_t>(SystemKind::kHistory) &&
                     (write.kind() != static_cast<uint32_t>(SystemKind::kTxn) || !TxnRows::IsIntent(write.key()));
  return valid ? absl::OkStatus() : absl::InvalidArgumentError("malformed step of a transaction");
}

absl::Status CheckPart(const pb::ShardWriteKeys& request) {
  const auto names_one_small_row = [](const pb::ShardWriteKey& step) {
    return !step.keeps_value() && !step.return_previous() &&
           step.action() <= static_cast<uint32_t>(TxnStep::Action::kRead);
  };
  const bool is_lock = request.part().phase() == static_cast<uint32_t>(TxnPart::Phase::kLock);
  const bool valid = IsValidTxnPart(request.part()) && is_lock == !request.writes().empty() &&
                     std::ranges::all_of(request.writes(), names_one_small_row);
  return valid ? absl::OkStatus() : absl::InvalidArgumentError("malformed part of a transaction");
}

}  // namespace

template <>
struct WireFormat<ReadKey> {
  using Proto = pb::ShardReadKey;
  static constexpr std::string_view kName = "kv.ReadKey";
  static Proto ToProto(ReadKey read) {
    Proto out;
    out.set_key(std::move(read.key));
    if (read.max_value_bytes < ReadKey().max_value_bytes) out.set_max_value_bytes(read.max_value_bytes);
    if (!read.freshness.linearizable()) troupe::ToProto(read.freshness, *out.mutable_freshness());
    out.set_kind(static_cast<uint32_t>(read.kind));
    SetTraceContext(out, read.traceparent);
    return out;
  }
  static absl::StatusOr<ReadKey> FromProto(Proto proto) {
    // Each node checks the requests of its clients; this check is for a node that does not.
    if (absl::Status valid = CheckKey(proto.key()); !valid.ok()) return valid;
    if (absl::Status valid = CheckKind(proto.kind()); !valid.ok()) return valid;
    ReadKey read{.key = std::move(*proto.mutable_key()), .kind = static_cast<SystemKind>(proto.kind())};
    if (proto.has_max_value_bytes()) read.max_value_bytes = proto.max_value_bytes();
    read.freshness = troupe::FromProto(proto.freshness());
    read.traceparent = TraceContextOf(proto);
    return read;
  }
};

template <>
struct WireFormat<KeyReading> {
  using Proto = pb::ShardKeyReading;
  static Proto ToProto(KeyReading reading) {
    Proto out;
    if (reading.record.has_value()) troupe::ToProto(*std::move(reading.record), *out.mutable_record());
    out.set_left_out_bytes(reading.left_out_bytes);
    out.set_shard(reading.shard);
    out.set_revision(reading.revision);
    out.set_ttl_ms(reading.ttl_ms);
    out.set_clock(reading.clock);
    out.set_missing_since(reading.missing_since);
    return out;
  }
  static absl::StatusOr<KeyReading> FromProto(Proto proto) {
    absl::StatusOr<ShardId> shard = ShardFromProto(proto.shard());
    if (!shard.ok()) return shard.status();
    KeyReading reading{std::nullopt,  proto.left_out_bytes(), *shard, proto.revision(), proto.ttl_ms(),
                       proto.clock(), proto.missing_since()};
    if (proto.has_record()) reading.record = troupe::FromProto(*proto.mutable_record());
    return reading;
  }
};

template <>
struct WireFormat<WriteKeys> {
  using Proto = pb::ShardWriteKeys;
  static constexpr std::string_view kName = "kv.WriteKeys";
  static Proto ToProto(const WriteKeys& request) {
    Proto out;
    EncodeWrites(request, out);
    // EncodeWrites also makes log entries, which have no trace context.
    SetTraceContext(out, request.traceparent);
    return out;
  }
  static absl::StatusOr<WriteKeys> FromProto(Proto proto) {
    for (const pb::ShardWriteKey& write : proto.writes()) {
      absl::Status valid = CheckKey(write.key());
      if (valid.ok()) valid = CheckValue(write.value());
      if (valid.ok()) valid = CheckKind(write.kind());
      if (valid.ok()) valid = CheckStep(write);
      if (!valid.ok()) return valid;
    }
    if (absl::Status valid = proto.has_part() ? CheckPart(proto) : absl::OkStatus(); !valid.ok()) return valid;
    WriteKeys request = DecodeWrites(proto);
    request.traceparent = TraceContextOf(proto);
    return request;
  }
};

template <>
struct WireFormat<std::vector<WriteOutcome>> {
  using Proto = pb::ShardWriteOutcomes;
  static Proto ToProto(const std::vector<WriteOutcome>& outcomes) {
    Proto out;
    for (const WriteOutcome& outcome : outcomes) EncodeOutcome(outcome, *out.add_outcomes());
    return out;
  }
  static absl::StatusOr<std::vector<WriteOutcome>> FromProto(Proto proto) {
    std::vector<WriteOutcome> outcomes;
    for (pb::ShardWriteOutcome& outcome : *proto.mutable_outcomes()) outcomes.push_back(DecodeOutcome(outcome));
    return outcomes;
  }
};

template <>
struct WireFormat<ScanShard> {
  using Proto = pb::ShardScan;
  static constexpr std::string_view kName = "kv.ScanShard";
  static Proto ToProto(ScanShard scan) {
    Proto out;
    out.set_prefix(std::move(scan.request.prefix));
    if (scan.request.after.has_value()) out.set_after(*std::move(scan.request.after));
    out.set_max_entries(scan.request.max_entries);
    out.set_max_bytes(scan.request.max_bytes);
    out.set_keys_only(scan.request.keys_only);
    out.set_max_value_bytes(scan.request.max_value_bytes);
    out.set_hold_view(scan.hold_view);
    out.set_view(scan.view);
    out.set_kind(static_cast<uint32_t>(scan.request.kind));
    out.set_checks_system_rows(scan.checks_system_rows);
    out.set_lease(scan.lease);
    out.set_from_key(std::move(scan.request.range.from));
    out.set_to_key(std::move(scan.request.range.to));
    out.set_reverse(scan.request.range.reverse);
    if (!scan.freshness.linearizable()) troupe::ToProto(scan.freshness, *out.mutable_freshness());
    return out;
  }
  static absl::StatusOr<ScanShard> FromProto(Proto proto) {
    if (absl::Status valid = CheckKind(proto.kind()); !valid.ok()) return valid;
    ScanShard scan{ScanRequest{.prefix = std::move(*proto.mutable_prefix()),
                               .max_entries = std::min<size_t>(proto.max_entries(), kMaxPageEntries),
                               .max_bytes = std::min<size_t>(proto.max_bytes(), kMaxPageBytes),
                               .keys_only = proto.keys_only(),
                               .max_value_bytes = proto.max_value_bytes(),
                               .kind = static_cast<SystemKind>(proto.kind()),
                               .range = {proto.from_key(), proto.to_key(), proto.reverse()}},
                   proto.hold_view(),
                   proto.view(),
                   troupe::FromProto(proto.freshness()),
                   proto.checks_system_rows(),
                   std::min(proto.lease(), kMaxLeaseId)};
    if (proto.has_after()) scan.request.after = std::move(*proto.mutable_after());
    return scan;
  }
};

template <>
struct WireFormat<ScanResult> {
  using Proto = pb::ShardScanResult;
  static Proto ToProto(ScanResult result) {
    Proto out;
    out.set_revision(result.revision);
    for (KeyRecord& entry : result.entries) troupe::ToProto(std::move(entry), *out.add_entries());
    out.set_more(result.more);
    out.set_view(result.view);
    out.set_clock(result.clock);
    out.set_has_system_rows(result.has_system_rows);
    return out;
  }
  static absl::StatusOr<ScanResult> FromProto(Proto proto) {
    ScanResult result{.revision = proto.revision(),
                      .entries = {},
                      .more = proto.more(),
                      .view = proto.view(),
                      .clock = proto.clock(),
                      .has_system_rows = proto.has_system_rows()};
    for (pb::ShardScanEntry& entry : *proto.mutable_entries()) result.entries.push_back(troupe::FromProto(entry));
    return result;
  }
};

template <>
struct WireFormat<ReadChanges> {
  using Proto = pb::ShardReadChanges;
  static constexpr std::string_view kName = "kv.ReadChanges";
  static Proto ToProto(ReadChanges read) {
    Proto out;
    out.set_key(std::move(read.filter.key));
    out.set_is_prefix(read.filter.is_prefix);
    out.set_after(read.after);
    if (read.loaded_through.has_value()) out.set_loaded_through(*std::move(read.loaded_through));
    out.set_wait_ms(read.wait_ms);
    return out;
  }
  static absl::StatusOr<ReadChanges> FromProto(Proto proto) {
    ReadChanges read{.filter = {std::move(*proto.mutable_key()), proto.is_prefix()},
                     .after = proto.after(),
                     .wait_ms = proto.wait_ms()};
    if (proto.has_loaded_through()) read.loaded_through = std::move(*proto.mutable_loaded_through());
    return read;
  }
};

template <>
struct WireFormat<ChangePage> {
  using Proto = pb::ShardChangePage;
  static Proto ToProto(ChangePage page) {
    Proto out;
    for (const KeyChange& change : page.changes) EncodeChange(change, *out.add_changes());
    out.set_position(page.position);
    out.set_more(page.more);
    for (KeyRecord& entry : page.initial) troupe::ToProto(std::move(entry), *out.add_initial());
    out.set_initial_complete(page.initial_complete);
    return out;
  }
  static absl::StatusOr<ChangePage> FromProto(Proto proto) {
    ChangePage page{.position = proto.position(), .more = proto.more(), .initial_complete = proto.initial_complete()};
    for (pb::ShardChange& change : *proto.mutable_changes()) page.changes.push_back(DecodeChange(change));
    for (pb::ShardScanEntry& entry : *proto.mutable_initial()) page.initial.push_back(troupe::FromProto(entry));
    return page;
  }
};

template <>
struct WireFormat<BarrierStep> {
  using Proto = pb::ShardBarrierStep;
  static constexpr std::string_view kName = "kv.BarrierStep";
  static Proto ToProto(BarrierStep step) {
    Proto out;
    out.set_kind(static_cast<uint32_t>(step.kind));
    out.set_token(step.token);
    return out;
  }
  static absl::StatusOr<BarrierStep> FromProto(const Proto& proto) {
    if (proto.kind() > static_cast<uint32_t>(BarrierStep::Kind::kDrop))
      return absl::InvalidArgumentError("unknown step of a barrier");
    return BarrierStep{static_cast<BarrierStep::Kind>(proto.kind()), proto.token()};
  }
};

template <>
struct WireFormat<MarkContent> {
  using Proto = pb::ShardMarkContent;
  static constexpr std::string_view kName = "kv.MarkContent";
  static Proto ToProto(MarkContent) { return {}; }
  static absl::StatusOr<MarkContent> FromProto(Proto) { return MarkContent{}; }
};

template <>
struct WireFormat<uint64_t> {
  using Proto = pb::ShardContentMark;
  static Proto ToProto(uint64_t index) {
    Proto out;
    out.set_index(index);
    return out;
  }
  static absl::StatusOr<uint64_t> FromProto(const Proto& proto) { return proto.index(); }
};

template <>
struct WireFormat<GetContent> {
  using Proto = pb::ShardGetContent;
  static constexpr std::string_view kName = "kv.GetContent";
  static Proto ToProto(GetContent get) {
    Proto out;
    out.set_index(get.index);
    return out;
  }
  static absl::StatusOr<GetContent> FromProto(const Proto& proto) { return GetContent{proto.index()}; }
};

template <>
struct WireFormat<CopyContent> {
  using Proto = pb::ShardContent;
  static Proto ToProto(const CopyContent& content) {
    Proto out;
    out.set_first_bucket(static_cast<uint32_t>(content.first_bucket));
    for (const ContentHash& bucket : content.buckets) {
      Proto::Bucket& to = *out.add_buckets();
      to.set_hash(bucket.hash);
      to.set_keys(bucket.keys);
      to.set_bytes(bucket.bytes);
    }
    return out;
  }
  static absl::StatusOr<CopyContent> FromProto(const Proto& proto) {
    if (proto.first_bucket() + static_cast<uint64_t>(proto.buckets_size()) > kBuckets) {
      return absl::InvalidArgumentError("there are no such buckets");
    }
    CopyContent content{.first_bucket = static_cast<int>(proto.first_bucket())};
    for (const Proto::Bucket& bucket : proto.buckets()) {
      content.buckets.push_back({bucket.hash(), bucket.keys(), bucket.bytes()});
    }
    return content;
  }
};

template <>
struct WireFormat<Distrust> {
  using Proto = pb::ShardDistrust;
  static constexpr std::string_view kName = "kv.Distrust";
  static Proto ToProto(Distrust) { return {}; }
  static absl::StatusOr<Distrust> FromProto(Proto) { return Distrust{}; }
};

template <>
struct WireFormat<ReadBucketPart> {
  using Proto = pb::ShardReadBucket;
  static constexpr std::string_view kName = "kv.ReadBucketPart";
  static Proto ToProto(const ReadBucketPart& read) {
    Proto out;
    out.set_view(read.view);
    out.set_bucket(static_cast<uint32_t>(read.bucket));
    out.set_after(read.after);
    if (read.known_hash.has_value()) out.set_known_hash(*read.known_hash);
    if (read.system_rows_after.has_value()) out.set_system_rows_after(static_cast<uint32_t>(*read.system_rows_after));
    if (read.pass.has_value()) {
      Proto::Pass& pass = *out.mutable_pass();
      pass.set_cursor(read.pass->cursor);
      pass.mutable_skip_buckets()->Add(read.pass->skip_buckets.begin(), read.pass->skip_buckets.end());
      pass.mutable_hashes()->Add(read.pass->hashes.begin(), read.pass->hashes.end());
    }
    return out;
  }
  static absl::StatusOr<ReadBucketPart> FromProto(Proto proto) {
    if (proto.bucket() >= kBuckets) return absl::InvalidArgumentError("there is no such bucket");
    ReadBucketPart read{proto.view(), static_cast<int>(proto.bucket()), std::move(*proto.mutable_after())};
    if (proto.has_known_hash()) read.known_hash = proto.known_hash();
    if (absl::Status valid = CheckKind(proto.system_rows_after()); !valid.ok()) return valid;
    if (proto.has_system_rows_after()) read.system_rows_after = static_cast<SystemKind>(proto.system_rows_after());
    if (proto.has_pass()) {
      const Proto::Pass& pass = proto.pass();
      if (pass.skip_buckets_size() > kBuckets || pass.hashes_size() > kBuckets) {
        return absl::InvalidArgumentError("there are no such buckets");
      }
      read.pass = ShardPass{pass.cursor(),
                            {pass.skip_buckets().begin(), pass.skip_buckets().end()},
                            {pass.hashes().begin(), pass.hashes().end()}};
    }
    return read;
  }
};

template <>
struct WireFormat<BucketPart> {
  using Proto = pb::ShardBucketPart;
  static Proto ToProto(BucketPart part) {
    Proto out;
    for (KeyRecord& record : part.records) troupe::ToProto(std::move(record), *out.add_entries());
    out.set_more(part.more);
    out.set_clock(part.clock);
    out.set_same(part.same);
    out.set_next(std::move(part.next));
    out.mutable_hashes()->Add(part.hashes.begin(), part.hashes.end());
    return out;
  }
  static absl::StatusOr<BucketPart> FromProto(Proto proto) {
    BucketPart part{.more = proto.more(), .clock = proto.clock(), .same = proto.same(), .next = proto.next()};
    part.hashes.assign(proto.hashes().begin(), proto.hashes().end());
    for (pb::ShardScanEntry& entry : *proto.mutable_entries()) part.records.push_back(troupe::FromProto(entry));
    return part;
  }
};

template <>
struct WireFormat<GetShardState> {
  using Proto = pb::ShardGetState;
  static constexpr std::string_view kName = "kv.GetShardState";
  static Proto ToProto(GetShardState) { return {}; }
  static absl::StatusOr<GetShardState> FromProto(Proto) { return GetShardState{}; }
};

template <>
struct WireFormat<ShardState> {
  using Proto = pb::ShardStateReport;
  static Proto ToProto(ShardState state) {
    Proto out;
    out.set_shard(state.shard);
    out.set_revision(state.revision);
    out.set_leader(state.leader);
    out.set_term(state.term);
    out.set_reads(state.reads);
    out.set_settled_epoch(state.settled_epoch);
    out.set_intents(state.intents);
    out.set_lock_waiters(state.lock_waiters);
    out.set_oldest_intent_ms(state.oldest_intent_ms);
    out.set_oldest_intent_home(state.oldest_intent_home);
    for (const CopyState& copy : state.copies) {
      Proto::Copy& to = *out.add_copies();
      to.set_node(copy.node);
      to.set_voter(copy.voter);
      to.set_ready(copy.ready);
      to.set_entries_behind(copy.entries_behind);
    }
    return out;
  }
  static absl::StatusOr<ShardState> FromProto(const Proto& proto) {
    absl::StatusOr<ShardId> shard = ShardFromProto(proto.shard());
    if (!shard.ok()) return shard.status();
    ShardState state{.shard = *shard, .revision = proto.revision(), .leader = proto.leader()};
    state.term = proto.term();
    state.reads = proto.reads();
    state.settled_epoch = proto.settled_epoch();
    state.intents = proto.intents();
    state.lock_waiters = proto.lock_waiters();
    state.oldest_intent_ms = proto.oldest_intent_ms();
    state.oldest_intent_home = static_cast<ShardId>(proto.oldest_intent_home());
    for (const Proto::Copy& copy : proto.copies()) {
      state.copies.push_back({copy.node(), copy.voter(), copy.ready(), copy.entries_behind()});
    }
    return state;
  }
};

template <>
struct WireFormat<ScanShards> {
  using Proto = pb::StoreScanShards;
  static constexpr std::string_view kName = "kv.ScanShards";
  static Proto ToProto(ScanShards scan) {
    Proto out;
    *out.mutable_scan() = WireFormat<ScanShard>::ToProto({.request = std::move(scan.request)});
    out.mutable_shards()->Add(scan.shards.begin(), scan.shards.end());
    return out;
  }
  static absl::StatusOr<ScanShards> FromProto(Proto proto) {
    const bool valid = proto.shards_size() <= kBuckets &&
                       std::ranges::all_of(proto.shards(), [](uint32_t shard) { return shard < kBuckets; });
    if (!valid) return absl::InvalidArgumentError("there are no such shards");
    absl::StatusOr<ScanShard> scan = WireFormat<ScanShard>::FromProto(std::move(*proto.mutable_scan()));
    if (!scan.ok()) return scan.status();
    return ScanShards{std::move(scan->request), {proto.shards().begin(), proto.shards().end()}};
  }
};

template <>
struct WireFormat<ShardScans> {
  using Proto = pb::StoreShardScans;
  static Proto ToProto(ShardScans scans) {
    Proto out;
    for (auto& [shard, result] : scans) {
      Proto::Scan& to = *out.add_scans();
      to.set_shard(shard);
      *to.mutable_result() = WireFormat<ScanResult>::ToProto(std::move(result));
    }
    return out;
  }
  static absl::StatusOr<ShardScans> FromProto(Proto proto) {
    ShardScans scans;
    for (Proto::Scan& scan : *proto.mutable_scans()) {
      const absl::StatusOr<ShardId> shard = ShardFromProto(scan.shard());
      if (!shard.ok()) return shard.status();
      scans.emplace_back(*shard, *WireFormat<ScanResult>::FromProto(std::move(*scan.mutable_result())));
    }
    return scans;
  }
};

void ExposeStore(Cluster& cluster) {
  cluster.Expose<Replica, ReadKey, WriteKeys, ScanShard, GetShardState, MarkContent, GetContent, Distrust,
                 ReadBucketPart, ReadChanges, BarrierStep>();
  cluster.Expose<Store, GetStorageStats, GetOwnProblems, CheckFiles, ScanShards>();
}

}  // namespace troupe
