#include "tests/progress/split_clients.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/builtin/counter.h"
#include "cluster/app/app_host.h"
#include "durable/messaging/durable_topics.h"
#include "durable/messaging/state_pools.h"
#include "kvstore/etcd/etcd_service.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "kvstore/watch/watch_service.h"
#include "tests/sim/harness/actor_cluster.h"

namespace troupe::sim {
namespace {

constexpr int kListedKeys = 24, kSharedAccounts = 6, kCountersPerCaller = 6;
constexpr char kCounterPrefix[] = "counter/";
using Counters = std::map<std::string, int64_t>;

template <typename... Parts>
absl::Status Wrong(const Parts&... parts) {
  return absl::InternalError(absl::StrCat(parts...));
}

int64_t NumberIn(const std::string& value) { return std::strtoll(value.c_str(), nullptr, 10); }

Task<> Linger(Caller& caller, uint64_t longest_ms) {
  return caller.Sleep(absl::Milliseconds(caller.random().Below(longest_ms)));
}

void AddIncrement(kv::v1::TxnRequest& txn, const std::string& key, int64_t by) {
  kv::v1::TxnRequest::Increment& increment = *txn.add_success()->mutable_increment();
  increment.set_key(key);
  increment.set_by(by);
}

actor::v1::CallId NewCallId(Caller& caller) {
  const kv::v1::RequestId own = caller.NewRequestId();
  actor::v1::CallId id = CallIdOf(/*client=*/0, own.sequence(), own.first_unacked());
  id.set_client(own.client());
  return id;
}

// For a caller whose writes have no request ID, so that each failed one may have taken effect, too.
absl::Status CheckAtMostOnce(const Caller& caller, SplitLedger& ledger, int64_t effects) {
  const int64_t acknowledged = ++ledger.totals[caller.OwnKey()], failed = std::ssize(caller.errors());
  if (acknowledged <= effects && effects <= acknowledged + failed) return absl::OkStatus();
  return Wrong(acknowledged, " acknowledged and ", failed, " failed writes had ", effects, " effects");
}

// For topics and pools.
template <typename Service, typename Request, typename Response>
Task<Response> CallMessaging(Caller& caller, Service& (TroupeNode::*service)(),
                             void (Service::*method)(const Request&, Duration, Done<Response>) const, Request request) {
  if constexpr (requires { request.mutable_request_id(); }) *request.mutable_request_id() = NewCallId(caller);
  return caller.Retry<Response>([=](TroupeNode& node, Duration timeout, Done<Response> done) {
    ((node.*service)().*method)(request, timeout, std::move(done));
  });
}

// Keys and transactions.

// Some requests are sent again later, as if the reply had been lost.
Task<absl::Status> CountUp(Caller& caller, SplitLedger& ledger) {
  kv::v1::TxnRequest txn;
  *txn.mutable_request_id() = caller.NewRequestId();
  Counters expected;
  for (uint64_t left = 1 + caller.random().Below(3); left > 0; --left) {
    const std::string key =
        absl::StrCat(kCounterPrefix, caller.OwnKey(), "/", caller.random().Below(kCountersPerCaller));
    if (expected.emplace(key, ledger.counters[key] + 1).second) AddIncrement(txn, key, 1);
  }
  while (true) {
    const auto reply = co_await caller.Call(&TroupeNode::kv, &KvService::Txn, txn);
    if (!reply.ok()) co_return reply.status();
    for (int i = 0; i < txn.success_size(); ++i) {
      const std::string& key = txn.success(i).increment().key();
      const kv::v1::TxnResponse::Result& result = reply->results(i);
      if (NumberIn(result.value()) != expected[key])
        co_return Wrong(key, " is ", result.value(), " instead of ", expected[key]);
      ledger.counters[key] = expected[key];
      ledger.revisions[result.shard()] = std::max(ledger.revisions[result.shard()], result.revision());
    }
    if (caller.random().PerMille(750)) co_return absl::OkStatus();
    co_await Linger(caller, 400);
  }
}

Task<absl::Status> WriteThroughCopies(Caller& caller, SplitLedger& ledger) {
  return WriteAsCopy(caller, ledger.copies);
}

// The node gives these writes their request IDs.
Task<absl::Status> CountWithoutId(Caller& caller, SplitLedger& ledger) {
  kv::v1::TxnRequest txn;
  for (int i = 0; i < 2; ++i) AddIncrement(txn, absl::StrCat(caller.OwnKey(), "/", i), 1);
  const auto send = [txn](TroupeNode& node, Duration timeout, Done<kv::v1::TxnResponse> done) {
    node.kv().Txn(txn, timeout, std::move(done));
  };
  Task<kv::v1::TxnResponse> call = caller.Retry<kv::v1::TxnResponse>(send);
  const auto reply = co_await std::move(call);
  if (!reply.ok()) co_return reply.status();
  co_return CheckAtMostOnce(caller, ledger, NumberIn(reply->results(0).value()));
}

Task<absl::Status> RepeatBatch(Caller& caller, SplitLedger&) {
  kv::v1::BatchWriteRequest batch;
  *batch.mutable_request_id() = caller.NewRequestId();
  batch.set_not_atomic(caller.random().PerMille(700));
  for (int i = 0; i < 6; ++i) {
    kv::v1::BatchWriteRequest::Write& write = *batch.add_writes();
    write.set_key(absl::StrCat("batch/", i));
    if (caller.random().PerMille(250)) continue;
    write.set_value("v");
    write.set_ttl_ms(caller.random().Below(2) * 300);
  }
  const auto first = co_await caller.Call(&TroupeNode::kv, &KvService::BatchWrite, batch);
  if (!first.ok()) co_return first.status();
  co_await Linger(caller, 600);
  const auto second = co_await caller.Call(&TroupeNode::kv, &KvService::BatchWrite, batch);
  if (!second.ok()) co_return second.status();
  for (int i = 0; i < batch.writes_size(); ++i) {
    const kv::v1::BatchWriteResponse::Outcome &before = first->outcomes(i), &after = second->outcomes(i);
    if (before.code() != 0 || after.code() != 0) {
      caller.NoteError(absl::UnavailableError(before.message() + after.message()));
    } else if (before.version() != after.version()) {
      co_return Wrong("write ", i, " got version ", before.version(), ", and its retry ", after.version());
    }
  }
  co_return absl::OkStatus();
}

Task<absl::Status> ReadCounter(Caller& caller, SplitLedger& ledger) {
  const auto counter =
      std::next(ledger.counters.begin(), static_cast<int>(caller.random().Below(ledger.counters.size())));
  const int64_t least = counter->second;
  kv::v1::GetRequest get;
  get.set_key(counter->first);
  if (caller.random().PerMille(500)) {
    for (const auto& [shard, revision] : ledger.revisions) {
      kv::v1::Consistency::Session::Seen& seen = *get.mutable_consistency()->mutable_session()->add_seen();
      seen.set_shard(shard);
      seen.set_revision(revision);
    }
  }
  const auto reply = co_await caller.Call(&TroupeNode::kv, &KvService::Get, get);
  if (!reply.ok() && !absl::IsNotFound(reply.status())) co_return reply.status();
  const int64_t value = reply.ok() ? NumberIn(reply->value()) : 0;
  if (value < least) co_return Wrong(get.ShortDebugString(), " read ", value, " after ", least);
  co_return absl::OkStatus();
}

Task<absl::Status> TransferAndAudit(Caller& caller, SplitLedger&) {
  kv::v1::BatchGetRequest audit;
  audit.set_atomic(true);
  for (int i = 0; i < kSharedAccounts; ++i) audit.add_keys(absl::StrCat("account/", i));
  const auto from = static_cast<int>(caller.random().Below(kSharedAccounts));
  kv::v1::TxnRequest transfer;
  AddIncrement(transfer, audit.keys(from), -from - 1);
  AddIncrement(transfer, audit.keys((from + 1) % kSharedAccounts), from + 1);
  const auto written = co_await caller.Call(&TroupeNode::kv, &KvService::Txn, transfer);
  if (!written.ok() || caller.random().PerMille(600)) co_return written.status();
  const auto read = co_await caller.Call(&TroupeNode::kv, &KvService::BatchGet, audit);
  if (!read.ok()) co_return read.status();
  int64_t sum = 0;
  for (const kv::v1::KeyResult& account : read->results()) sum += NumberIn(account.value());
  co_return sum == 0 ? absl::OkStatus() : Wrong("the accounts add up to ", sum);
}

// Listings.

std::vector<std::string> ListedKeys() {
  std::vector<std::string> keys(kListedKeys);
  for (int i = 0; i < kListedKeys; ++i) keys[i] = absl::StrCat("listed/", 100 + i);
  return keys;
}

absl::Status CheckListing(const std::vector<std::string>& keys) {
  return keys == ListedKeys() ? absl::OkStatus() : Wrong("got ", absl::StrJoin(keys, " "));
}

Task<absl::Status> ListInKeyOrder(Caller& caller, SplitLedger&) {
  kv::v1::ListRequest request;
  request.set_prefix("listed/");
  request.set_page_size(7);
  std::vector<std::string> keys;
  do {
    const auto page = co_await caller.Call(&TroupeNode::kv, &KvService::List, request);
    if (!page.ok()) co_return page.status();
    for (const kv::v1::Entry& entry : page->entries()) keys.push_back(entry.key());
    request.set_page_token(page->next_page_token());
    co_await Linger(caller, 150);
  } while (!request.page_token().empty());
  co_return CheckListing(keys);
}

// As the listings of leases and actors do, whose pages are too large to fill here.
Task<absl::Status> ListInShardOrder(Caller& caller, SplitLedger&) {
  Page last;
  const auto send = [&last](TroupeNode& node, Duration timeout, Done<Page> done) {
    Router& router = node.kv().router();
    const ShardMap map = router.map();
    PageRequest request{.prefix = "listed/", .after = last.next_after, .max_entries = 5};
    request.shards = ShardsFrom(last.next_after.has_value() ? last.next_shard : map.ShardAt(0), map);
    router.List(std::move(request), timeout).Then(std::move(done));
  };
  std::vector<std::string> keys;
  do {
    Task<Page> call = caller.Retry<Page>(send);
    const auto page = co_await std::move(call);
    if (!page.ok()) co_return page.status();
    last = *page;
    for (const PageEntry& entry : last.entries) keys.push_back(entry.key);
    co_await Linger(caller, 200);
  } while (last.next_after.has_value());
  std::ranges::sort(keys);
  co_return CheckListing(keys);
}

Task<absl::Status> ScanListedKeys(Caller& caller, SplitLedger&) {
  kv::v1::ScanRequest request;
  request.set_prefix("listed/");
  request.set_snapshot(caller.random().PerMille(200));
  const auto keys = std::make_shared<std::vector<std::string>>();
  const auto take = [keys](const kv::v1::ScanResponse& response, const std::function<void()>& next) {
    for (const kv::v1::Entry& entry : response.entries()) keys->push_back(entry.key());
    next();
  };
  Future<void> scanned = caller.AtNode([&](TroupeNode& node, const Caller::Finish& finish) {
    node.kv().Scan(request, caller.environment().Timeout(),
                   {take, [finish](const absl::Status& end) { finish(end, nullptr); }});
  });
  const absl::Status status = co_await std::move(scanned);
  if (status.ok()) co_return CheckListing(*keys);
  caller.NoteError(status);
  co_return absl::OkStatus();
}

// Watches.

// What a client has of a watch on the counters, over all of its streams.
struct CounterWatch {
  void Take(const kv::v1::WatchResponse& response) {
    request.set_cursor(response.cursor());
    for (const kv::v1::WatchEvent& event : response.events()) {
      const int64_t value = NumberIn(event.value()), before = std::exchange(seen[event.key()], value);
      if (before != (event.initial() ? 0 : value - 1))
        violation.Update(Wrong(event.ShortDebugString(), " follows ", before));
    }
  }
  bool HasReached(const Counters& goal) {
    return std::ranges::all_of(goal, [this](const auto& each) { return seen[each.first] >= each.second; });
  }

