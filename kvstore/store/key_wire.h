// The wire formats of a shard's reads, writes and changes of keys. Only shard_wire.cc includes this.
#ifndef TROUPE_KVSTORE_STORE_KEY_WIRE_H_
#define TROUPE_KVSTORE_STORE_KEY_WIRE_H_

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/cluster.h"
#include "cluster/tracing/trace_context.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/commands/changes.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/commands/txn_rows.h"
#include "kvstore/store/record_wire.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe {

namespace shard_wire {

inline absl::Status CheckStep(const internal::v1::ShardWriteKey& write) {
  const bool valid = write.role() <= static_cast<uint32_t>(TxnStep::Role::kOnFailure) &&
                     write.action() <= static_cast<uint32_t>(TxnStep::Action::kReleaseLease) &&
                     write.relation() <= static_cast<uint32_t>(TxnStep::Relation::kGreater) &&
                     write.lease() <= kMaxLeaseId && write.kind() != static_cast<uint32_t>(SystemKind::kHistory) &&
                     write.kind() != static_cast<uint32_t>(SystemKind::kChangeNote) &&
                     (write.kind() != static_cast<uint32_t>(SystemKind::kTxn) || !TxnRows::IsIntent(write.key()));
  return valid ? absl::OkStatus() : absl::InvalidArgumentError("malformed step of a transaction");
}

inline absl::Status CheckPart(const internal::v1::ShardWriteKeys& request) {
  const auto names_one_small_row = [](const internal::v1::ShardWriteKey& step) {
    return !step.keeps_value() && !step.return_previous() &&
           step.action() <= static_cast<uint32_t>(TxnStep::Action::kRead);
  };
  const bool is_lock = request.part().phase() == static_cast<uint32_t>(TxnPart::Phase::kLock);
  const bool valid = IsValidTxnPart(request.part()) && is_lock == !request.writes().empty() &&
                     std::ranges::all_of(request.writes(), names_one_small_row);
  return valid ? absl::OkStatus() : absl::InvalidArgumentError("malformed part of a transaction");
}

}  // namespace shard_wire

template <>
struct WireFormat<ReadKey> {
  using Proto = internal::v1::ShardReadKey;
  static constexpr std::string_view kName = "kv.ReadKey";
  static Proto ToProto(ReadKey read) {
    Proto out;
    out.set_key(std::move(read.key));
    if (read.max_value_bytes < ReadKey().max_value_bytes) out.set_max_value_bytes(read.max_value_bytes);
    if (!read.freshness.linearizable()) shard_wire::ToProto(read.freshness, *out.mutable_freshness());
    out.set_kind(static_cast<uint32_t>(read.kind));
    SetTraceContext(out, read.traceparent);
    return out;
  }
  static absl::StatusOr<ReadKey> FromProto(Proto proto) {
    // Each node checks the requests of its clients; this check is for a node that does not.
    if (absl::Status valid = CheckKey(proto.key()); !valid.ok()) return valid;
    if (absl::Status valid = shard_wire::CheckKind(proto.kind()); !valid.ok()) return valid;
    ReadKey read{.key = std::move(*proto.mutable_key()), .kind = static_cast<SystemKind>(proto.kind())};
    if (proto.has_max_value_bytes()) read.max_value_bytes = proto.max_value_bytes();
    read.freshness = shard_wire::FromProto(proto.freshness());
    read.traceparent = TraceContextOf(proto);
    return read;
  }
};

template <>
struct WireFormat<KeyReading> {
  using Proto = internal::v1::ShardKeyReading;
  static Proto ToProto(KeyReading reading) {
    Proto out;
    if (reading.record.has_value()) shard_wire::ToProto(*std::move(reading.record), *out.mutable_record());
    out.set_left_out_bytes(reading.left_out_bytes);
    out.set_shard(reading.shard);
    out.set_revision(reading.revision);
    out.set_ttl_ms(reading.ttl_ms);
    out.set_clock(reading.clock);
    out.set_missing_since(reading.missing_since);
    return out;
  }
  static absl::StatusOr<KeyReading> FromProto(Proto proto) {
    absl::StatusOr<ShardId> shard = shard_wire::ShardFromProto(proto.shard());
    if (!shard.ok()) return shard.status();
    KeyReading reading{std::nullopt,  proto.left_out_bytes(), *shard, proto.revision(), proto.ttl_ms(),
                       proto.clock(), proto.missing_since()};
    if (proto.has_record()) reading.record = shard_wire::FromProto(*proto.mutable_record());
    return reading;
  }
};

