#include "kvstore/txn/atomic_reader.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/commands/transaction.h"
#include "kvstore/service/kv_wire.h"
#include "kvstore/service/replan.h"

namespace troupe::txn {

bool IsUnchanged(const KeyReading& first, const KeyReading& second) {
  if (first.record.has_value()) return second.record.has_value() && second.record->version == first.record->version;
  return !second.record.has_value() && second.missing_since <= first.revision;
}

Task<std::vector<KeyReading>> AtomicReader::Read(std::vector<ReadKey> reads, TxnCall call) const {
  // A shard may have to store them in one intent.
  size_t key_bytes = 0;
  for (const ReadKey& read : reads) key_bytes += read.key.size();
  if (key_bytes > kMaxPageBytes) {
    co_return absl::InvalidArgumentError(
        absl::StrCat("the keys have ", key_bytes, " bytes; at most ", kMaxPageBytes, " can be read atomically"));
  }
  const TxnAge age = ages_.Assign(RequestId(), router_.executor().Now(), call.deadline).age;
  ValueMemory memory;
  absl::StatusOr<std::vector<KeyReading>> without_locks = co_await ReadTwice(reads, call, memory, /*locked=*/false);
  if (!absl::IsAborted(without_locks.status())) co_return std::move(without_locks);
  Task<std::vector<KeyReading>> with_locks = ReplanTask<std::vector<KeyReading>>(
      router_, [&](ShardMap map) { return ReadWithLocks(reads, map, call, age, memory); });
  co_return co_await std::move(with_locks);
}

Task<std::vector<KeyReading>> AtomicReader::ReadWithLocks(const std::vector<ReadKey>& reads, ShardMap map, TxnCall call,
                                                          TxnAge age, ValueMemory& memory) const {
  WriteKeys request;
  request.writes.reserve(reads.size());
  for (const ReadKey& read : reads)
    request.writes.push_back({.key = read.key, .step = {.role = TxnStep::Role::kCompare}});
  LockRequest locks{SplitByShard(std::move(request), map), call, std::move(age), /*only_reads=*/true};
  absl::Status failure = absl::UnavailableError("the keys kept changing; try again");
  while (router_.executor().Now() < call.deadline) {
    if (router_.routes().HasSplit(locks.home())) co_return SplitError(locks.home());
    // The values may grow until they are locked.
    const absl::Status reserved = co_await Reserve(memory, std::min(2 * memory.needed, kMaxPageBytes), call.deadline);
    if (!reserved.ok()) co_return reserved;
    const absl::StatusOr<LockRound> round = co_await locker_.Lock(locks);
    if (absl::IsUnavailable(round.status())) failure = round.status();
    if (!round.ok()) break;
    if (!round->AllHave(TxnProgress::kLocked)) {
      locker_.Release(locks, *round);
      failure = locker_.WhyNotLocked(locks, *round);
      if (absl::IsUnavailable(failure)) continue;
      break;
    }
    absl::StatusOr<std::vector<KeyReading>> readings = co_await ReadTwice(reads, call, memory, /*locked=*/true);
    locker_.Release(locks, *round);
    if (!absl::IsAborted(readings.status())) co_return std::move(readings);
  }
  co_return failure;
}

Task<absl::Status> AtomicReader::Reserve(ValueMemory& memory, size_t bytes, Instant deadline) const {
  if (bytes <= memory.reserved) co_return absl::OkStatus();
  memory.reservation = nullptr;
  absl::StatusOr<ReadReservation> larger =
      co_await router_.read_memory().large_values().Reserve(bytes, router_.executor(), deadline);
  if (!larger.ok()) co_return larger.status();
  memory.reservation = *std::move(larger);
  memory.reserved = bytes;
  co_return absl::OkStatus();
}

Task<std::vector<KeyReading>> AtomicReader::ReadTwice(const std::vector<ReadKey>& wanted, TxnCall call,
                                                      ValueMemory& memory, bool locked) const {
  std::vector<ReadKey> reads = wanted;
  for (ReadKey& read : reads) {
    // Larger values come with the second pass, when it is known that all fit.
    read.max_value_bytes = std::min(read.max_value_bytes, ReadKeyBatch::kSmallValueBytes);
    read.traceparent = call.traceparent;
  }
  const auto pass = [&] { return router_.ReadEach(reads, call.deadline - router_.executor().Now()); };
  absl::StatusOr<KeyReadings> first = co_await pass();
  if (!first.ok()) co_return AsReadError(first.status());
  size_t bytes = 0, large_bytes = 0;
  for (size_t i = 0; i < reads.size(); ++i) {
    const KeyReading& reading = first->readings[i];
    reads[i].max_value_bytes = wanted[i].max_value_bytes == 0 ? 0 : reading.left_out_bytes;
    large_bytes += reads[i].max_value_bytes;
    bytes += reads[i].max_value_bytes + (reading.record.has_value() ? reading.record->value.size() : 0);
  }
  if (bytes > kMaxPageBytes) {
    co_return absl::OutOfRangeError(absl::StrCat("the values have ", bytes, " bytes; at most ", kMaxPageBytes,
                                                 " can be read atomically: read fewer keys, or scan a snapshot"));
  }
  if (first->simultaneous && large_bytes == 0) co_return std::move(first->readings);
  memory.needed = large_bytes;
  if (large_bytes > memory.reserved) {
    if (locked) co_return absl::AbortedError("the values have grown");
    const absl::Status reserved = co_await Reserve(memory, large_bytes, call.deadline);
    if (!reserved.ok()) co_return reserved;
  }
  absl::StatusOr<KeyReadings> second = co_await pass();
  if (!second.ok()) co_return AsReadError(second.status());
  for (size_t i = 0; i < wanted.size(); ++i) {
    if (!IsUnchanged(first->readings[i], second->readings[i])) co_return absl::AbortedError("a key has changed");
    if (reads[i].max_value_bytes > 0) first->readings[i] = std::move(second->readings[i]);
  }
  co_return std::move(first->readings);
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
