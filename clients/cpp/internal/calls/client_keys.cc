#include "clients/cpp/internal/calls/client_keys.h"

#include <algorithm>
#include <map>

#include "clients/cpp/internal/calls/request_wire.h"
#include "clients/cpp/internal/calls/wire.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/slots.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

using Call = Sessions::Call;
using Answer = Sessions::Answer;

// The parts of an answer that come on their own, until all are there. Each part is taken on the sessions' thread, or by
// the caller.
template <typename R>
class Gathered {
 public:
  Gathered(size_t size, size_t parts, Reply<std::vector<R>> reply) : outstanding_(parts), reply_(std::move(reply)) {
    all_.resize(size);
  }

  void Take(const std::function<void(std::vector<R>&)>& add) {
    ReleasableMutexLock lock(mutex_);
    add(all_);
    if (--outstanding_ > 0) return;
    std::vector<R> all = std::move(all_);
    Reply<std::vector<R>> reply = std::move(reply_);
    const absl::Status failure = failure_;
    lock.Unlock();
    if (failure.ok()) return reply(std::move(all));
    reply(failure);
  }
  void Fail(const absl::Status& why) {
    Take([&](std::vector<R>&) TROUPE_NO_THREAD_SAFETY_ANALYSIS { failure_ = why; });
  }

 private:
  Mutex mutex_;
  std::vector<R> all_ TROUPE_GUARDED_BY(mutex_);
  size_t outstanding_ TROUPE_GUARDED_BY(mutex_);
  absl::Status failure_ TROUPE_GUARDED_BY(mutex_);
  Reply<std::vector<R>> reply_ TROUPE_GUARDED_BY(mutex_);
};

absl::StatusOr<KvApi::Written> EndOf(const kv::v1::BatchWriteResponse::Outcome& outcome) {
  if (outcome.code() == 0) return KvApi::Written{outcome.version(), outcome.shard(), outcome.revision()};
  absl::Status status = StatusFromWire(outcome.code(), outcome.message());
  return outcome.has_state() ? WithKeyState(std::move(status), FromWire(outcome.state())) : status;
}

void Add(KvApi::Write write, kv::v1::BatchWriteRequest& request) {
  kv::v1::BatchWriteRequest::Write& wire = *request.add_writes();
  if (write.condition.kind != Condition::Kind::kNone) troupe::Fill(write.condition, wire.mutable_condition());
  wire.set_key(std::move(write.key));
  if (write.value.has_value()) wire.set_value(*std::move(write.value));
  wire.set_ttl_ms(ToMillis(write.ttl));
}

size_t BytesOf(const KvApi::Write& write) { return write.key.size() + (write.value ? write.value->size() : 0); }

}  // namespace

Future<KvApi::KeyValue> Client::Get(std::string_view key, absl::Duration timeout, const ReadOptions& options) {
  Call call;
  kv::v1::GetRequest& request = *call.mutable_get();
  request.set_key(key.data(), key.size());
  if (options.max_age.has_value()) {
    const bool any = *options.max_age == absl::InfiniteDuration();
    request.mutable_consistency()->mutable_stale()->set_max_age_ms(
        any ? 0 : std::max<uint64_t>(1, ToMillis(*options.max_age)));
  } else if (options.session) {
    keys_->AddSeen(*request.mutable_consistency()->mutable_session());
  }
  return keys_->Ask<KeyValue>(std::move(call), key, timeout, Answer::kGet,
                              [this, key = std::string(key)](Answer& answer) {
                                kv::v1::GetResponse& got = *answer.mutable_get();
                                keys_->Saw(got.shard(), got.revision());
                                return KeyValue{key,
                                                std::move(*got.mutable_value()),
                                                got.version(),
                                                got.shard(),
                                                got.revision(),
                                                absl::Milliseconds(got.ttl_ms()),
                                                got.lease()};
                              });
}

Future<KvApi::Written> Client::Set(std::string_view key, std::string_view value, const SetOptions& options,
                                   absl::Duration timeout) {
  Call call;
  kv::v1::SetRequest& request = *call.mutable_set();
  request.set_key(key.data(), key.size());
  request.set_value(value.data(), value.size());
  request.set_return_previous(options.return_previous);
  request.set_ttl_ms(ToMillis(options.ttl));
  request.set_lease(options.lease);
  if (options.condition.kind != Condition::Kind::kNone) troupe::Fill(options.condition, request.mutable_condition());
  return keys_->Ask<Written>(std::move(call), key, timeout, Answer::kSet, [this](Answer& answer) {
    const kv::v1::SetResponse& set = answer.set();
    keys_->Saw(set.shard(), set.revision());
    Written written{set.version(), set.shard(), set.revision()};
    if (set.has_previous()) written.previous = FromWire(set.previous());
    return written;
  });
}

