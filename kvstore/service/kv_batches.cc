// The calls of KvService that are about many keys.
#include <algorithm>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/keyspace/validation.h"
#include "kvstore/service/batch_admission.h"
#include "kvstore/service/kv_service.h"
#include "kvstore/service/kv_wire.h"
#include "kvstore/service/request_identity.h"
#include "kvstore/service/scan_table.h"
#include "kvstore/service/snapshot_keeper.h"

namespace troupe {
namespace {

absl::Status CheckBatch(int keys) {
  if (keys > 0 && static_cast<size_t>(keys) <= kMaxBatchKeys) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the batch has ", keys, " keys; 1 to ", kMaxBatchKeys, " are allowed"));
}

kv::v1::BatchGetResponse BatchGetResponseOf(std::vector<KeyReading>& readings) {
  kv::v1::BatchGetResponse response;
  for (KeyReading& reading : readings) {
    kv::v1::KeyResult& result = *response.add_results();
    result.set_shard(reading.shard);
    result.set_revision(reading.revision);
    result.set_exists(reading.record.has_value());
    if (!reading.record.has_value()) continue;
    result.set_version(reading.record->version);
    result.set_ttl_ms(reading.ttl_ms);
    result.set_lease(reading.record->lease());
    result.set_value(std::move(reading.record->value));
    result.set_value_left_out(reading.left_out_bytes > 0);
  }
  return response;
}

void ReadAtomically(CrossShardCalls& calls, const kv::v1::BatchGetRequest& request, Duration timeout,
                    Done<kv::v1::BatchGetResponse> done) {
  std::vector<ReadKey> reads;
  reads.reserve(static_cast<size_t>(request.keys_size()));
  for (const std::string& key : request.keys()) reads.push_back({key});
  calls.ReadAtomically(std::move(reads), timeout)
      .Then([done = std::move(done)](absl::StatusOr<std::vector<KeyReading>> readings) mutable {
        if (!readings.ok()) return done(AsReadError(readings.status()));
        kv::v1::BatchGetResponse response = BatchGetResponseOf(*readings);
        response.set_atomic(true);
        done(std::move(response));
      });
}

// `readings` has the small values of `reads`. Adds the large ones, as far as the response has space for them.
void ReadLargeValues(Router& router, std::vector<ReadKey> reads, std::vector<KeyReading> readings, Instant deadline,
                     Done<kv::v1::BatchGetResponse> done) {
  size_t bytes = 0;
  for (const KeyReading& reading : readings) bytes += reading.record.has_value() ? reading.record->value.size() : 0;
  std::vector<size_t> positions;
  std::vector<ReadKey> large;
  const size_t small_bytes = bytes;
  for (size_t i = 0; i < readings.size(); ++i) {
    const size_t more = readings[i].left_out_bytes;
    if (more == 0 || bytes + more > kMaxPageBytes) continue;
    bytes += more;
    positions.push_back(i);
    large.emplace_back(std::move(reads[i])).max_value_bytes = kMaxValueBytes;
  }
  if (large.empty()) return done(BatchGetResponseOf(readings));
  Done<KeyReadings> finish = [readings = std::move(readings), positions = std::move(positions),
                              done = std::move(done)](absl::StatusOr<KeyReadings> found) mutable {
    if (!found.ok()) return done(AsReadError(found.status()));
    for (size_t i = 0; i < positions.size(); ++i) readings[positions[i]] = std::move(found->readings[i]);
    done(BatchGetResponseOf(readings));
  };
  auto load = [&router, deadline, large = std::move(large),
               finish = std::move(finish)](absl::StatusOr<ReadReservation> reservation) mutable {
    if (!reservation.ok()) return finish(reservation.status());
    router.ReadEach(std::move(large), deadline - router.executor().Now())
        .Then(Holding<KeyReadings>(*std::move(reservation), std::move(finish)));
  };
  router.read_memory().large_values().Reserve(bytes - small_bytes, router.executor(), deadline).Then(std::move(load));
}

void ReadSeparately(Router& router, const ReadConsistency& consistency, const kv::v1::BatchGetRequest& request,
                    Duration timeout, Done<kv::v1::BatchGetResponse> done) {
  const ShardMap map = router.map();
  std::vector<ReadKey> reads;
  reads.reserve(static_cast<size_t>(request.keys_size()));
  for (const std::string& key : request.keys())
    reads.push_back({key, ReadKeyBatch::kSmallValueBytes, consistency.Of(map.ShardOf(key))});
  const Instant deadline = router.executor().Now() + timeout;
  Future<KeyReadings> small = router.ReadEach(reads, timeout);
  std::move(small).Then(
      [&router, reads = std::move(reads), deadline, done = std::move(done)](absl::StatusOr<KeyReadings> found) mutable {
        if (!found.ok()) return done(AsReadError(found.status()));
        ReadLargeValues(router, std::move(reads), std::move(found->readings), deadline, std::move(done));
      });
}

absl::StatusOr<WriteKeys> WritesOf(const kv::v1::BatchWriteRequest& request) {
  if (absl::Status valid = CheckBatch(request.writes_size()); !valid.ok()) return valid;
  WriteKeys writes{.all_or_none = !request.not_atomic()};
  size_t bytes = 0;
  for (const kv::v1::BatchWriteRequest::Write& from : request.writes()) {
    absl::StatusOr<Condition> condition = from.has_condition() ? ConditionOf(from.condition()) : Condition();
    if (!condition.ok()) return condition.status();
    absl::Status valid = ValidateWrite(from.key(), from.value(), from.ttl_ms(), *condition);
    if (!valid.ok()) return valid;
    bytes += from.key().size() + from.value().size();
    WriteKey& write = writes.writes.emplace_back(WriteKey{from.key(), std::nullopt});
    if (from.has_value()) write.value = from.value();
    write.ttl_ms = from.ttl_ms();
    write.condition = *std::move(condition);
  }
  if (absl::Status identified = IdentifyWrite(IdIn(request), writes); !identified.ok()) return identified;
  if (bytes <= kMaxPageBytes) return writes;
  return absl::InvalidArgumentError(
      absl::StrCat("the batch has ", bytes, " bytes of keys and values; at most ", kMaxPageBytes, " are allowed"));
}

bool IsInOneSlot(const std::vector<WriteKey>& writes) {
  const uint16_t slot = SlotOf(writes.front().key);
  return std::ranges::all_of(writes, [slot](const WriteKey& write) { return SlotOf(write.key) == slot; });
}

kv::v1::BatchWriteResponse::Outcome ToProto(const WriteKey& write, const absl::StatusOr<WriteOutcome>& outcome) {
  kv::v1::BatchWriteResponse::Outcome out;
  absl::Status status = outcome.status();
  if (outcome.ok()) {
    out.set_shard(outcome->shard);
    out.set_revision(outcome->revision);
    if (write.value.has_value()) out.set_version(outcome->version);
    if (!outcome->condition_held) {
      status = NotWritten(write, *outcome);
      *out.mutable_state() = KeyStateOf(outcome->before, outcome->before_bytes, outcome->shard, outcome->revision);
    }
  }
  out.set_code(status.raw_code());
  out.set_message(std::string(status.message()));
  return out;
}

// One Scan under way. One page at a time is read and sent.
class Scanning : public std::enable_shared_from_this<Scanning> {
 public:
  // `header` has the fields that every message repeats.
  Scanning(Executor& executor, ScanTable& table, Instant deadline, Duration message_timeout,
           kv::v1::ScanResponse header, ScanCaller caller)
      : executor_(executor),
        table_(table),
        deadline_(deadline),
        message_timeout_(message_timeout),
        header_(std::move(header)),
        caller_(std::move(caller)),
        waits_for_place_until_(std::min(deadline, executor.Now() + message_timeout * 3 / 4)) {}