template <>
struct WireFormat<ReadKeyBatch> {
  using Proto = internal::v1::ShardReadKeyBatch;
  static constexpr std::string_view kName = "kv.ReadKeyBatch";
  static Proto ToProto(ReadKeyBatch batch) {
    Proto out;
    for (ReadKey& read : batch.reads) *out.add_reads() = WireFormat<ReadKey>::ToProto(std::move(read));
    if (!batch.freshness.linearizable()) shard_wire::ToProto(batch.freshness, *out.mutable_freshness());
    SetTraceContext(out, batch.traceparent);
    return out;
  }
  static absl::StatusOr<ReadKeyBatch> FromProto(Proto proto) {
    if (std::cmp_greater(proto.reads_size(), kMaxBatchKeys)) return absl::InvalidArgumentError("too many keys");
    ReadKeyBatch batch{.freshness = shard_wire::FromProto(proto.freshness()), .traceparent = TraceContextOf(proto)};
    for (internal::v1::ShardReadKey& each : *proto.mutable_reads()) {
      absl::StatusOr<ReadKey> read = WireFormat<ReadKey>::FromProto(std::move(each));
      if (!read.ok()) return read.status();
      batch.reads.push_back(*std::move(read));
    }
    return batch;
  }
};

template <>
struct WireFormat<KeyReadings> {
  using Proto = internal::v1::ShardKeyReadings;
  static Proto ToProto(KeyReadings all) {
    Proto out;
    for (KeyReading& reading : all.readings) *out.add_readings() = WireFormat<KeyReading>::ToProto(std::move(reading));
    out.set_simultaneous(all.simultaneous);
    return out;
  }
  static absl::StatusOr<KeyReadings> FromProto(Proto proto) {
    KeyReadings all{.simultaneous = proto.simultaneous()};
    for (internal::v1::ShardKeyReading& each : *proto.mutable_readings()) {
      absl::StatusOr<KeyReading> reading = WireFormat<KeyReading>::FromProto(std::move(each));
      if (!reading.ok()) return reading.status();
      all.readings.push_back(*std::move(reading));
    }
    return all;
  }
};

template <>
struct WireFormat<WriteKeys> {
  using Proto = internal::v1::ShardWriteKeys;
  static constexpr std::string_view kName = "kv.WriteKeys";
  static Proto ToProto(const WriteKeys& request) {
    Proto out;
    EncodeWrites(request, out);
    // EncodeWrites also makes log entries, which have no trace context.
    SetTraceContext(out, request.traceparent);
    return out;
  }
  static absl::StatusOr<WriteKeys> FromProto(Proto proto) {
    for (const internal::v1::ShardWriteKey& write : proto.writes()) {
      absl::Status valid = CheckKey(write.key());
      if (valid.ok()) valid = CheckValue(write.value());
      if (valid.ok()) valid = shard_wire::CheckKind(write.kind());
      if (valid.ok()) valid = shard_wire::CheckStep(write);
      if (!valid.ok()) return valid;
    }
    if (absl::Status valid = proto.has_part() ? shard_wire::CheckPart(proto) : absl::OkStatus(); !valid.ok())
      return valid;
    WriteKeys request = DecodeWrites(proto);
    request.traceparent = TraceContextOf(proto);
    return request;
  }
};

template <>
struct WireFormat<std::vector<WriteOutcome>> {
  using Proto = internal::v1::ShardWriteOutcomes;
  static Proto ToProto(const std::vector<WriteOutcome>& outcomes) {
    Proto out;
    for (const WriteOutcome& outcome : outcomes) EncodeOutcome(outcome, *out.add_outcomes());
    return out;
  }
  static absl::StatusOr<std::vector<WriteOutcome>> FromProto(Proto proto) {
    std::vector<WriteOutcome> outcomes;
    for (internal::v1::ShardWriteOutcome& outcome : *proto.mutable_outcomes())
      outcomes.push_back(DecodeOutcome(outcome));
    return outcomes;
  }
};

template <>
struct WireFormat<ReadChanges> {
  using Proto = internal::v1::ShardReadChanges;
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
  using Proto = internal::v1::ShardChangePage;
  static Proto ToProto(ChangePage page) {
    Proto out;
    for (const KeyChange& change : page.changes) EncodeChange(change, *out.add_changes());
    out.set_position(page.position);
    out.set_more(page.more);
    for (KeyRecord& entry : page.initial) shard_wire::ToProto(std::move(entry), *out.add_initial());
    out.set_initial_complete(page.initial_complete);
    return out;
  }
  static absl::StatusOr<ChangePage> FromProto(Proto proto) {
    ChangePage page{.position = proto.position(), .more = proto.more(), .initial_complete = proto.initial_complete()};
    for (internal::v1::ShardChange& change : *proto.mutable_changes()) page.changes.push_back(DecodeChange(change));
    for (internal::v1::ShardScanEntry& entry : *proto.mutable_initial())
      page.initial.push_back(shard_wire::FromProto(entry));
    return page;
  }
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_KEY_WIRE_H_
