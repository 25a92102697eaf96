#include "kvstore/replica/commands/judge.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/storage/rows.h"
#include "support/sha256.h"

namespace troupe {
namespace {

// The sum as text; none if the value is no whole number of 64 bits, or the sum would be none.
std::optional<std::string> Sum(const PartialRecord* record, int64_t add) {
  const std::optional<int64_t> number = IntegerOf(record);
  int64_t sum = 0;
  if (!number.has_value() || __builtin_add_overflow(*number, add, &sum)) return std::nullopt;
  return std::to_string(sum);
}

// What the write makes of the value; none if it removes the key, or cannot be done.
std::optional<std::string> ValueAfter(const WriteKey& write, const PartialRecord* record, uint64_t clock) {
  if (write.stamped && write.value.has_value()) {
    std::string stamp;
    AppendBigEndian(stamp, clock, kStampBytes);
    return stamp + *write.value;
  }
  if (write.add.has_value()) return Sum(record, *write.add);
  if (write.keeps_value) return record != nullptr ? std::optional(record->value) : std::nullopt;
  return write.value;
}

uint64_t ExpiresAfter(const WriteKey& write, const PartialRecord* record, uint64_t clock) {
  if (write.kind != SystemKind::kNone) return 0;  // the expiry index has users' keys only
  if (write.add.has_value() && record != nullptr) return record->expires;
  if (write.lease != 0) return ExpiresWithLease(write.lease);
  const uint64_t ttl_ms = write.add.has_value() ? write.initial_ttl_ms : write.ttl_ms;
  return ttl_ms == 0 ? 0 : clock + ttl_ms + kClocksDiffer;
}

std::string DigestOf(const std::string& value) {
  Sha256 hash;
  hash.Add(value);
  return hash.Finish();
}

bool ConditionHolds(const WriteKey& write, const PartialRecord* record) {
  if (write.hashed_bytes == 0) return write.condition.HoldsFor(record);
  return record != nullptr && record->value_bytes() == write.hashed_bytes &&
         DigestOf(record->value) == write.condition.value;
}

}  // namespace

std::optional<int64_t> ParseInteger(const std::string& value) {
  int64_t number = 0;
  const char* const end = value.data() + value.size();
  const auto [stop, error] = std::from_chars(value.data(), end, number);
  return error == std::errc() && stop == end ? std::optional(number) : std::nullopt;
}

std::optional<int64_t> IntegerOf(const PartialRecord* record) {
  if (record == nullptr) return 0;
  return record->omitted_bytes > 0 ? record->number : ParseInteger(record->value);
}

void HashComparedValues(WriteKeys& batch) {
  for (WriteKey& write : batch.writes) {
    std::string& compared = write.condition.value;
    if (write.step.only_reads() || compared.size() <= Sha256::kBytes) continue;
    write.hashed_bytes = static_cast<uint32_t>(compared.size());
    compared = DigestOf(compared);
  }
}

PartialRecord TruncateRecord(Record record, size_t max_value_bytes) {
  if (record.value.size() <= max_value_bytes) return {std::move(record)};
  return {{record.value.substr(0, max_value_bytes), record.version, record.expires},
          record.value.size() - max_value_bytes,
          ParseInteger(record.value)};
}

WriteOutcome JudgeOne(ShardId shard, const WriteKey& write, uint64_t clock, KeyRecords& records, uint64_t& revision,
                      std::vector<KeyWrite>& writes) {
  std::optional<PartialRecord>& stored = records[RowKey(write.key, write.kind)];
  const PartialRecord* const record = stored.has_value() && !stored->HasEnded(clock) ? &*stored : nullptr;
  std::optional<std::string> value = ValueAfter(write, record, clock);
  const bool possible = value.has_value() || !write.add.has_value();
  // A restore that is repeated must not undo what was written since. One with a condition relies on that instead.
  if (write.restored_version != 0 && write.condition.kind == Condition::Kind::kNone && record != nullptr &&
      record->version >= write.restored_version) {
    return {.version = record->version, .shard = shard, .revision = revision};
  }
  WriteOutcome outcome{.condition_held = possible && ConditionHolds(write, record), .shard = shard};
  // What a copy happens to know of a key beside this must not show: all copies answer alike.
  if (record != nullptr && NeedsRecord(write)) {
    outcome.before_bytes = record->value_bytes();
    // No response has a deleted value. Kept in the deduplication table, it would take the space that was to be freed.
    const bool deletes = outcome.condition_held && !value.has_value();
    const bool returned = (write.return_previous && outcome.condition_held) ||
                          (!deletes && outcome.before_bytes <= kMaxValueBytesInDetails);
    outcome.before = Record{returned && record->omitted_bytes == 0 ? record->value : "", record->version};
  }
  if (outcome.condition_held && (value.has_value() || record != nullptr)) {
    const uint64_t expires = ExpiresAfter(write, record, clock);
    const uint64_t former_expires = stored.has_value() ? stored->expires : 0;
    // A version that comes back from a backup may be behind the revision, which must be above all of them.
    revision = std::max(revision + (write.restored_version == 0), write.restored_version);
    outcome.version = write.restored_version == 0 ? revision : write.restored_version;
    stored.reset();
    if (value.has_value()) stored = PartialRecord{{*value, outcome.version, expires}};
    writes.push_back(KeyWrite{write.key, std::move(value), outcome.version, expires, former_expires, write.kind});
  }
  outcome.revision = revision;
  return outcome;
}

std::string ShardName(ShardId shard) { return shard == kMapShard ? "map" : absl::StrCat("shard/", shard); }

std::string ReplicaName(ShardId shard, std::string_view node) { return ShardName(shard).append("@").append(node); }

bool NeedsRecord(const WriteKey& write) {
  return !write.value.has_value() || write.return_previous || write.condition.kind != Condition::Kind::kNone ||
         write.restored_version != 0;
}

std::vector<WriteOutcome> Judge(ShardId shard, const WriteKeys& request, uint64_t clock, KeyRecords& records,
                                uint64_t& revision, std::vector<KeyWrite>& writes) {
  const uint64_t revision_before = revision;
  const size_t writes_before = writes.size();
  KeyRecords records_before;
  if (request.all_or_none) {
    for (const WriteKey& write : request.writes) {
      const RowKey key(write.key, write.kind);
      records_before.emplace(key, records[key]);
    }
  }
  std::vector<WriteOutcome> outcomes;
  outcomes.reserve(request.writes.size());
  for (const WriteKey& write : request.writes) {
    outcomes.push_back(JudgeOne(shard, write, clock, records, revision, writes));
  }
  const auto failed = [](const WriteOutcome& outcome) { return !outcome.condition_held; };
  if (!request.all_or_none || std::none_of(outcomes.begin(), outcomes.end(), failed)) return outcomes;
  for (auto& [key, record] : records_before) records[key] = std::move(record);
  writes.resize(writes_before);
  revision = revision_before;
  for (WriteOutcome& outcome : outcomes) {
    outcome.version = 0;
    outcome.revision = revision;
  }
  return outcomes;
}

bool IsBlindOverwrite(const WriteKeys& request, const KeyRecords& records) {
  return std::ranges::all_of(request.writes, [&records](const WriteKey& write) {
    const bool stores_own_value = !write.add.has_value() && !write.keeps_value && !write.stamped;
    if (WantsRecord(write) || !stores_own_value || write.hashed_bytes != 0 || write.step != TxnStep()) return false;
    return records.empty() || !records.contains({write.key, write.kind});
  });
}

std::vector<WriteOutcome> OverwriteBlindly(ShardId shard, WriteKeys& request, uint64_t& revision,
                                           std::vector<KeyWrite>& writes) {
  std::vector<WriteOutcome> outcomes;
  outcomes.reserve(request.writes.size());
  for (WriteKey& write : request.writes) {
    ++revision;
    writes.push_back({.key = write.key, .value = std::move(write.value), .revision = revision, .kind = write.kind});
    outcomes.push_back({.condition_held = true, .version = revision, .shard = shard, .revision = revision});
  }
  return outcomes;
}

void EndKey(const Expiry& expiry, KeyRecords& records, uint64_t& revision, std::vector<KeyWrite>& writes,
            std::vector<Expiry>& stale) {
  std::optional<PartialRecord>& record = records[expiry.key];
  if (!record.has_value() || record->expires != expiry.at) return stale.push_back(expiry);
  record.reset();
  writes.push_back({.key = expiry.key, .revision = ++revision, .former_expires = expiry.at, .expired = true});
}

}  // namespace troupe
