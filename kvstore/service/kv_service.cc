#include "kvstore/service/kv_service.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cluster/tracing/tracer.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/validation.h"
#include "kvstore/service/batch_admission.h"
#include "kvstore/service/delete_range.h"
#include "kvstore/service/kv_wire.h"
#include "kvstore/service/list_token.h"
#include "kvstore/service/request_identity.h"
#include "kvstore/service/txn_wire.h"

namespace troupe {
namespace {

// Names the shard and the node that missed the deadline, which the status of a deadline alone does not say.
absl::Status WithLocation(const absl::Status& status, const Router& router, const std::string& key) {
  if (status.code() != absl::StatusCode::kDeadlineExceeded) return status;
  return absl::DeadlineExceededError(absl::StrCat(router.WhereIs(key), ": ", status.message()));
}

absl::Status CheckInitialTtl(const kv::v1::IncrementRequest& request) {
  if (request.ttl_ms() == 0) return absl::OkStatus();
  return ValidateWrite(request.key(), {}, request.ttl_ms(), Condition());
}

absl::StatusOr<kv::v1::GetResponse> GetResponseOf(const std::string& key, KeyReading& reading) {
  if (!reading.record.has_value()) return NotThere(key, reading.shard, reading.revision);
  if (reading.left_out_bytes > 0) return absl::OutOfRangeError("the value is larger than asked for");
  kv::v1::GetResponse response;
  response.set_value(std::move(reading.record->value));
  response.set_version(reading.record->version);
  response.set_shard(reading.shard);
  response.set_revision(reading.revision);
  response.set_ttl_ms(reading.ttl_ms);
  response.set_lease(reading.record->lease());
  return response;
}

// A value above the allowance is read again when there is memory for it.
void ReadValue(Router& router, ReadKey read, ValueAllowance allowed, Duration timeout, Done<kv::v1::GetResponse> done) {
  const bool may_repeat = allowed.bytes < read.max_value_bytes;
  const Instant deadline = may_repeat ? router.executor().Now() + timeout : Instant::Never();
  if (may_repeat) read.traceparent = TraceScope::Current();
  Future<KeyReading> sent =
      router.Read({read.key, std::min(allowed.bytes, read.max_value_bytes), read.freshness}, timeout);
  std::move(sent).Then([&router, may_repeat, deadline, read = std::move(read),
                        reservation = std::move(allowed.reservation),
                        done = std::move(done)](absl::StatusOr<KeyReading> reading) mutable {
    if (!reading.ok()) return done(WithLocation(AsReadError(reading.status()), router, read.key));
    if (reading->left_out_bytes == 0 || !may_repeat) return done(GetResponseOf(read.key, *reading));
    reservation = nullptr;
    // The margin limits the repetitions for a value that keeps growing.
    const size_t bytes = std::min(2 * reading->left_out_bytes, read.max_value_bytes);
    Future<ReadReservation> reserved =
        router.read_memory().large_values().Reserve(bytes, router.executor(), deadline, read.key.size());
    std::move(reserved).Then([&router, deadline, bytes, read = std::move(read),
                              done = std::move(done)](absl::StatusOr<ReadReservation> larger) mutable {
      if (!larger.ok()) return done(larger.status());
      const TraceScope scope(read.traceparent);
      ReadValue(router, read, {bytes, *std::move(larger)}, deadline - router.executor().Now(), std::move(done));
    });
  });
}

void ReadAlone(Router& router, SmallGet get, Duration elapsed) {
  constexpr size_t kBytes = ReadKeyBatch::kSmallValueBytes;
  ReadValue(router, {std::move(get.key), kBytes}, {kBytes}, get.timeout - elapsed, std::move(get.done));
}

// The gets are unrelated, so none may wait for the lock on another's key, or share its error. The batch is therefore
// only a first attempt. If it fails for any reason, each get goes its own way, with at least half of its time left.
void ReadTogether(Router& router, ShardId shard, std::vector<SmallGet> gets) {
  if (gets.size() == 1) return ReadAlone(router, std::move(gets.front()), absl::ZeroDuration());
  ReadKeyBatch batch{.waits_for_locks = false};
  batch.reads.reserve(gets.size());
  for (const SmallGet& get : gets) batch.reads.push_back({get.key, ReadKeyBatch::kSmallValueBytes});
  const Duration timeout = std::ranges::min_element(gets, {}, &SmallGet::timeout)->timeout / 2;
  auto finish = [&router, began = router.executor().Now(),
                 gets = std::move(gets)](absl::StatusOr<KeyReadings> found) mutable {
    for (size_t i = 0; i < gets.size(); ++i) {
      if (found.ok()) {
        gets[i].done(GetResponseOf(gets[i].key, found->readings[i]));
      } else {
        ReadAlone(router, std::move(gets[i]), router.executor().Now() - began);
      }
    }
  };
  router.ReadLocally(shard, std::move(batch), timeout).Then(std::move(finish));
}

// None for a transaction that writes, or a short one within a shard: the limits on writes bound those.
std::vector<std::string_view> KeysToAdmit(const kv::v1::TxnRequest& request, const Router& router) {
  constexpr size_t kFewSteps = 50;
  std::vector<std::string_view> keys;
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const auto& operation : *branch) {
      if (!operation.has_get()) return {};
      keys.emplace_back(operation.get().key());
    }
  }
  for (const auto& comparison : request.compare()) keys.emplace_back(comparison.key());
  const ShardMap map = router.map();
  const auto with_first = [&](std::string_view key) { return map.ShardOf(key) == map.ShardOf(keys.front()); };
  if (keys.size() > kMaxTxnSteps || (keys.size() <= kFewSteps && std::ranges::all_of(keys, with_first))) return {};
  return keys;
}

