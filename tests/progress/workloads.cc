#include "tests/progress/workloads.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "kvstore/watch/watch_service.h"

namespace troupe::sim {
namespace {

using Keys = std::vector<std::string>;

template <typename Response>
Task<absl::Status> StatusOfCall(Task<Response> call) {
  const absl::StatusOr<Response> response = co_await std::move(call);
  co_return response.status();
}

Task<absl::Status> Increment(Caller& caller, const Keys& keys, kv::v1::TxnRequest txn = {}) {
  for (const std::string& key : keys) {
    kv::v1::TxnRequest::Increment& increment = *txn.add_success()->mutable_increment();
    increment.set_key(key);
    increment.set_by(1);
  }
  return StatusOfCall(caller.Call(&TroupeNode::kv, &KvService::Txn, std::move(txn)));
}

Task<absl::Status> ReadShared(Caller& caller, int count, bool atomic) {
  kv::v1::BatchGetRequest request;
  for (const std::string& key : caller.SharedKeys(count)) request.add_keys(key);
  request.set_atomic(atomic);
  return StatusOfCall(caller.Call(&TroupeNode::kv, &KvService::BatchGet, std::move(request)));
}

Task<absl::Status> WriteOne(Caller& caller) { return Increment(caller, caller.SharedKeys(1)); }
Task<absl::Status> WriteSome(Caller& caller) {
  return Increment(caller, caller.SharedKeys(caller.environment().width));
}
Task<absl::Status> WriteAll(Caller& caller) { return Increment(caller, caller.SharedKeys(caller.environment().keys)); }
Task<absl::Status> ReadAll(Caller& caller) { return ReadShared(caller, caller.environment().keys, /*atomic=*/true); }
Task<absl::Status> WriteHot(Caller& caller) { return Increment(caller, {"hot"}); }
Task<absl::Status> WriteHotAndOwn(Caller& caller) { return Increment(caller, {"hot", caller.OwnKey()}); }

Task<absl::Status> WriteFencedByHot(Caller& caller) {
  kv::v1::TxnRequest txn;
  kv::v1::TxnRequest::Compare& fence = *txn.add_compare();
  fence.set_key("hot");
  fence.set_relation(kv::v1::TxnRequest::Compare::LESS);
  fence.set_version(UINT64_MAX);
  return Increment(caller, {caller.OwnKey()}, std::move(txn));
}

Task<absl::Status> WriteAndRead(Caller& caller) {
  const absl::Status written = co_await WriteOne(caller);
  if (!written.ok()) co_return written;
  co_return co_await ReadShared(caller, caller.environment().width, /*atomic=*/false);
}

Task<absl::Status> ListKeys(Caller& caller) {
  return StatusOfCall(caller.Call(&TroupeNode::kv, &KvService::List, kv::v1::ListRequest()));
}

Task<absl::Status> ScanSnapshot(Caller& caller) {
  Future<void> scanned = caller.AtNode([&caller](TroupeNode& node, const Caller::Finish& finish) {
    kv::v1::ScanRequest request;
    request.set_snapshot(true);
    request.set_message_timeout_ms(caller.environment().timeout_s * 1000);
    node.kv().Scan(request, caller.environment().Timeout(),
                   {[](const kv::v1::ScanResponse&, const std::function<void()>& next) { next(); },
                    [finish](const absl::Status& status) { finish(status, nullptr); }});
  });
  co_return co_await std::move(scanned);
}

Task<absl::Status> WatchOwnWrite(Caller& caller) {
  const auto on_event = std::make_shared<Caller::Finish>([](const auto&, const auto&) {});
  kv::v1::WatchRequest request;
  request.set_key(caller.OwnKey() + "/");
  request.set_prefix(caller.environment().width > 1);
  WatchHandle watch;
  Future<void> opened = caller.AtNode([&](TroupeNode& node, const Caller::Finish& finish) {
    const auto take = [finish, on_event](const kv::v1::WatchResponse& response, const std::function<void()>& next) {
      (response.events().empty() ? finish : *on_event)(absl::OkStatus(), nullptr);
      next();
    };
    const auto end = [finish, on_event](const absl::Status& status) {
      finish(status, nullptr);
      (*on_event)(status, nullptr);
    };
    watch = node.watch().Watch(request, {take, end});
  });
  const absl::Status open = co_await std::move(opened);
  if (!open.ok()) co_return open;
  Future<void> event = caller.AtNode([on_event](TroupeNode&, const Caller::Finish& finish) { *on_event = finish; });
  const Keys keys = {request.key()};
  Task<absl::Status> write = Increment(caller, keys);
  const absl::Status written = co_await std::move(write);
  if (!written.ok()) co_return written;
  co_return co_await std::move(event);
}

Task<absl::Status> WithLease(Caller& caller, Task<absl::Status> (*use)(Caller&, uint64_t lease)) {
  kv::v1::GrantLeaseRequest grant;
  grant.set_ttl_ms(3'600'000);
  const auto granted = co_await caller.Call(&TroupeNode::leases, &LeaseService::Grant, grant);
  if (!granted.ok()) co_return granted.status();
  absl::Status status = co_await use(caller, granted->lease());
  kv::v1::RevokeLeaseRequest revoke;
  revoke.set_lease(granted->lease());
  const auto revoked = co_await caller.Call(&TroupeNode::leases, &LeaseService::Revoke, revoke);
  status.Update(revoked.status());
  co_return status;
}

Task<absl::Status> AttachAndKeepAlive(Caller& caller, uint64_t lease) {
  kv::v1::TxnRequest txn;
  for (int i = 0; i < std::min(caller.environment().width, 200); ++i) {
    kv::v1::TxnRequest::Put& put = *txn.add_success()->mutable_put();
    put.set_key(absl::StrCat(caller.OwnKey(), "/", i));
    put.set_lease(lease);
  }
  const auto attached = co_await caller.Call(&TroupeNode::kv, &KvService::Txn, txn);
  if (!attached.ok()) co_return attached.status();
  kv::v1::KeepLeaseAliveRequest keep;
  keep.set_lease(lease);
  const auto kept = co_await caller.Call(&TroupeNode::leases, &LeaseService::KeepAlive, keep);
  co_return kept.status();
}

Task<absl::Status> Acquire(Caller& caller, uint64_t lease) {
  kv::v1::AcquireLockRequest request;
  request.set_name(caller.SharedKeys(1).front());
  request.set_lease(lease);
  request.set_wait_ms(30'000);
  *request.mutable_request_id() = caller.NewRequestId();
  while (true) {
    const auto response = co_await caller.Call(&TroupeNode::locks, &LockService::Acquire, request);
    if (!response.ok() || response->acquired()) co_return response.status();
  }
}

Task<absl::Status> UseLease(Caller& caller) { return WithLease(caller, AttachAndKeepAlive); }
Task<absl::Status> UseLock(Caller& caller) { return WithLease(caller, Acquire); }

// Lock and Finish in each shard, and the deletion of the decision.
constexpr Activity kWriteSome{WriteSome, 3, 1, 2};
// Two passes, a Lock, and two more.
constexpr Activity kReadAll{ReadAll, 5, 0, 2};

constexpr Workload kWorkloads[] = {
    {"keys", {WriteAndRead, 2, 1}, false, {ListKeys, 2}},
    {"wide read", {WriteOne, 1, 1}, false, kReadAll},
    {"transactions", kWriteSome, true, kReadAll},
    {"wide write", kWriteSome, true, {WriteAll, 3, 1, 2}},
    {"hot key", {WriteHotAndOwn, 3, 5}, true, {WriteHot, 1, 1}},
    // The rival takes one step itself. Before that, it waits three steps for callers that are committing already.
    {"fenced writes", {WriteFencedByHot, 3, 5}, false, {WriteHot, 4, 1}},
    {"snapshots", kWriteSome, true, {ScanSnapshot, 10, 0, 2}},
    {"watches", {WatchOwnWrite, 4, 2}},
    {"leases", {UseLease, 14, 5, 6}},
    {"locks", {UseLock, 7, 10}, true},
};

}  // namespace

std::span<const Workload> Workloads() { return kWorkloads; }

}  // namespace troupe::sim