  // The snapshot is null for a plain scan.
  void Begin(PageRequest request, const absl::StatusOr<SharedSnapshot>& snapshot) {
    if (!snapshot.ok()) return caller_.end(AsReadError(snapshot.status()));
    snapshot_ = *snapshot;
    Open(std::move(request));
  }

 private:
  static constexpr Duration kFullTablePause = absl::Milliseconds(20);

  void Open(PageRequest request) {
    const std::shared_ptr<ScanTable::EndScan> reader(shared_from_this(), &caller_.end);
    const absl::StatusOr<uint64_t> id =
        table_.Open(request, snapshot_ != nullptr ? *snapshot_ : ClusterSnapshot(), reader);
    // The scans that share a snapshot all begin at once, and may be more than the table holds. If they were refused,
    // their retries would wait for the next snapshot, and collide again.
    const Instant retry = executor_.Now() + kFullTablePause;
    if (snapshot_ != nullptr && absl::IsResourceExhausted(id.status()) && retry < waits_for_place_until_) {
      (void)executor_.RunAt(retry, [self = shared_from_this(), request = std::move(request)] { self->Open(request); });
      return;
    }
    if (!id.ok()) return End(id.status());
    id_ = *id;
    Next(/*more=*/true);
  }

  void Next(bool more) {
    const std::shared_ptr<KeyListing> listing = table_.Resume(id_);
    if (listing == nullptr) return;
    if (!more) return End(absl::OkStatus());
    const Instant deadline = std::min(deadline_, executor_.Now() + message_timeout_);
    auto [page, reply] = MakeFuture<Page>(executor_, deadline);
    listing->Next(deadline, std::move(reply));
    std::move(page).Then([self = shared_from_this()](absl::StatusOr<Page> page) { self->Give(std::move(page)); });
  }

