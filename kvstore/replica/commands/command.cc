#include "kvstore/replica/commands/command.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/replica/commands/checksum_command.h"
#include "kvstore/replica/commands/clean_inheritance_command.h"
#include "kvstore/replica/commands/expire_command.h"
#include "kvstore/replica/commands/renew_history_command.h"
#include "kvstore/replica/commands/seal_command.h"
#include "kvstore/replica/commands/skip_revisions_command.h"
#include "kvstore/replica/commands/target_command.h"
#include "kvstore/replica/commands/track_changes_command.h"
#include "kvstore/replica/commands/trim_history_command.h"
#include "kvstore/replica/commands/txn_rows.h"
#include "kvstore/replica/commands/withdraw_split_command.h"
#include "kvstore/storage/rows.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe {
namespace {

using internal::v1::ShardWriteKey;

struct CommandType {
  char format;
  std::unique_ptr<replica::LogOperation> (*decode)(internal::v1::ShardCommand&);
};
template <typename Command>
constexpr CommandType kTypeOf = {Command::kFormat, &Command::Decode};

// The command table. The operations of one entry are applied in this order.
constexpr CommandType kCommandTypes[] = {
    kTypeOf<replica::ExpireCommand>,           kTypeOf<replica::ChecksumCommand>,
    kTypeOf<replica::TargetCommand>,           kTypeOf<replica::SkipRevisionsCommand>,
    kTypeOf<replica::RenewHistoryCommand>,     kTypeOf<replica::SealCommand>,
    kTypeOf<replica::WithdrawSplitCommand>,    kTypeOf<replica::TrimHistoryCommand>,
    kTypeOf<replica::CleanInheritanceCommand>, kTypeOf<replica::TrackChangesCommand>,
};

// The format, and the clock in eight bytes, stand before the message. Format 2 knew writes only.
constexpr char kNewestFormat = replica::kFingerprintFormat;
constexpr char kOldestFormat = 2;
constexpr size_t kHeader = 9;

void Set(const WriteKey& write, ShardWriteKey& out) {
  out.set_key(write.key);
  if (write.value.has_value()) out.set_value(*write.value);
  if (write.add.has_value()) out.set_add(*write.add);
  if (write.return_previous) out.set_return_previous(true);
  if (write.ttl_ms != 0) out.set_ttl_ms(write.ttl_ms);
  if (write.keeps_value) out.set_keeps_value(true);
  if (write.restored_version != 0) out.set_restored_version(write.restored_version);
  if (write.initial_ttl_ms != 0) out.set_initial_ttl_ms(write.initial_ttl_ms);
  if (write.kind != SystemKind::kNone) out.set_kind(static_cast<uint32_t>(write.kind));
  out.set_lease(write.lease);
  out.set_stamped(write.stamped);
  out.set_role(static_cast<uint32_t>(write.step.role));
  out.set_action(static_cast<uint32_t>(write.step.action));
  out.set_relation(static_cast<uint32_t>(write.step.relation));
  out.set_as_numbers(write.step.as_numbers);
  out.set_hashed_bytes(write.hashed_bytes);
  switch (write.condition.kind) {
    case Condition::Kind::kNone:
      break;
    case Condition::Kind::kAbsent:
      out.set_must_exist(false);
      break;
    case Condition::Kind::kPresent:
      out.set_must_exist(true);
      break;
    case Condition::Kind::kVersion:
      out.set_version_must_be(write.condition.version);
      break;
    case Condition::Kind::kValue:
      out.set_value_must_be(write.condition.value);
      break;
  }
}

WriteKey Get(ShardWriteKey& from) {
  WriteKey write{.key = std::move(*from.mutable_key()),
                 .return_previous = from.return_previous(),
                 .ttl_ms = from.ttl_ms(),
                 .keeps_value = from.keeps_value(),
                 .restored_version = from.restored_version(),
                 .initial_ttl_ms = from.initial_ttl_ms(),
                 .kind = static_cast<SystemKind>(from.kind()),
                 .lease = from.lease(),
                 .stamped = from.stamped(),
                 .step = {static_cast<TxnStep::Role>(from.role()), static_cast<TxnStep::Action>(from.action()),
                          static_cast<TxnStep::Relation>(from.relation()), from.as_numbers()},
                 .hashed_bytes = from.hashed_bytes()};
  if (from.has_value()) write.value = std::move(*from.mutable_value());
  if (from.has_add()) write.add = from.add();
  switch (from.condition_case()) {
    case ShardWriteKey::kMustExist:
      write.condition = from.must_exist() ? Condition::IfPresent() : Condition::IfAbsent();
      break;
    case ShardWriteKey::kVersionMustBe:
      write.condition = Condition::IfVersion(from.version_must_be());
      break;
    case ShardWriteKey::kValueMustBe:
      write.condition = Condition::IfValue(std::move(*from.mutable_value_must_be()));
      break;
    case ShardWriteKey::CONDITION_NOT_SET:
      break;
  }
  return write;
}

char FormatOf(const WriteKey& write) {
  if (write.step.as_numbers) return replica::kFingerprintFormat;
  if (write.hashed_bytes != 0) return replica::kSplitFormat;
  if (write.kind == SystemKind::kEtcd) return replica::kProgressFormat;
  if (write.kind >= SystemKind::kTxn) return replica::kTransactionsFormat;
  if (write.lease != 0 || write.stamped || write.step != TxnStep() || IsTransient(write.kind)) {
    return replica::kCoordinationFormat;
  }
  if (write.kind != SystemKind::kNone) return replica::kSystemRowsFormat;
  return write.initial_ttl_ms != 0 ? replica::kScaleOutFormat : replica::kBaseFormat;
}

char FormatOfPart(const WriteKeys& request) {
  if (request.part->verdict.refusal == TxnRefusal::kNotANumber) return replica::kFingerprintFormat;
  if (request.part->verdict.refusal == TxnRefusal::kGuardOutdated) return replica::kDiskSpaceFormat;
  return request.HasAge() ? replica::kProgressFormat : replica::kTransactionsFormat;
}

void ClearNewerThan(char format, WriteKey& write) {
  if (format < replica::kFingerprintFormat) write.step.as_numbers = false;
  if (format < replica::kSplitFormat) write.hashed_bytes = 0;
  if (format < replica::kScaleOutFormat) write.initial_ttl_ms = 0;
  if (format < replica::kSystemRowsFormat) write.kind = SystemKind::kNone;
  if (format < replica::kCoordinationFormat) {
    write.lease = 0;
    write.stamped = false;
    write.step = {};
  }
}

std::string Encode(char format, uint64_t clock, const internal::v1::ShardCommand& command) {
  std::string bytes(1, format);
  AppendBigEndian(bytes, clock, kHeader - 1);
  (void)command.AppendToString(&bytes);
  return bytes;
}

template <typename Command, typename... Arguments>
std::string EncodeOperation(uint64_t clock, const Arguments&... arguments) {
  internal::v1::ShardCommand command;
  Command::Encode(arguments..., command);
  return Encode(Command::kFormat, clock, command);
}

}  // namespace