void RunTransaction(Router& router, TxnWriter& writer, const kv::v1::TxnRequest& request, Duration timeout,
                    Done<kv::v1::TxnResponse> done) {
  absl::StatusOr<WriteKeys> transaction = TransactionOf(request);
  if (!transaction.ok()) return done(transaction.status());
  if (std::ranges::any_of(request.compare(), &kv::v1::TxnRequest::Compare::has_number)) {
    const std::shared_ptr<const ClusterMap> map = router.routes().shared_map();
    if (map->epoch == 0) return done(absl::UnavailableError("this node does not know the cluster's version yet"));
    // A replica of the previous release would compare the values as bytes.
    absl::Status possible = RequireVersion(map->version, kNumberComparisonVersion, "comparing numbers");
    if (!possible.ok()) return done(possible);
  }
  auto finish = [&router, key = transaction->writes.front().key, one_tag = HasOneTag(*transaction),
                 steps = SummarizeSteps(*transaction),
                 done = std::move(done)](absl::StatusOr<std::vector<WriteOutcome>> outcomes) mutable {
    if (!outcomes.ok()) return done(one_tag ? WithLocation(outcomes.status(), router, key) : outcomes.status());
    done(TxnResponseOf(steps, *std::move(outcomes)));
  };
  writer.Write(*std::move(transaction), timeout, std::move(finish));
}

}  // namespace

void KvService::GetUpTo(size_t value_bytes, const kv::v1::GetRequest& request, Duration timeout,
                        Done<kv::v1::GetResponse> done) {
  done = Counted(Operation::kGet, std::move(done));
  absl::Status valid = CheckKey(request.key());
  if (!valid.ok()) return done(valid);
  const ShardMap map = router_.map();
  const absl::StatusOr<ReadConsistency> consistency = ConsistencyOf(request.consistency(), map);
  if (!consistency.ok()) return done(consistency.status());
  const ShardId shard = map.ShardOf(request.key());
  ReadValue(router_, {request.key(), value_bytes, consistency->Of(shard)}, router_.read_memory().AllowGet(value_bytes),
            timeout, std::move(done));
}

void KvService::GetEach(std::vector<SmallGet> gets) {
  // If one key of a batch is not in memory, one thread reads them all from the disk.
  constexpr size_t kMaxGetsTogether = 32;
  const ShardMap map = router_.map();
  std::map<ShardId, std::vector<SmallGet>> by_shard;
  for (SmallGet& get : gets) {
    get.done = Counted(Operation::kGet, std::move(get.done));
    if (const absl::Status valid = CheckKey(get.key); !valid.ok()) {
      get.done(valid);
      continue;
    }
    const ShardId shard = map.ShardOf(get.key);
    std::vector<SmallGet>& group = by_shard[shard];
    if (group.size() == kMaxGetsTogether) ReadTogether(router_, shard, std::exchange(group, {}));
    group.push_back(std::move(get));
  }
  for (auto& [shard, group] : by_shard) ReadTogether(router_, shard, std::move(group));
}

