// The calls of KvService that are about many keys.
#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/keyspace/validation.h"
#include "kvstore/service/kv_service.h"
#include "kvstore/service/kv_wire.h"

namespace troupe {
namespace {

// The values above this size are read one after the other, as far as the answer has room for them.
constexpr size_t kLargeValue = 4 << 10;

absl::Status CheckBatch(int keys) {
  if (keys > 0 && static_cast<size_t>(keys) <= kMaxBatchKeys) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the batch has ", keys, " keys; 1 to ", kMaxBatchKeys, " are allowed"));
}

// One BatchGet under way. Answers come on many threads.
class Readings : public std::enable_shared_from_this<Readings> {
 public:
  Readings(Router& router, const kv::v1::BatchGetRequest& request, ReadConsistency consistency, Instant deadline,
           Done<kv::v1::BatchGetResponse> done)
      : router_(router),
        keys_(request.keys().begin(), request.keys().end()),
        consistency_(std::move(consistency)),
        deadline_(deadline),
        outstanding_(keys_.size()),
        readings_(keys_.size()),
        done_(std::move(done)) {}

  void Begin() {
    for (size_t i = 0; i < keys_.size(); ++i) Read(i, kLargeValue);
  }

 private:
  void Read(size_t i, size_t max_value_bytes) {
    const Freshness freshness = consistency_.Of(router_.map().ShardOf(keys_[i]));
    router_.Read({keys_[i], max_value_bytes, freshness}, deadline_ - router_.executor().Now())
        .Then(
            [self = shared_from_this(), i](absl::StatusOr<KeyReading> reading) { self->Take(i, std::move(reading)); });
  }

  void Take(size_t i, absl::StatusOr<KeyReading> reading) {
    std::vector<size_t> large;
    {
      MutexLock lock(mutex_);
      if (reading.ok()) {
        readings_[i] = *std::move(reading);
      } else if (failure_.ok()) {
        failure_ = AsReadError(reading.status());
      }
      if (--outstanding_ > 0) return;
      if (!std::exchange(looked_for_large_, true) && failure_.ok()) large = LargeThatFit();
      outstanding_ = large.size();
    }
    for (const size_t each : large) Read(each, kMaxValueBytes);
    if (large.empty()) Answer();
  }

  std::vector<size_t> LargeThatFit() TROUPE_REQUIRES(mutex_) {
    size_t bytes = 0;
    std::vector<size_t> large;
    for (const KeyReading& reading : readings_) bytes += reading.record.has_value() ? reading.record->value.size() : 0;
    for (size_t i = 0; i < readings_.size(); ++i) {
      const size_t more = readings_[i].left_out_bytes;
      if (more == 0 || bytes + more > kMaxPageBytes) continue;
      bytes += more;
      large.push_back(i);
    }
    return large;
  }

  void Answer() {
    ReleasableMutexLock lock(mutex_);
    Done<kv::v1::BatchGetResponse> done = std::move(done_);
    if (!failure_.ok()) {
      const absl::Status failure = failure_;
      lock.Unlock();
      return done(failure);
    }
    kv::v1::BatchGetResponse response;
    for (KeyReading& reading : readings_) {
      kv::v1::KeyResult& result = *response.add_results();
      result.set_shard(reading.shard);
      result.set_revision(reading.revision);
      result.set_exists(reading.record.has_value());
      if (!reading.record.has_value()) continue;
      result.set_version(reading.record->version);
      result.set_ttl_ms(reading.ttl_ms);
      result.set_value(std::move(reading.record->value));
      result.set_value_left_out(reading.left_out_bytes > 0);
    }
    lock.Unlock();
    done(std::move(response));
  }