void EncodeWrites(const WriteKeys& request, internal::v1::ShardWriteKeys& out) {
  for (const WriteKey& write : request.writes) Set(write, *out.add_writes());
  out.set_all_or_none(request.all_or_none);
  out.set_client_high(request.id.client.high);
  out.set_client_low(request.id.client.low);
  out.set_sequence(request.id.sequence);
  out.set_first_unacked(request.id.first_unacked);
  out.set_fingerprint(request.id.fingerprint.bits);
  if (request.part != nullptr) EncodeTxnPart(*request.part, *out.mutable_part());
}

WriteKeys DecodeWrites(internal::v1::ShardWriteKeys& from) {
  WriteKeys request{
      .all_or_none = from.all_or_none(),
      .id = {{from.client_high(), from.client_low()}, from.sequence(), from.first_unacked(), {from.fingerprint()}}};
  request.writes.reserve(static_cast<size_t>(from.writes_size()));
  for (ShardWriteKey& write : *from.mutable_writes()) request.writes.push_back(Get(write));
  if (from.has_part()) request.part = std::make_shared<TxnPart>(DecodeTxnPart(from.part()));
  return request;
}

void EncodeTxnPart(const TxnPart& part, internal::v1::ShardTxnPart& out) {
  out.set_phase(static_cast<uint32_t>(part.phase));
  out.set_attempt(part.attempt);
  out.set_waits(part.waits);
  out.set_only_reads(part.only_reads);
  out.set_succeeded(part.verdict.succeeded);
  out.set_refusal(static_cast<uint32_t>(part.verdict.refusal));
  out.mutable_other_shards()->Add(part.other_shards.begin(), part.other_shards.end());
  out.set_age_micros(part.age.micros);
  if (!part.age.coordinator.empty()) out.set_coordinator(part.age.coordinator);
}

bool IsValidTxnPart(const internal::v1::ShardTxnPart& part) {
  constexpr size_t kMaxCoordinatorBytes = 256;
  return part.coordinator().size() <= kMaxCoordinatorBytes &&
         part.phase() >= static_cast<uint32_t>(TxnPart::Phase::kLock) &&
         part.phase() <= static_cast<uint32_t>(TxnPart::Phase::kRelease) &&
         TxnAttempt::Parse(part.attempt()).has_value() &&
         part.refusal() <= static_cast<uint32_t>(TxnRefusal::kNotANumber) && part.other_shards_size() < kBuckets &&
         std::ranges::all_of(part.other_shards(), [](uint32_t shard) { return shard < kShardIdLimit; });
}