void KvService::WriteOne(WriteKey write, const kv::v1::RequestId* id, Duration timeout,
                         absl::AnyInvocable<void(OneOutcome)> done) {
  absl::Status valid =
      ValidateWrite(write.key, write.value ? *write.value : std::string_view(), write.ttl_ms, write.condition);
  valid.Update(CheckLeaseAndTtl(write.lease, write.ttl_ms));
  if (!valid.ok()) return done(valid);
  // An error message needs the write, but not its value.
  std::optional<std::string> value = std::exchange(write.value, std::nullopt);
  WriteKeys request = OneWrite(write);
  request.writes.front().value = std::move(value);
  if (absl::Status identified = IdentifyWrite(id, request); !identified.ok()) return done(identified);
  const bool attaches = write.lease != 0;
  auto finish = [&router = router_, write = std::move(write),
                 done = std::move(done)](absl::StatusOr<std::vector<WriteOutcome>> outcomes) mutable {
    if (!outcomes.ok()) return done(WithLocation(outcomes.status(), router, write.key));
    if (!outcomes->front().condition_held) return done(NotWritten(write, outcomes->front()));
    done(std::move(outcomes->front()));
  };
  if (attaches) return txn_writer_.Write(std::move(request), timeout, std::move(finish));
  router_.Write(std::move(request), timeout).Then(std::move(finish));
}

void KvService::Set(const kv::v1::SetRequest& request, Duration timeout, Done<kv::v1::SetResponse> done) {
  done = Counted(Operation::kSet, std::move(done));
  WriteKey write{.key = request.key(),
                 .value = request.value(),
                 .return_previous = request.return_previous(),
                 .ttl_ms = request.ttl_ms(),
                 .lease = request.lease()};
  if (request.has_condition()) {
    absl::StatusOr<Condition> condition = ConditionOf(request.condition());
    if (!condition.ok()) return done(condition.status());
    write.condition = *std::move(condition);
  }
  WriteOne(std::move(write), IdIn(request), timeout,
           [with_previous = request.return_previous(), done = std::move(done)](OneOutcome outcome) mutable {
             if (!outcome.ok()) return done(outcome.status());
             kv::v1::SetResponse response;
             response.set_version(outcome->version);
             response.set_shard(outcome->shard);
             response.set_revision(outcome->revision);
             if (with_previous) {
               *response.mutable_previous() =
                   KeyStateOf(outcome->before, outcome->before_bytes, outcome->shard, outcome->revision);
             }
             done(std::move(response));
           });
}

void KvService::Delete(const kv::v1::DeleteRequest& request, Duration timeout, Done<kv::v1::DeleteResponse> done) {
  done = Counted(Operation::kDelete, std::move(done));
  WriteKey write{.key = request.key(), .value = std::nullopt};
  if (request.has_condition()) {
    absl::StatusOr<Condition> condition = ConditionOf(request.condition());
    if (!condition.ok()) return done(condition.status());
    write.condition = *std::move(condition);
  }
  if (absl::Status valid = ValidateDelete(write.key, write.condition); !valid.ok()) return done(valid);
  WriteOne(std::move(write), IdIn(request), timeout, [done = std::move(done)](OneOutcome outcome) mutable {
    if (!outcome.ok()) return done(outcome.status());
    kv::v1::DeleteResponse response;
    response.set_deleted(outcome->before.has_value());
    response.set_shard(outcome->shard);
    response.set_revision(outcome->revision);
    done(std::move(response));
  });
}

