// The wire formats of scans, and of the barrier that takes their snapshot. Only shard_wire.cc includes this.
#ifndef TROUPE_KVSTORE_STORE_SCAN_WIRE_H_
#define TROUPE_KVSTORE_STORE_SCAN_WIRE_H_

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "cluster/cluster.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/store/record_wire.h"
#include "kvstore/store/store.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe {

template <>
struct WireFormat<ScanShard> {
  using Proto = internal::v1::ShardScan;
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
    out.set_after_proposals(scan.after_proposals);
    out.set_bulk(scan.bulk);
    out.set_count_first(scan.request.count_first);
    for (std::string& prefix : scan.skip.key_prefixes) out.add_skip_key_prefixes(std::move(prefix));
    out.mutable_required_field()->Add(scan.skip.required_field.begin(), scan.skip.required_field.end());
    out.set_from_key(std::move(scan.request.range.from));
    out.set_to_key(std::move(scan.request.range.to));
    out.set_reverse(scan.request.range.reverse);
    if (!scan.freshness.linearizable()) shard_wire::ToProto(scan.freshness, *out.mutable_freshness());
    return out;
  }
  static absl::StatusOr<ScanShard> FromProto(Proto proto) {
    if (absl::Status valid = shard_wire::CheckKind(proto.kind()); !valid.ok()) return valid;
    ScanShard scan{ScanRequest{.prefix = std::move(*proto.mutable_prefix()),
                               .max_entries = std::min<size_t>(proto.max_entries(), kMaxPageEntries),
                               .max_bytes = std::min<size_t>(proto.max_bytes(), kMaxPageBytes),
                               .keys_only = proto.keys_only(),
                               .max_value_bytes = proto.max_value_bytes(),
                               .kind = static_cast<SystemKind>(proto.kind()),
                               .range = {proto.from_key(), proto.to_key(), proto.reverse()},
                               .count_first = proto.count_first()},
                   proto.hold_view(),
                   proto.view(),
                   shard_wire::FromProto(proto.freshness()),
                   proto.checks_system_rows(),
                   std::min(proto.lease(), kMaxLeaseId)};
    scan.after_proposals = proto.after_proposals();
    scan.bulk = proto.bulk();
    if (std::max(proto.skip_key_prefixes_size(), proto.required_field_size()) <= SkipHint::kMaxItems) {
      scan.skip.key_prefixes.assign(proto.skip_key_prefixes().begin(), proto.skip_key_prefixes().end());
      scan.skip.required_field.assign(proto.required_field().begin(), proto.required_field().end());
    }
    if (proto.has_after()) scan.request.after = std::move(*proto.mutable_after());
    return scan;
  }
};

template <>
struct WireFormat<ScanResult> {
  using Proto = internal::v1::ShardScanResult;
  static Proto ToProto(ScanResult result) {
    Proto out;
    out.set_revision(result.revision);
    for (KeyRecord& entry : result.entries) shard_wire::ToProto(std::move(entry), *out.add_entries());
    out.set_more(result.more);
    out.set_view(result.view);
    out.set_clock(result.clock);
    out.set_has_system_rows(result.has_system_rows);
    out.set_change_offset(result.changes.offset);
    out.set_change_stamp(result.changes.stamp);
    out.set_counted(result.counted);
    return out;
  }
  static absl::StatusOr<ScanResult> FromProto(Proto proto) {
    ScanResult result{.revision = proto.revision(),
                      .entries = {},
                      .more = proto.more(),
                      .view = proto.view(),
                      .clock = proto.clock(),
                      .has_system_rows = proto.has_system_rows(),
                      .changes = {proto.change_offset(), proto.change_stamp()},
                      .counted = proto.counted()};
    for (internal::v1::ShardScanEntry& entry : *proto.mutable_entries())
      result.entries.push_back(shard_wire::FromProto(entry));
    return result;
  }
};

template <>
struct WireFormat<BarrierStep> {
  using Proto = internal::v1::ShardBarrierStep;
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
struct WireFormat<ScanShards> {
  using Proto = internal::v1::StoreScanShards;
  static constexpr std::string_view kName = "kv.ScanShards";
  static Proto ToProto(ScanShards scan) {
    Proto out;
    *out.mutable_scan() =
        WireFormat<ScanShard>::ToProto({.request = std::move(scan.request), .skip = std::move(scan.skip)});
    out.mutable_shards()->Add(scan.shards.begin(), scan.shards.end());
    return out;
  }
  static absl::StatusOr<ScanShards> FromProto(Proto proto) {
    const bool valid = proto.shards_size() <= kBuckets &&
                       std::ranges::all_of(proto.shards(), [](uint32_t shard) { return shard < kShardIdLimit; });
    if (!valid) return absl::InvalidArgumentError("there are no such shards");
    absl::StatusOr<ScanShard> scan = WireFormat<ScanShard>::FromProto(std::move(*proto.mutable_scan()));
    if (!scan.ok()) return scan.status();
    return ScanShards{std::move(scan->request), {proto.shards().begin(), proto.shards().end()}, std::move(scan->skip)};
  }
};

template <>
struct WireFormat<ShardScans> {
  using Proto = internal::v1::StoreShardScans;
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
      const absl::StatusOr<ShardId> shard = shard_wire::ShardFromProto(scan.shard());
      if (!shard.ok()) return shard.status();
      scans.emplace_back(*shard, *WireFormat<ScanResult>::FromProto(std::move(*scan.mutable_result())));
    }
    return scans;
  }
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_SCAN_WIRE_H_