TxnPart DecodeTxnPart(const internal::v1::ShardTxnPart& part) {
  return {.phase = static_cast<TxnPart::Phase>(part.phase()),
          .attempt = part.attempt(),
          .waits = part.waits(),
          .only_reads = part.only_reads(),
          .verdict = {part.succeeded(), static_cast<TxnRefusal>(part.refusal())},
          .other_shards = {part.other_shards().begin(), part.other_shards().end()},
          .age = {part.age_micros(), part.coordinator()}};
}

void EncodeOutcome(const WriteOutcome& outcome, internal::v1::ShardWriteOutcome& out) {
  out.set_condition_held(outcome.condition_held);
  if (outcome.before.has_value()) {
    out.mutable_before()->set_value(outcome.before->value);
    out.mutable_before()->set_version(outcome.before->version);
  }
  out.set_before_bytes(outcome.before_bytes);
  out.set_version(outcome.version);
  out.set_shard(outcome.shard);
  out.set_revision(outcome.revision);
  out.set_refusal(static_cast<uint32_t>(outcome.refusal));
  out.set_is_read(outcome.is_read);
  out.set_deleted(outcome.deleted);
  out.set_progress(static_cast<uint32_t>(outcome.progress));
}

WriteOutcome DecodeOutcome(internal::v1::ShardWriteOutcome& from) {
  WriteOutcome outcome{.condition_held = from.condition_held(),
                       .before = std::nullopt,
                       .before_bytes = from.before_bytes(),
                       .version = from.version(),
                       .shard = static_cast<ShardId>(from.shard()),
                       .revision = from.revision(),
                       .refusal = static_cast<TxnRefusal>(from.refusal()),
                       .is_read = from.is_read(),
                       .deleted = from.deleted(),
                       .progress = static_cast<TxnProgress>(from.progress())};
  if (from.has_before()) {
    outcome.before = Record{std::move(*from.mutable_before()->mutable_value()), from.before().version()};
  }
  return outcome;
}

void EncodeChange(const KeyChange& change, internal::v1::ShardChange& out) {
  out.set_type(static_cast<uint32_t>(change.type));
  out.set_key(change.key);
  out.set_value(change.value);
  out.set_version(change.version);
  out.set_lease(change.lease);
  out.set_position(change.position);
  out.set_txn_continues(change.txn_continues);
}

KeyChange DecodeChange(internal::v1::ShardChange& from) {
  return {.type = static_cast<KeyChange::Type>(from.type()),
          .key = std::move(*from.mutable_key()),
          .value = std::move(*from.mutable_value()),
          .version = from.version(),
          .lease = from.lease(),
          .position = from.position(),
          .txn_continues = from.txn_continues()};
}

void EncodeTrackingStep(const TrackChanges& track, internal::v1::ShardTrackChanges& out) {
  out.set_step(static_cast<uint32_t>(track.step));
  out.set_repository(track.repository);
  out.set_interval_ms(track.interval_ms);
  out.set_point_age_ms(track.point_age_ms);
  out.set_stored_offset(track.stored_offset);
}

std::optional<TrackChanges> DecodeTrackingStep(const internal::v1::ShardTrackChanges& from) {
  if (from.step() == 0 || from.step() > static_cast<uint32_t>(TrackChanges::Step::kGiveWay)) return std::nullopt;
  return TrackChanges{static_cast<TrackChanges::Step>(from.step()), from.repository(), from.interval_ms(),
                      from.point_age_ms(), from.stored_offset()};
}

std::string EncodeCommand(uint64_t clock, const std::vector<const WriteKeys*>& requests, uint32_t cluster_version) {
  internal::v1::ShardCommand command;
  char format = cluster_version >= kSplitVersion ? replica::kSplitFormat : replica::kBaseFormat;
  for (const WriteKeys* request : requests) {
    internal::v1::ShardWriteKeys& encoded = *command.add_requests();
    EncodeWrites(*request, encoded);
    if (cluster_version < kFingerprintVersion) encoded.clear_fingerprint();
    if (encoded.fingerprint() != 0) format = std::max(format, replica::kFingerprintFormat);
    if (request->part != nullptr) format = std::max(format, FormatOfPart(*request));
    for (const WriteKey& write : request->writes) format = std::max(format, FormatOf(write));
  }
  return Encode(format, clock, command);
}