void KvService::Increment(const kv::v1::IncrementRequest& request, Duration timeout,
                          Done<kv::v1::IncrementResponse> done) {
  done = Counted(Operation::kIncrement, std::move(done));
  if (absl::Status valid = CheckInitialTtl(request); !valid.ok()) return done(valid);
  WriteKey write{.key = request.key(), .value = std::nullopt, .add = request.by(), .initial_ttl_ms = request.ttl_ms()};
  WriteOne(std::move(write), IdIn(request), timeout,
           [by = request.by(), done = std::move(done)](OneOutcome outcome) mutable {
             if (!outcome.ok()) return done(outcome.status());
             int64_t before = 0;
             if (outcome->before.has_value()) (void)absl::SimpleAtoi(outcome->before->value, &before);
             kv::v1::IncrementResponse response;
             response.set_value(before + by);
             response.set_version(outcome->version);
             response.set_shard(outcome->shard);
             response.set_revision(outcome->revision);
             done(std::move(response));
           });
}

void KvService::SetTtl(const kv::v1::SetTtlRequest& request, Duration timeout, Done<kv::v1::SetTtlResponse> done) {
  done = Counted(Operation::kSetTtl, std::move(done));
  WriteKey write{.key = request.key(), .value = std::nullopt, .ttl_ms = request.ttl_ms(), .keeps_value = true};
  WriteOne(std::move(write), IdIn(request), timeout,
           [key = request.key(), done = std::move(done)](OneOutcome outcome) mutable {
             if (!outcome.ok()) return done(outcome.status());
             if (!outcome->before.has_value()) return done(NotThere(key, outcome->shard, outcome->revision));
             kv::v1::SetTtlResponse response;
             response.set_version(outcome->version);
             response.set_shard(outcome->shard);
             response.set_revision(outcome->revision);
             done(std::move(response));
           });
}

void KvService::Txn(const kv::v1::TxnRequest& request, Duration timeout, Done<kv::v1::TxnResponse> done) {
  done = Counted(Operation::kTxn, std::move(done));
  const auto run = std::bind_front(&RunTransaction, std::ref(router_), std::ref(txn_writer_));
  const std::vector<std::string_view> keys = KeysToAdmit(request, router_);
  if (keys.empty()) return run(request, timeout, std::move(done));
  AdmitBatch(router_, request, keys, ReadConsistency(), timeout, std::move(done), run);
}

void KvService::DeleteRange(const kv::v1::DeleteRangeRequest& request, Duration timeout,
                            Done<kv::v1::DeleteRangeResponse> done) {
  ContinueDeleteRange(router_, request, timeout, Counted(Operation::kDeleteRange, std::move(done)));
}

void KvService::List(const kv::v1::ListRequest& request, Duration timeout, Done<kv::v1::ListResponse> done) {
  done = Counted(Operation::kList, std::move(done));
  if (absl::Status valid = CheckPrefix(request.prefix()); !valid.ok()) return done(valid);
  const absl::StatusOr<ScanRange> range = ScanRangeOf(request.range());
  if (!range.ok()) return done(range.status());
  PageRequest page{
      .prefix = request.prefix(), .after = std::nullopt, .keys_only = request.keys_only(), .range = *range};
  page.max_entries =
      request.page_size() == 0 ? kDefaultPageEntries : std::min<size_t>(request.page_size(), kMaxPageEntries);
  if (!request.page_token().empty()) {
    absl::StatusOr<std::string> after = KeyOfPageToken(request.page_token(), request.prefix(), *range);
    if (!after.ok()) return done(after.status());
    page.after = *std::move(after);
  }
  absl::StatusOr<ReadConsistency> consistency = ConsistencyOf(request.consistency(), router_.map());
  if (!consistency.ok()) return done(consistency.status());
  page.consistency = *std::move(consistency);
  kv::v1::ListResponse response;
  if (request.has_range()) *response.mutable_range() = request.range();
  router_.List(std::move(page), timeout)
      .Then([prefix = request.prefix(), range = *range, response = std::move(response),
             done = std::move(done)](absl::StatusOr<Page> page) mutable {
        if (!page.ok()) return done(AsReadError(page.status()));
        if (page->next_after) response.set_next_page_token(MakePageToken(prefix, range, *page->next_after));
        for (PageEntry& entry : page->entries) Fill(std::move(entry), *response.add_entries());
        done(std::move(response));
      });
}

}  // namespace troupe