Future<KvApi::Deleted> Client::Delete(std::string_view key, const Condition& condition, absl::Duration timeout) {
  Call call;
  kv::v1::DeleteRequest& request = *call.mutable_delete_();
  request.set_key(key.data(), key.size());
  if (condition.kind != Condition::Kind::kNone) troupe::Fill(condition, request.mutable_condition());
  return keys_->Ask<Deleted>(std::move(call), key, timeout, Answer::kDelete, [this](Answer& answer) {
    keys_->Saw(answer.delete_().shard(), answer.delete_().revision());
    return Deleted{answer.delete_().deleted(), answer.delete_().shard(), answer.delete_().revision()};
  });
}

Future<KvApi::Incremented> Client::Increment(std::string_view key, int64_t by, absl::Duration timeout) {
  return IncrementWithTtl(key, by, absl::ZeroDuration(), timeout);
}

Future<KvApi::Incremented> Client::IncrementWithTtl(std::string_view key, int64_t by, absl::Duration ttl,
                                                    absl::Duration timeout) {
  if (ttl < absl::ZeroDuration()) return ResolvedFuture<Incremented>(absl::InvalidArgumentError("the TTL is negative"));
  Call call;
  kv::v1::IncrementRequest& request = *call.mutable_increment();
  request.set_key(key.data(), key.size());
  request.set_by(by);
  request.set_ttl_ms(ToMillis(ttl));
  return keys_->Ask<Incremented>(std::move(call), key, timeout, Answer::kIncrement, [this](Answer& answer) {
    const kv::v1::IncrementResponse& sum = answer.increment();
    keys_->Saw(sum.shard(), sum.revision());
    return Incremented{sum.value(), sum.version(), sum.shard(), sum.revision()};
  });
}

Future<KvApi::Written> Client::SetTtl(std::string_view key, absl::Duration ttl, absl::Duration timeout) {
  Call call;
  kv::v1::SetTtlRequest& request = *call.mutable_set_ttl();
  request.set_key(key.data(), key.size());
  request.set_ttl_ms(ToMillis(ttl));
  return keys_->Ask<Written>(std::move(call), key, timeout, Answer::kSetTtl, [this](Answer& answer) {
    const kv::v1::SetTtlResponse& set = answer.set_ttl();
    keys_->Saw(set.shard(), set.revision());
    return Written{set.version(), set.shard(), set.revision()};
  });
}

Future<std::vector<std::optional<KvApi::KeyValue>>> Client::BatchGet(const std::vector<std::string>& keys,
                                                                     absl::Duration timeout) {
  using Entry = std::optional<KeyValue>;
  if (keys.empty()) return ResolvedFuture<std::vector<Entry>>(std::vector<Entry>());
  auto [future, reply] = MakeFuture<std::vector<Entry>>();
  const auto gathered = std::make_shared<Gathered<Entry>>(keys.size(), keys.size(), std::move(reply));
  // Those that wait for the same node leave in one message.
  for (size_t i = 0; i < keys.size(); ++i) {
    Get(keys[i], timeout).Then([gathered, i](absl::StatusOr<KeyValue> entry) {
      if (!entry.ok() && !absl::IsNotFound(entry.status())) return gathered->Fail(entry.status());
      gathered->Take([&](std::vector<Entry>& all) {
        if (entry.ok()) all[i] = *std::move(entry);
      });
    });
  }
  return std::move(future);
}

Future<std::vector<std::optional<KvApi::KeyValue>>> Client::GetTogether(const std::vector<std::string>& keys,
                                                                        absl::Duration timeout) {
  using Entries = std::vector<std::optional<KeyValue>>;
  if (keys.empty()) return ResolvedFuture<Entries>(Entries());
  Call call;
  call.mutable_batch_get()->set_atomic(true);
  call.mutable_batch_get()->mutable_keys()->Add(keys.begin(), keys.end());
  auto convert = [this, keys](Answer& answer) -> absl::StatusOr<Entries> {
    kv::v1::BatchGetResponse& response = *answer.mutable_batch_get();
    if (response.results_size() != std::ssize(keys)) {
      return absl::InternalError("the reply has the wrong number of results");
    }
    Entries entries(keys.size());
    for (size_t i = 0; i < keys.size(); ++i) {
      kv::v1::KeyResult& result = *response.mutable_results(static_cast<int>(i));
      if (result.value_left_out()) return absl::OutOfRangeError("the values of an atomic read exceed 2 MiB");
      keys_->Saw(result.shard(), result.revision());
      if (!result.exists()) continue;
      entries[i] = KeyValue{keys[i],           std::move(*result.mutable_value()),  result.version(), result.shard(),
                            result.revision(), absl::Milliseconds(result.ttl_ms()), result.lease()};
    }
    return entries;
  };
  return keys_->Ask<Entries>(std::move(call), keys.front(), timeout, Answer::kBatchGet, std::move(convert));
}

