#include "kvstore/txn/atomic_reader.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/mutants.h"
#include "kvstore/replica/transaction.h"
#include "kvstore/service/kv_wire.h"
#include "kvstore/store/fan_in.h"

namespace troupe::txn {
namespace {

constexpr int kTriesWithoutLocks = 2;
// Larger values come with the second pass, when it is known that all fit.
constexpr size_t kMaxFirstPassValue = 4 << 10;

}  // namespace

bool IsUnchanged(const KeyReading& first, const KeyReading& second) {
  if (first.record.has_value()) return second.record.has_value() && second.record->version == first.record->version;
  return !second.record.has_value() &&
         (second.missing_since <= first.revision || Planted(ReplicaMutant::kTrustsMissingKey));
}

Task<std::vector<KeyReading>> AtomicReader::Read(std::vector<ReadKey> reads, TxnCall call) const {
  // A shard may have to store them in one intent.
  size_t key_bytes = 0;
  for (const ReadKey& read : reads) key_bytes += read.key.size();
  if (key_bytes > kMaxPageBytes) {
    co_return absl::InvalidArgumentError(
        absl::StrCat("the keys have ", key_bytes, " bytes; at most ", kMaxPageBytes, " can be read atomically"));
  }
  for (int i = 0; i < kTriesWithoutLocks; ++i) {
    absl::StatusOr<std::vector<KeyReading>> readings = co_await ReadTwice(reads, call);
    if (!absl::IsAborted(readings.status())) co_return std::move(readings);
  }
  WriteKeys request;
  request.writes.reserve(reads.size());
  for (const ReadKey& read : reads)
    request.writes.push_back({.key = read.key, .step = {.role = TxnStep::Role::kCompare}});
  const std::vector<ShardSteps> parts = SplitByShard(std::move(request), router_.map());
  absl::Status failure = absl::UnavailableError("the keys kept changing; try again");
  // The keys are contended, so it begins with a round that waits.
  for (int number = 1; router_.executor().Now() < call.deadline; ++number) {
    const absl::StatusOr<LockRound> round = co_await locker_.Lock(parts, number, /*only_reads=*/true, call);
    if (!round.ok() || round->answers.empty()) break;
    if (!round->AllHave(TxnProgress::kLocked)) {
      locker_.Release(parts, *round, call);
      failure = locker_.WhyNotLocked(parts, *round);
      if (absl::IsUnavailable(failure)) continue;
      break;
    }
    absl::StatusOr<std::vector<KeyReading>> readings = co_await ReadTwice(reads, call);
    locker_.Release(parts, *round, call);
    if (!absl::IsAborted(readings.status())) co_return std::move(readings);
  }
  co_return failure;
}

Task<std::vector<KeyReading>> AtomicReader::ReadTwice(const std::vector<ReadKey>& wanted, TxnCall call) const {
  std::vector<ReadKey> reads = wanted;
  for (ReadKey& read : reads) read.max_value_bytes = std::min(read.max_value_bytes, kMaxFirstPassValue);
  absl::StatusOr<std::vector<KeyReading>> first = co_await ReadAll(reads, call);
  if (!first.ok()) co_return first.status();
  size_t bytes = 0;
  for (size_t i = 0; i < reads.size(); ++i) {
    const KeyReading& reading = (*first)[i];
    reads[i].max_value_bytes = wanted[i].max_value_bytes == 0 ? 0 : reading.left_out_bytes;
    bytes += reads[i].max_value_bytes + (reading.record.has_value() ? reading.record->value.size() : 0);
  }
  if (bytes > kMaxPageBytes) {
    co_return absl::OutOfRangeError(absl::StrCat("the values have ", bytes, " bytes; at most ", kMaxPageBytes,
                                                 " can be read atomically: read fewer keys, or scan a snapshot"));
  }
  absl::StatusOr<std::vector<KeyReading>> second = co_await ReadAll(reads, call);
  if (!second.ok()) co_return second.status();
  for (size_t i = 0; i < wanted.size(); ++i) {
    if (!IsUnchanged((*first)[i], (*second)[i])) co_return absl::AbortedError("a key has changed");
    if (reads[i].max_value_bytes > 0) (*first)[i] = std::move((*second)[i]);
  }
  co_return std::move(first);
}

Task<std::vector<KeyReading>> AtomicReader::ReadAll(std::vector<ReadKey> reads, TxnCall call) const {
  std::vector<Future<KeyReading>> sent;
  sent.reserve(reads.size());
  for (ReadKey& read : reads) {
    read.traceparent = call.traceparent;
    sent.push_back(router_.Read(std::move(read), call.deadline - router_.executor().Now()));
  }
  auto answers = co_await AllOf(std::move(sent));
  if (!answers.ok()) co_return answers.status();
  std::vector<KeyReading> readings;
  readings.reserve(answers->size());
  for (absl::StatusOr<KeyReading>& answer : *answers) {
    if (!answer.ok()) co_return AsReadError(answer.status());
    readings.push_back(*std::move(answer));
  }
  co_return std::move(readings);
}

Task<Outcomes> AtomicReader::Evaluate(WriteKeys request, TxnCall call) const {
  std::map<std::string, size_t> position_of;
  std::vector<ReadKey> reads;
  for (const WriteKey& step : request.writes) {
    const auto [position, is_new] = position_of.try_emplace(step.key, reads.size());
    if (is_new) reads.push_back({.key = step.key, .max_value_bytes = 0});
    if (step.step.action == TxnStep::Action::kRead || step.condition.kind == Condition::Kind::kValue) {
      reads[position->second].max_value_bytes = kMaxValueBytes;
    }
  }
  absl::StatusOr<std::vector<KeyReading>> readings = co_await Read(std::move(reads), call);
  if (!readings.ok()) co_return readings.status();
  KeyRecords records;
  for (const auto& [key, position] : position_of) {
    std::optional<Record>& record = (*readings)[position].record;
    if (record.has_value()) records[key] = PartialRecord{{std::move(record->value), record->version}};
  }
  StateChange unused{.applied = AppliedPoint()};
  std::vector<RowKey> incomplete;
  Outcomes outcomes =
      replica::EvaluateTransaction(/*shard=*/0, request, /*range_too_large=*/false, records, unused, incomplete);
  for (size_t i = 0; i < outcomes.size(); ++i) {
    const KeyReading& reading = (*readings)[position_of[request.writes[i].key]];
    outcomes[i].shard = reading.shard;
    outcomes[i].revision = reading.revision;
  }
  co_return std::move(outcomes);
}

}  // namespace troupe::txn