  void Give(absl::StatusOr<Page> page) {
    if (!page.ok()) {
      const absl::Status error = AsReadError(page.status());
      // No other node can continue in this snapshot.
      const bool lost = header_.snapshot() && absl::IsUnavailable(error);
      return End(lost ? absl::AbortedError(absl::StrCat("the snapshot is lost: ", error.message())) : error);
    }
    kv::v1::ScanResponse response = header_;
    for (PageEntry& entry : page->entries) Fill(std::move(entry), *response.add_entries());
    response.set_count(page->count);
    const bool more = page->next_after.has_value();
    table_.Pause(id_);
    caller_.take(response, [self = shared_from_this(), more] { self->Next(more); });
  }

  void End(const absl::Status& status) {
    table_.Close(id_);
    snapshot_ = nullptr;
    caller_.end(status);
  }

  Executor& executor_;
  ScanTable& table_;
  const Instant deadline_;
  const Duration message_timeout_;
  const kv::v1::ScanResponse header_;
  ScanCaller caller_;
  const Instant waits_for_place_until_;
  SharedSnapshot snapshot_;
  uint64_t id_ = 0;  // 0 until the scan has a place in the table
};

}  // namespace

void KvService::BatchGet(const kv::v1::BatchGetRequest& request, Duration timeout,
                         Done<kv::v1::BatchGetResponse> done) {
  done = Counted(Operation::kBatchGet, std::move(done));
  absl::Status valid = CheckBatch(request.keys_size());
  for (const std::string& key : request.keys()) {
    if (valid.ok()) valid = CheckKey(key);
  }
  absl::StatusOr<ReadConsistency> consistency = ConsistencyOf(request.consistency(), router_.map());
  if (valid.ok()) valid = consistency.status();
  if (!valid.ok()) return done(valid);
  const std::vector<std::string_view> keys(request.keys().begin(), request.keys().end());
  if (request.atomic()) {
    if (request.consistency().kind_case() != kv::v1::Consistency::KIND_NOT_SET) {
      return done(absl::InvalidArgumentError("an atomic read is linearizable; leave out its consistency"));
    }
    return AdmitBatch(router_, request, keys, *consistency, timeout, std::move(done),
                      std::bind_front(&ReadAtomically, std::ref(txn_writer_.cross_shard())));
  }
  AdmitBatch(router_, request, keys, *consistency, timeout, std::move(done),
             std::bind_front(&ReadSeparately, std::ref(router_), *consistency));
}

void KvService::BatchWrite(const kv::v1::BatchWriteRequest& request, Duration timeout,
                           Done<kv::v1::BatchWriteResponse> done) {
  done = Counted(Operation::kBatchWrite, std::move(done));
  absl::StatusOr<WriteKeys> writes = WritesOf(request);
  if (!writes.ok()) return done(writes.status());
  std::vector<WriteKey> asked;  // what the answer needs of them
  for (const WriteKey& write : writes->writes) {
    WriteKey& kept = asked.emplace_back();
    kept.key = write.key;
    if (write.value.has_value()) kept.value.emplace();
  }
  if (!writes->all_or_none) {
    return router_.WriteEach(*std::move(writes), timeout)
        .Then([asked = std::move(asked), done = std::move(done)](absl::StatusOr<Router::Ends> ends) mutable {
          if (!ends.ok()) return done(ends.status());
          kv::v1::BatchWriteResponse response;
          for (size_t i = 0; i < asked.size(); ++i) *response.add_outcomes() = ToProto(asked[i], ends->at(i));
          done(std::move(response));
        });
  }
  auto finish = [asked = std::move(asked),
                 done = std::move(done)](absl::StatusOr<std::vector<WriteOutcome>> outcomes) mutable {
    if (!outcomes.ok()) return done(outcomes.status());
    kv::v1::BatchWriteResponse response;
    for (size_t i = 0; i < asked.size(); ++i) {
      if (!outcomes->at(i).condition_held) return done(NotWritten(asked[i], outcomes->at(i)));
      *response.add_outcomes() = ToProto(asked[i], outcomes->at(i));
    }
    done(std::move(response));
  };
  if (IsInOneSlot(writes->writes)) return router_.Write(*std::move(writes), timeout).Then(std::move(finish));
  txn_writer_.Write(*std::move(writes), timeout, std::move(finish));
}

void KvService::Scan(const kv::v1::ScanRequest& request, Duration timeout, ScanCaller caller) {
  caller.end = [this, began = router_.executor().Now(), end = std::move(caller.end)](const absl::Status& status) {
    stats_.Count(Operation::kScan, status.code(), router_.executor().Now() - began);
    end(status);
  };
  if (absl::Status valid = CheckPrefix(request.prefix()); !valid.ok()) return caller.end(valid);
  const absl::StatusOr<ScanRange> range = ScanRangeOf(request.range());
  if (!range.ok()) return caller.end(range.status());
  PageRequest page{.prefix = request.prefix(),
                   .after = request.after().empty() ? std::nullopt : std::optional(request.after()),
                   .max_entries = kMaxPageEntries,
                   .keys_only = request.keys_only() || request.count_only(),
                   .range = *range,
                   .count_only = request.count_only()};
  kv::v1::ScanResponse header;
  if (request.has_range()) *header.mutable_range() = request.range();
  header.set_snapshot(request.snapshot());
  const Duration message_timeout = TimeoutOf(request.message_timeout_ms());
  const auto scanning = std::make_shared<Scanning>(router_.executor(), scans_, router_.executor().Now() + timeout,
                                                   message_timeout, std::move(header), std::move(caller));
  auto begin = [scanning, page = std::move(page)](const absl::StatusOr<SharedSnapshot>& snapshot) mutable {
    scanning->Begin(std::move(page), snapshot);
  };
  if (!request.snapshot()) return begin(SharedSnapshot());
  txn_writer_.cross_shard().ShareSnapshot(std::min(timeout, message_timeout)).Then(std::move(begin));
}

void KvService::GetLimits(const kv::v1::GetLimitsRequest&, Duration, Done<kv::v1::GetLimitsResponse> done) {
  kv::v1::GetLimitsResponse limits;
  limits.set_key_bytes(kMaxKeyBytes);
  limits.set_value_bytes(kMaxValueBytes);
  limits.set_request_bytes(kMaxRequestBytes);
  limits.set_page_entries(kMaxPageEntries);
  limits.set_page_bytes(kMaxPageBytes);
  limits.set_batch_keys(kMaxBatchKeys);
  limits.set_batch_bytes(kMaxPageBytes);
  limits.set_timeout_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(kMaxTimeout)));
  limits.set_unacked_writes(RequestId::kWindow);
  limits.set_session_calls(kMaxSessionCalls);
  limits.set_session_writes(kMaxSessionWrites);
  const std::shared_ptr<const ClusterMap> map = router_.routes().shared_map();
  if (map->epoch != 0) limits.set_cluster_version(map->version);
  done(std::move(limits));
}

}  // namespace troupe