Future<std::vector<KvApi::Written>> Client::WriteTogether(std::vector<Write> writes, absl::Duration timeout) {
  if (writes.empty()) return ResolvedFuture<std::vector<Written>>(std::vector<Written>());
  Call call;
  kv::v1::BatchWriteRequest& request = *call.mutable_batch_write();
  const std::string key = writes.front().key;
  for (Write& write : writes) Add(std::move(write), request);
  return keys_->Ask<std::vector<Written>>(std::move(call), key, timeout, Answer::kBatchWrite, [this](Answer& answer) {
    std::vector<Written> all;
    for (const auto& outcome : answer.batch_write().outcomes()) {
      keys_->Saw(outcome.shard(), outcome.revision());
      all.push_back({outcome.version(), outcome.shard(), outcome.revision()});
    }
    return all;
  });
}

Future<Txn::Result> Client::Commit(const Txn& txn, absl::Duration timeout) {
  absl::StatusOr<kv::v1::TxnRequest> request = TxnToWire(txn);
  if (!request.ok()) return ResolvedFuture<Txn::Result>(request.status());
  Call call;
  *call.mutable_txn() = *std::move(request);
  return keys_->Ask<Txn::Result>(std::move(call), AnyKeyOf(txn), timeout, Answer::kTxn, [this](Answer& answer) {
    keys_->Saw(answer.txn().shard(), answer.txn().revision());
    for (const kv::v1::TxnResponse::Result& result : answer.txn().results()) {
      if (result.revision() != 0) keys_->Saw(result.shard(), result.revision());
    }
    return TakeTxnResult(*answer.mutable_txn());
  });
}

Future<std::vector<absl::StatusOr<KvApi::Written>>> Client::WriteEach(std::vector<Write> writes,
                                                                      absl::Duration timeout) {
  using End = absl::StatusOr<Written>;
  struct Part {
    Call call;
    std::string key;
    std::vector<size_t> places;
    size_t bytes = 0;
  };
  std::vector<Part> parts;
  std::map<std::string, size_t> part_of_leader;
  for (size_t i = 0; i < writes.size(); ++i) {
    const std::string leader = keys_->sessions.LeaderOf(SlotOf(writes[i].key));
    const size_t bytes = BytesOf(writes[i]);
    const auto known = part_of_leader.find(leader);
    const bool fits = known != part_of_leader.end() && parts[known->second].places.size() < kMaxBatchKeys &&
                      parts[known->second].bytes + bytes <= kMaxPageBytes;
    if (!fits) {
      part_of_leader[leader] = parts.size();
      parts.push_back({.call = {}, .key = writes[i].key, .places = {}});
      parts.back().call.mutable_batch_write()->set_not_atomic(true);
    }
    Part& part = parts[part_of_leader[leader]];
    part.places.push_back(i);
    part.bytes += bytes;
    Add(std::move(writes[i]), *part.call.mutable_batch_write());
  }
  if (parts.empty()) return ResolvedFuture<std::vector<End>>(std::vector<End>());
  auto [future, reply] = MakeFuture<std::vector<End>>();
  const auto gathered = std::make_shared<Gathered<End>>(writes.size(), parts.size(), std::move(reply));
  for (Part& part : parts) {
    keys_
        ->Ask<std::vector<End>>(std::move(part.call), part.key, timeout, Answer::kBatchWrite,
                                [this](Answer& answer) {
                                  std::vector<End> ends;
                                  for (const auto& outcome : answer.batch_write().outcomes()) {
                                    keys_->Saw(outcome.shard(), outcome.revision());
                                    ends.push_back(EndOf(outcome));
                                  }
                                  return ends;
                                })
        .Then([gathered, places = std::move(part.places)](const absl::StatusOr<std::vector<End>>& ends) {
          gathered->Take([&](std::vector<End>& all) {
            for (size_t i = 0; i < places.size(); ++i) all[places[i]] = ends.ok() ? ends->at(i) : End(ends.status());
          });
        });
  }
  return std::move(future);
}

}  // namespace troupe
