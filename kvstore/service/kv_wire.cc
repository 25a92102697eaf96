#include "kvstore/service/kv_wire.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/kv_service.h"
#include "kvstore/service/router.h"

namespace troupe {
namespace {

absl::Status WithKeyState(absl::Status status, const kv::v1::KeyState& state) {
  status.SetPayload(kKeyStateUrl, absl::Cord(state.SerializeAsString()));
  return status;
}

}  // namespace

absl::Status CheckPrefix(const std::string& prefix) {
  if (prefix.size() <= kMaxKeyBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the prefix has ", prefix.size(), " bytes; at most ", kMaxKeyBytes, " are allowed"));
}

absl::StatusOr<ScanRange> ScanRangeOf(const kv::v1::KeyRange& range) {
  ScanRange scan{range.from_key(), range.to_key(), range.reverse()};
  if (const size_t bytes = std::max(scan.from.size(), scan.to.size()); bytes > kMaxKeyBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("a bound of the range has ", bytes, " bytes; at most ", kMaxKeyBytes, " are allowed"));
  }
  return scan;
}

void Fill(PageEntry entry, kv::v1::Entry& out) {
  out.set_key(std::move(entry.key));
  out.set_lease(entry.record.lease());
  out.set_value(std::move(entry.record.value));
  out.set_version(entry.record.version);
  out.set_shard(entry.shard);
  out.set_revision(entry.revision);
  out.set_ttl_ms(entry.ttl_ms);
}

absl::StatusOr<ReadConsistency> ConsistencyOf(const kv::v1::Consistency& consistency, const ShardMap& map) {
  ReadConsistency wanted;
  if (consistency.has_stale()) {
    const uint64_t age = consistency.stale().max_age_ms();
    wanted.max_age_ms = age == 0 ? std::numeric_limits<uint64_t>::max() : age;
  }
  for (const kv::v1::Consistency::Session::Seen& seen : consistency.session().seen()) {
    if (seen.shard() >= kMapShard) return absl::InvalidArgumentError("consistency names a shard that does not exist");
    uint64_t& revision = wanted.seen[static_cast<ShardId>(seen.shard())];
    revision = std::max(revision, seen.revision());
  }
  // The client has seen a split that this node has not, so a replica of the parent could be behind what it has read.
  if (!wanted.seen.empty() && wanted.seen.rbegin()->first >= map.end()) return ReadConsistency();
  return wanted;
}

absl::StatusOr<Condition> ConditionOf(const kv::v1::Condition& condition) {
  switch (condition.kind_case()) {
    case kv::v1::Condition::kExists:
      return condition.exists() ? Condition::IfPresent() : Condition::IfAbsent();
    case kv::v1::Condition::kVersion:
      return Condition::IfVersion(condition.version());
    case kv::v1::Condition::kValue:
      return Condition::IfValue(condition.value());
    case kv::v1::Condition::KIND_NOT_SET:
      break;
  }
  return absl::InvalidArgumentError("the condition is empty; set one of exists, version, value, or leave it out");
}

kv::v1::KeyState KeyStateOf(const std::optional<Record>& record, size_t value_bytes, ShardId shard, uint64_t revision) {
  kv::v1::KeyState state;
  state.set_exists(record.has_value());
  if (record.has_value()) {
    state.set_version(record->version);
    state.set_value_size(value_bytes);
    state.set_value(record->value);
  }
  state.set_shard(shard);
  state.set_revision(revision);
  return state;
}

absl::Status NotThere(const std::string& key, ShardId shard, uint64_t revision) {
  return WithKeyState(absl::NotFoundError(absl::StrCat("there is no key ", KeyForPeople(key))),
                      KeyStateOf(std::nullopt, 0, shard, revision));
}

absl::Status NotWritten(const WriteKey& write, const WriteOutcome& outcome) {
  std::string why;
  if (write.add.has_value()) {
    const int64_t add = *write.add;
    int64_t number = 0;
    const std::string& value = outcome.before->value;
    // The shard has taken both for reasons to refuse. Which one it is shows in the value.
    const bool is_number = absl::SimpleAtoi(value, &number) && value == std::to_string(number);
    why = is_number ? absl::StrCat("cannot add ", add, " to ", KeyForPeople(write.key), ": it is ", value,
                                   ", and the sum does not fit in 64 bits")
                    : absl::StrCat("cannot add to ", KeyForPeople(write.key), ": its value is not an integer");
  } else {
    why = absl::StrCat("the condition on ", KeyForPeople(write.key), " does not hold: ",
                       outcome.before.has_value() ? absl::StrCat("it has version ", outcome.before->version)
                                                  : std::string("there is no such key"));
  }
  kv::v1::KeyState state = KeyStateOf(outcome.before, outcome.before_bytes, outcome.shard, outcome.revision);
  // An answer that release 0.3 has stored may have the whole value.
  if (outcome.before_bytes > kMaxValueBytesInDetails) state.clear_value();
  return WithKeyState(absl::FailedPreconditionError(why), state);
}

absl::Status AsReadError(const absl::Status& status) {
  if (status.code() != absl::StatusCode::kUnknown) return status;
  return absl::UnavailableError(status.message());
}

}  // namespace troupe