  Router& router_;
  const std::vector<std::string> keys_;
  const ReadConsistency consistency_;
  const Instant deadline_;
  Mutex mutex_;
  bool looked_for_large_ TROUPE_GUARDED_BY(mutex_) = false;
  size_t outstanding_ TROUPE_GUARDED_BY(mutex_);
  std::vector<KeyReading> readings_ TROUPE_GUARDED_BY(mutex_);
  absl::Status failure_ TROUPE_GUARDED_BY(mutex_);
  Done<kv::v1::BatchGetResponse> done_ TROUPE_GUARDED_BY(mutex_);
};

absl::StatusOr<WriteKeys> WritesOf(const kv::v1::BatchWriteRequest& request) {
  if (absl::Status valid = CheckBatch(request.writes_size()); !valid.ok()) return valid;
  absl::StatusOr<RequestId> id = RequestIdOf(request.has_request_id() ? &request.request_id() : nullptr);
  if (!id.ok()) return id.status();
  WriteKeys writes{.all_or_none = !request.not_atomic(), .id = *id};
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
  if (bytes <= kMaxPageBytes) return writes;
  return absl::InvalidArgumentError(
      absl::StrCat("the batch has ", bytes, " bytes of keys and values; at most ", kMaxPageBytes, " are allowed"));
}

absl::Status CheckOneSlot(const std::vector<WriteKey>& writes) {
  const uint16_t slot = SlotOf(writes.front().key);
  std::vector<std::string> others;
  size_t count = 0;
  for (const WriteKey& write : writes) {
    if (SlotOf(write.key) == slot) continue;
    if (++count <= 3) others.push_back(KeyForPeople(write.key));
  }
  if (count == 0) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("writes that are done together must be in one slot, and ", absl::StrJoin(others, ", "),
                   count > others.size() ? absl::StrCat(" and ", count - others.size(), " others") : std::string(),
                   count == 1 ? " is" : " are", " not in that of ", KeyForPeople(writes.front().key),
                   "; give the keys the same {tag}, or ask for not_atomic"));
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
  Scanning(Executor& executor, std::shared_ptr<KeyListing> listing, Instant deadline, Duration message_timeout,
           ScanCaller caller)
      : executor_(executor),
        listing_(std::move(listing)),
        deadline_(deadline),
        message_timeout_(message_timeout),
        caller_(std::move(caller)) {}

  void Next() {
    const Instant deadline = std::min(deadline_, executor_.Now() + message_timeout_);
    auto [page, reply] = MakeFuture<Page>(executor_, deadline);
    listing_->Next(deadline, std::move(reply));
    std::move(page).Then([self = shared_from_this()](absl::StatusOr<Page> page) { self->Give(std::move(page)); });
  }

 private:
  void Give(absl::StatusOr<Page> page) {
    if (!page.ok()) return caller_.end(AsReadError(page.status()));
    kv::v1::ScanResponse response;
    for (PageEntry& entry : page->entries) Fill(std::move(entry), *response.add_entries());
    const bool more = page->next_after.has_value();
    caller_.take(response,
                 [self = shared_from_this(), more] { more ? self->Next() : self->caller_.end(absl::OkStatus()); });
  }

  Executor& executor_;
  const std::shared_ptr<KeyListing> listing_;
  const Instant deadline_;
  const Duration message_timeout_;
  const ScanCaller caller_;
};

}  // namespace

void KvService::BatchGet(const kv::v1::BatchGetRequest& request, Duration timeout,
                         Done<kv::v1::BatchGetResponse> done) {
  done = Counted(Operation::kBatchGet, std::move(done));
  absl::Status valid = CheckBatch(request.keys_size());
  for (const std::string& key : request.keys()) {
    if (valid.ok()) valid = CheckKey(key);
  }
  absl::StatusOr<ReadConsistency> consistency = ConsistencyOf(request.consistency());
  if (valid.ok()) valid = consistency.status();
  if (!valid.ok()) return done(valid);
  std::make_shared<Readings>(router_, request, *std::move(consistency), router_.executor().Now() + timeout,
                             std::move(done))
      ->Begin();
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
  if (absl::Status valid = CheckOneSlot(writes->writes); !valid.ok()) return done(valid);
  router_.Write(*std::move(writes), timeout)
      .Then([asked = std::move(asked),
             done = std::move(done)](absl::StatusOr<std::vector<WriteOutcome>> outcomes) mutable {
        if (!outcomes.ok()) return done(outcomes.status());
        kv::v1::BatchWriteResponse response;
        for (size_t i = 0; i < asked.size(); ++i) {
          if (!outcomes->at(i).condition_held) return done(NotWritten(asked[i], outcomes->at(i)));
          *response.add_outcomes() = ToProto(asked[i], outcomes->at(i));
        }
        done(std::move(response));
      });
}

void KvService::Scan(const kv::v1::ScanRequest& request, Duration timeout, ScanCaller caller) {
  caller.end = [this, began = router_.executor().Now(), end = std::move(caller.end)](const absl::Status& status) {
    stats_.Count(Operation::kScan, status.code(), router_.executor().Now() - began);
    end(status);
  };
  if (absl::Status valid = CheckPrefix(request.prefix()); !valid.ok()) return caller.end(valid);
  PageRequest page{.prefix = request.prefix(),
                   .after = request.after().empty() ? std::nullopt : std::optional(request.after()),
                   .max_entries = kMaxPageEntries,
                   .keys_only = request.keys_only()};
  absl::StatusOr<std::shared_ptr<KeyListing>> listing = router_.BeginScan(std::move(page));
  if (!listing.ok()) return caller.end(listing.status());
  Executor& executor = router_.executor();
  const Duration message_timeout = TimeoutOf(request.message_timeout_ms());
  std::make_shared<Scanning>(executor, *std::move(listing), executor.Now() + timeout, message_timeout,
                             std::move(caller))
      ->Next();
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