  kv::v1::WatchRequest request;
  Counters seen;
  absl::Status violation;
};

// Reads one stream for a while, or only its first message.
Task<absl::Status> FollowStream(Caller& caller, CounterWatch& watch, bool one_message) {
  const auto connected = std::make_shared<absl::Status>();
  const std::weak_ptr<absl::Status> stream = connected;
  WatchHandle handle;
  Future<void> opened = caller.AtNode([&](TroupeNode& node, const Caller::Finish& finish) {
    const auto take = [&watch, stream, one_message](const kv::v1::WatchResponse& response,
                                                    const std::function<void()>& next) {
      if (stream.expired()) return;
      watch.Take(response);
      if (!one_message) next();
    };
    const auto end = [stream](const absl::Status& status) {
      if (!stream.expired()) *stream.lock() = status;
    };
    handle = node.watch().Watch(watch.request, {take, end});
    finish(absl::OkStatus(), nullptr);
  });
  absl::Status status = co_await std::move(opened);
  co_await Linger(caller, 1000);
  status.Update(*connected);
  if (absl::IsUnavailable(status)) caller.NoteError(std::exchange(status, absl::OkStatus()));
  status.Update(watch.violation);
  co_return status;
}

Task<absl::Status> WatchCounters(Caller& caller, SplitLedger& ledger) {
  CounterWatch watch;
  watch.request.set_key(kCounterPrefix);
  watch.request.set_prefix(true);
  watch.request.set_initial_state(true);
  absl::Status status;
  for (int i = 0; i < 2 && status.ok(); ++i)
    status = co_await FollowStream(caller, watch, caller.random().PerMille(500));
  const Counters goal = ledger.counters;
  while (status.ok() && !watch.HasReached(goal)) status = co_await FollowStream(caller, watch, /*one_message=*/false);
  co_return status;
}

// Leases and locks.

Task<kv::v1::GrantLeaseResponse> GrantLongLease(Caller& caller) {
  kv::v1::GrantLeaseRequest grant;
  grant.set_ttl_ms(3'600'000);
  return caller.Call(&TroupeNode::leases, &LeaseService::Grant, grant);
}

Task<kv::v1::RevokeLeaseResponse> RevokeLease(Caller& caller, uint64_t lease) {
  kv::v1::RevokeLeaseRequest revoke;
  revoke.set_lease(lease);
  return caller.Call(&TroupeNode::leases, &LeaseService::Revoke, revoke);
}

Task<absl::Status> AttachAndRevoke(Caller& caller, SplitLedger&) {
  const auto granted = co_await GrantLongLease(caller);
  if (!granted.ok()) co_return granted.status();
  kv::v1::BatchGetRequest keys;
  for (int round = 0; round < 3; ++round) {
    kv::v1::TxnRequest txn;
    for (uint64_t left = 1 + caller.random().Below(2); left > 0; --left) {
      kv::v1::TxnRequest::Put& put = *txn.add_success()->mutable_put();
      put.set_key(absl::StrCat("leased/", granted->lease(), "/", keys.keys_size()));
      put.set_lease(granted->lease());
      keys.add_keys(put.key());
    }
    const auto attached = co_await caller.Call(&TroupeNode::kv, &KvService::Txn, txn);
    if (!attached.ok()) co_return attached.status();
    co_await Linger(caller, 200);
  }
  kv::v1::DescribeLeaseRequest describe;
  describe.set_lease(granted->lease());
  describe.set_keys(true);
  const auto described = co_await caller.Call(&TroupeNode::leases, &LeaseService::Describe, describe);
  if (!described.ok()) co_return described.status();
  if (described->keys_size() != keys.keys_size())
    co_return Wrong("a lease has ", described->keys_size(), " of ", keys.keys_size(), " keys");
  const auto revoked = co_await RevokeLease(caller, granted->lease());
  if (!revoked.ok()) co_return revoked.status();
  const auto left = co_await caller.Call(&TroupeNode::kv, &KvService::BatchGet, keys);
  if (left.ok() && std::ranges::any_of(left->results(), &kv::v1::KeyResult::exists))
    co_return Wrong("a key outlived its lease");
  co_return left.status();
}

Task<absl::Status> HoldLock(Caller& caller, SplitLedger& ledger) {
  const auto granted = co_await GrantLongLease(caller);
  if (!granted.ok()) co_return granted.status();
  kv::v1::AcquireLockRequest request;
  request.set_name("job");
  request.set_lease(granted->lease());
  request.set_wait_ms(30'000);
  *request.mutable_request_id() = caller.NewRequestId();
  absl::StatusOr<kv::v1::AcquireLockResponse> reply;
  do {
    reply = co_await caller.Call(&TroupeNode::locks, &LockService::Acquire, request);
    if (!reply.ok()) co_return reply.status();
    if (!reply->acquired()) caller.NoteError(absl::DeadlineExceededError("the lock was not passed on"));
  } while (!reply->acquired());
  if (std::exchange(ledger.lock_is_held, true)) co_return Wrong("the lock has two holders");
  const uint64_t token = reply->entry().token();
  if (token <= std::exchange(ledger.lock_token, token)) co_return Wrong("the fencing token went back to ", token);
  co_await Linger(caller, 200);
  ledger.lock_is_held = false;
  const auto revoked = co_await RevokeLease(caller, granted->lease());
  co_return revoked.status();
}

// Durable actors, and what is built on them.

absl::Status CheckNext(SplitLedger& ledger, const std::string& name, int64_t value) {
  const int64_t expected = ++ledger.totals[name];
  return value == expected ? absl::OkStatus() : Wrong(name, " is at ", value, " instead of ", expected);
}

Task<absl::Status> AddToActor(Caller& caller, SplitLedger& ledger) {
  counter::v1::Add add;
  add.set_n(1);
  actor::v1::Call message = CallTo(absl::StrCat("counter:", caller.random().Below(4)), add);
  *message.mutable_request_id() = NewCallId(caller);
  const auto send = [&message](TroupeNode& node, Duration timeout, Done<actor::v1::Reply> done) {
    node.app_host().router().Ask(message, timeout, std::move(done));
  };
  Task<actor::v1::Reply> call = caller.Retry<actor::v1::Reply>(send);
  const auto reply = co_await std::move(call);
  if (!reply.ok()) co_return reply.status();
  counter::v1::Value sum;
  co_return CheckNext(ledger, message.actor(), sum.ParseFromString(reply->protobuf()) ? sum.value() : 0);
}

// The consumer waits before the message is appended, so it depends on being woken.
Task<absl::Status> AppendToWaitingConsumer(Caller& caller, SplitLedger& ledger) {
  messaging::v1::FetchRequest fetch;
  fetch.set_topic("topic");
  fetch.set_from(ledger.totals["topic"] + 1);
  fetch.set_wait_ms(10'000);
  const std::string data = absl::StrCat(fetch.from());
  Future<void> fetched = caller.AtNode([fetch, data](TroupeNode& node, const Caller::Finish& finish) {
    node.durable_topics().Fetch(
        fetch, absl::Seconds(20), [finish, data](absl::StatusOr<messaging::v1::FetchResponse> got) {
          const bool wrong = got.ok() && (got->messages_size() != 1 || got->messages(0).data() != data);
          finish(wrong ? Wrong("fetched ", got->ShortDebugString()) : got.status(), nullptr);
        });
  });
  co_await Linger(caller, 200);
  messaging::v1::AppendRequest append;
  append.set_topic("topic");
  append.add_messages()->set_data(data);
  const auto reply = co_await CallMessaging(caller, &TroupeNode::durable_topics, &DurableTopics::Append, append);
  if (!reply.ok()) co_return reply.status();
  const absl::Status consumed = co_await std::move(fetched);
  if (absl::IsInternal(consumed)) co_return consumed;
  if (!consumed.ok()) caller.NoteError(consumed);
  co_return CheckNext(ledger, "topic", static_cast<int64_t>(reply->sequence()));
}

Task<absl::Status> UpdateWatchedPool(Caller& caller, SplitLedger& ledger) {
  messaging::v1::GetStateRequest get;
  get.set_pool("pool");
  get.add_path("n");
  std::shared_ptr<void> handle;
  Future<void> watched = caller.AtNode([&, goal = ledger.totals["pool"] + 1](TroupeNode& node,
                                                                             const Caller::Finish& finish) {
    const auto take = [finish, goal](const messaging::v1::StateValue& value, const std::function<void()>& next) {
      NumberIn(value.json()) == goal ? finish(absl::OkStatus(), nullptr) : next();
    };
    handle = node.state_pools().WatchState(get, {take, [finish](const absl::Status& end) { finish(end, nullptr); }});
  });
  co_await Linger(caller, 200);
  messaging::v1::UpdateStateRequest update;
  update.set_pool("pool");
  update.add_operations()->add_path("n");
  update.mutable_operations(0)->set_add_json("1");
  const auto reply = co_await CallMessaging(caller, &TroupeNode::state_pools, &StatePools::UpdateState, update);
  const absl::Status notified = co_await std::move(watched);
  if (!notified.ok()) caller.NoteError(notified);
  co_return reply.ok() ? CheckNext(ledger, "pool", NumberIn(reply->sums_json(0))) : reply.status();
}

// etcd's keyspaces.

Task<absl::Status> PutToKeyspace(Caller& caller, SplitLedger& ledger) {
  etcdserverpb::PutRequest put;
  put.set_key(caller.OwnKey());
  put.set_prev_kv(true);
  const auto send = [&put](TroupeNode& node, Duration timeout, Done<etcdserverpb::PutResponse> done) {
    node.etcd().Put(etcd::kDefaultKeyspace, put, timeout, std::move(done));
  };
  Task<etcdserverpb::PutResponse> call = caller.Retry<etcdserverpb::PutResponse>(send);
  const auto reply = co_await std::move(call);
  if (!reply.ok()) co_return reply.status();
  co_return CheckAtMostOnce(caller, ledger, reply->prev_kv().version() + 1);
}

constexpr SplitClient kSplitClients[] = {
    {"counters", CountUp, 2, /*in_every_run=*/true},
    {"copied clients", WriteThroughCopies, 3, /*in_every_run=*/true},
    {"writes without an ID", CountWithoutId},
    {"batches", RepeatBatch},
    {"reads", ReadCounter, 2},
    {"transfers", TransferAndAudit, 2},
    {"listings", ListInKeyOrder},
    {"listings in shard order", ListInShardOrder},
    {"scans", ScanListedKeys},
    {"watches", WatchCounters, 2},
    {"leases", AttachAndRevoke, 2},
    {"locks", HoldLock, 3},
    {"actors", AddToActor},
    {"topics", AppendToWaitingConsumer},
    {"pools", UpdateWatchedPool},
    {"etcd", PutToKeyspace, 2},
};

}  // namespace

Task<absl::Status> PrepareSplitClients(Caller& caller, SplitLedger& ledger) {
  kv::v1::BatchWriteRequest batch;
  for (const std::string& key : ListedKeys()) {
    kv::v1::BatchWriteRequest::Write& write = *batch.add_writes();
    write.set_key(key);
    write.set_value(std::string(300, 'v'));
  }
  const auto written = co_await caller.Call(&TroupeNode::kv, &KvService::BatchWrite, batch);
  if (!written.ok()) co_return written.status();
  messaging::v1::CreateTopicRequest topic;
  topic.set_topic("topic");
  const auto has_topic =
      co_await CallMessaging(caller, &TroupeNode::durable_topics, &DurableTopics::CreateTopic, topic);
  if (!has_topic.ok()) co_return has_topic.status();
  messaging::v1::CreateStatePoolRequest pool;
  pool.set_pool("pool");
  pool.set_initial_json(R"({"n": 0})");
  const auto has_pool = co_await CallMessaging(caller, &TroupeNode::state_pools, &StatePools::CreateStatePool, pool);
  if (!has_pool.ok()) co_return has_pool.status();
  const absl::Status prepared = co_await PrepareCopiedClients(caller);
  if (!prepared.ok()) co_return prepared;
  co_return co_await CountUp(caller, ledger);
}

std::span<const SplitClient> SplitClients() { return kSplitClients; }

}  // namespace troupe::sim