size_t PayloadBytesOf(const WriteKeys& request) {
  size_t bytes = 0;
  for (const WriteKey& write : request.writes) {
    bytes += write.key.size() + (write.value.has_value() ? write.value->size() : 0) + write.condition.value.size();
  }
  return bytes;
}

absl::Status CheckEntrySize(const WriteKeys& request) {
  constexpr size_t kMaxEncodingOverhead = 128;  // for each write, and for the request
  const size_t upper_bound = PayloadBytesOf(request) + (request.writes.size() + 1) * kMaxEncodingOverhead;
  if (upper_bound <= kMaxEntryBytes) return absl::OkStatus();
  const size_t bytes = EncodeCommand(/*clock=*/0, {&request}, kNewestClusterVersion).size();
  if (bytes <= kMaxEntryBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the writes to one shard have ", bytes, " bytes including their conditions; at most ",
                   kMaxEntryBytes, " are allowed: split the batch, or compare versions instead of values"));
}

std::string EncodeExpired(uint64_t clock, const std::vector<Expiry>& expired) {
  return EncodeOperation<replica::ExpireCommand>(clock, expired);
}

std::string EncodeContentMark(uint64_t clock) { return EncodeOperation<replica::ChecksumCommand>(clock); }

std::string EncodeTarget(uint64_t clock, const ShardTarget& target) {
  return EncodeOperation<replica::TargetCommand>(clock, target);
}

std::string EncodeSkipRevisions(uint64_t clock, uint64_t count) {
  return EncodeOperation<replica::SkipRevisionsCommand>(clock, count);
}

std::string EncodeRenewHistory(uint64_t clock) { return EncodeOperation<replica::RenewHistoryCommand>(clock); }

std::string EncodeSeal(uint64_t clock, ShardId shard, uint32_t attempt) {
  internal::v1::ShardCommand command;
  replica::SealCommand::Encode(shard, attempt, command);
  // The older format has no attempt, and stands for the first.
  return Encode(attempt == 0 ? replica::kSplitFormat : replica::kDiskSpaceFormat, clock, command);
}

std::string EncodeWithdrawSplit(uint64_t clock, uint32_t attempt) {
  return EncodeOperation<replica::WithdrawSplitCommand>(clock, attempt);
}

std::string EncodeTrimHistory(uint64_t clock, uint64_t position) {
  return EncodeOperation<replica::TrimHistoryCommand>(clock, position);
}

std::string EncodeCleanInheritance(uint64_t clock) { return EncodeOperation<replica::CleanInheritanceCommand>(clock); }

std::string EncodeTrackChanges(uint64_t clock, const TrackChanges& track) {
  return EncodeOperation<replica::TrackChangesCommand>(clock, track);
}

uint64_t StampOf(std::string_view bytes) {
  return bytes.size() < kHeader ? 0 : ReadBigEndian(bytes.substr(1, kHeader - 1));
}

absl::StatusOr<LogCommand> DecodeCommand(std::string_view bytes) {
  if (bytes.empty() || bytes.front() < kOldestFormat || bytes.front() > kNewestFormat) {
    return absl::DataLossError(absl::StrCat("an entry of the log has format ",
                                            bytes.empty() ? 0 : static_cast<uint8_t>(bytes.front()),
                                            ", which this program does not know; was it written by a newer one?"));
  }
  internal::v1::ShardCommand from;
  if (bytes.size() < kHeader ||
      !from.ParseFromArray(bytes.data() + kHeader, static_cast<int>(bytes.size() - kHeader))) {
    return absl::DataLossError("an entry of the log is malformed");
  }
  // Fields that are newer than the entry's format are ignored, as they are by the release that introduced that format.
  const char format = bytes.front();
  LogCommand command{.clock = StampOf(bytes), .scales_limits = format >= replica::kSplitFormat};
  for (const CommandType& type : kCommandTypes) {
    if (type.format > format) continue;
    if (auto operation = type.decode(from)) command.operations.push_back(std::move(operation));
  }
  command.requests.reserve(static_cast<size_t>(from.requests_size()));
  for (internal::v1::ShardWriteKeys& request : *from.mutable_requests()) {
    if (format < replica::kFingerprintFormat) request.clear_fingerprint();
    if (format < replica::kTransactionsFormat) request.clear_part();
    if (format < replica::kProgressFormat && request.has_part()) request.mutable_part()->clear_age_micros();
    if (request.has_part() && !IsValidTxnPart(request.part()))
      return absl::DataLossError("an entry of the log is malformed");
    command.requests.push_back(DecodeWrites(request));
    for (WriteKey& write : command.requests.back().writes) ClearNewerThan(format, write);
  }
  return command;
}

}  // namespace troupe
