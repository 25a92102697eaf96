// The services for keys, watches, leases and locks: their filters, their handlers, and then their tables.
#include <algorithm>
#include <memory>
#include <vector>

#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/locks/lock_service.h"
#include "kvstore/watch/watch_service.h"
#include "proto/rpc_status.h"
#include "server/api/filter_parts.h"
#include "server/api/handlers.h"
#include "server/api/session_stream.h"
#include "server/node/node.h"
#include "troupe/kv/v1/coordination.pb.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {

static KvService& ServiceOf(const ApiBackend& api, ServiceTag<KvService>) { return api.node.kv(); }
static LeaseService& ServiceOf(const ApiBackend& api, ServiceTag<LeaseService>) { return api.node.leases(); }
static LockService& ServiceOf(const ApiBackend& api, ServiceTag<LockService>) { return api.node.locks(); }

namespace {

namespace kv1 = kv::v1;

// A write that `reads` can tell its caller of the key's value, in its response or in the details of its error.
absl::Status NeedWrite(const FilterContext& context, const std::string& key, bool reads) {
  absl::Status status = Need(context, AccessKind::kWrite, key);
  return status.ok() && reads ? Need(context, AccessKind::kRead, key) : status;
}

template <typename Request>
absl::Status AuthorizeWrite(const FilterContext& context, Request& request, bool reads) {
  ScopeRequestId(context, request, reads);
  return NeedWrite(context, request.key(), reads);
}

absl::Status Authorize(const FilterContext& context, kv1::GetRequest& request) {
  return Need(context, AccessKind::kRead, request.key());
}

absl::Status Authorize(const FilterContext& context, kv1::ListRequest& request) {
  return Need(context, AccessKind::kList, request.prefix());
}

absl::Status Authorize(const FilterContext& context, kv1::ScanRequest& request) {
  return Need(context, AccessKind::kList, request.prefix());
}

absl::Status Authorize(const FilterContext& context, kv1::SetRequest& request) {
  return AuthorizeWrite(context, request, request.has_condition() || request.return_previous());
}

absl::Status Authorize(const FilterContext& context, kv1::DeleteRequest& request) {
  return AuthorizeWrite(context, request, request.has_condition());
}

absl::Status Authorize(const FilterContext& context, kv1::IncrementRequest& request) {
  return AuthorizeWrite(context, request, /*reads=*/true);
}

absl::Status Authorize(const FilterContext& context, kv1::SetTtlRequest& request) {
  return AuthorizeWrite(context, request, /*reads=*/false);
}

absl::Status Authorize(const FilterContext& context, kv1::BatchGetRequest& request) {
  for (const std::string& key : request.keys()) {
    if (absl::Status status = Need(context, AccessKind::kRead, key); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Authorize(const FilterContext& context, kv1::BatchWriteRequest& request) {
  const bool reads = std::ranges::any_of(request.writes(), &kv1::BatchWriteRequest::Write::has_condition);
  ScopeRequestId(context, request, reads);
  for (const kv1::BatchWriteRequest::Write& write : request.writes()) {
    if (absl::Status status = NeedWrite(context, write.key(), reads); !status.ok()) return status;
  }
  return absl::OkStatus();
}

bool RevealsValue(const kv1::TxnRequest::Operation& operation) {
  return operation.has_get() || operation.has_increment();
}

// The switch has no default, so that a new kind of operation does not compile until it has a check.
absl::Status Authorize(const FilterContext& context, const kv1::TxnRequest::Operation& operation) {
  using Kind = kv1::TxnRequest::Operation;
  switch (operation.kind_case()) {
    case Kind::kGet:
      return Need(context, AccessKind::kRead, operation.get().key());
    case Kind::kPut:
      return Need(context, AccessKind::kWrite, operation.put().key());
    case Kind::kDelete:
      return Need(context, operation.delete_().prefix() ? AccessKind::kWritePrefix : AccessKind::kWrite,
                  operation.delete_().key());
    case Kind::kIncrement:
      return NeedWrite(context, operation.increment().key(), /*reads=*/true);
    case Kind::KIND_NOT_SET:
      break;
  }
  return absl::OkStatus();
}

// Both branches are checked, since it is not known which will run.
absl::Status Authorize(const FilterContext& context, kv1::TxnRequest& request) {
  for (const kv1::TxnRequest::Compare& compare : request.compare()) {
    if (absl::Status status = Need(context, AccessKind::kRead, compare.key()); !status.ok()) return status;
  }
  bool reads = !request.compare().empty();
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const kv1::TxnRequest::Operation& operation : *branch) {
      if (absl::Status status = Authorize(context, operation); !status.ok()) return status;
      reads = reads || RevealsValue(operation);
    }
  }
  ScopeRequestId(context, request, reads);
  return absl::OkStatus();
}

absl::Status NeedPrefix(const FilterContext& context, const std::string& prefix, bool writes) {
  absl::Status status = Need(context, AccessKind::kList, prefix);
  return status.ok() && writes ? Need(context, AccessKind::kWritePrefix, prefix) : status;
}

// Its tokens name keys, so it always needs the read permission.
absl::Status Authorize(const FilterContext& context, kv1::DeleteRangeRequest& request) {
  return NeedPrefix(context, request.prefix(), /*writes=*/!request.dry_run());
}

absl::Status Authorize(const FilterContext& context, kv1::WatchRequest& request) {
  return Need(context, request.prefix() ? AccessKind::kList : AccessKind::kRead, request.key());
}

absl::Status Authorize(const FilterContext& context, kv1::GrantLeaseRequest& request) {
  ScopeRequestId(context, request, /*reads=*/false);
  request.set_owner(context.principal.user->name);
  return Need(context, AccessKind::kLease, "");
}

// A request about existing leases. Without an owner it applies to those of all users.
template <typename Request, typename = decltype(&Request::owner)>
absl::Status Authorize(const FilterContext& context, Request& request) {
  request.set_owner(context.principal.visible_lease_owner());
  return Need(context, AccessKind::kLease, "");
}

absl::Status NeedLockQueue(const FilterContext& context, const std::string& name, bool writes) {
  if (absl::Status valid = CheckLockName(name); !valid.ok()) return valid;
  return NeedPrefix(context, LockPrefix(name), writes);
}

absl::Status Authorize(const FilterContext& context, kv1::AcquireLockRequest& request) {
  ScopeRequestId(context, request, /*reads=*/true);
  request.set_owner(context.principal.user->name);
  const absl::Status queue = NeedLockQueue(context, request.name(), /*writes=*/true);
  return queue.ok() && request.lease_ttl_ms() != 0 ? Need(context, AccessKind::kLease, "") : queue;
}

absl::Status Authorize(const FilterContext& context, kv1::ReleaseLockRequest& request) {
  return NeedLockQueue(context, request.name(), /*writes=*/true);
}

absl::Status Authorize(const FilterContext& context, kv1::ObserveLockRequest& request) {
  return NeedLockQueue(context, request.name(), /*writes=*/false);
}

// The switch has no default, so that a new kind of call does not compile until it has a check.
absl::Status Authorize(const FilterContext& context, kv1::SessionRequest::Call& call) {
  using Call = kv1::SessionRequest::Call;
  switch (call.request_case()) {
    case Call::kGet:
      return Authorize(context, *call.mutable_get());
    case Call::kSet:
      return Authorize(context, *call.mutable_set());
    case Call::kDelete:
      return Authorize(context, *call.mutable_delete_());
    case Call::kIncrement:
      return Authorize(context, *call.mutable_increment());
    case Call::kBatchGet:
      return Authorize(context, *call.mutable_batch_get());
    case Call::kBatchWrite:
      return Authorize(context, *call.mutable_batch_write());
    case Call::kSetTtl:
      return Authorize(context, *call.mutable_set_ttl());
    case Call::kTxn:
      return Authorize(context, *call.mutable_txn());
    case Call::kCancel:
    case Call::REQUEST_NOT_SET:
      break;
  }
  return absl::OkStatus();
}

void AddDenial(kv1::SessionResponse& response, uint64_t id, const absl::Status& reason) {
  kv1::SessionResponse::Answer& answer = *response.add_answers();
  answer.set_id(id);
  answer.set_error(EncodeStatus(reason));
}

absl::Status Authorize(const FilterContext& context, kv1::SessionRequest& request) {
  return AuthorizeEach<kv1::SessionResponse, kv1::SessionRequest::Call>(context, *request.mutable_calls(), Authorize,
                                                                        AddDenial);
}

void ServeScan(const ApiCall& call, const kv1::ScanRequest& request) {
  call.backend.node.kv().Scan(request, call.rpc->timeout(), StreamingTo<ScanCaller>(call.rpc));
}

void ServeWatch(const ApiCall& call, const kv1::WatchRequest& request) {
  call.rpc->KeepUntilOver(call.backend.node.watch().Watch(request, StreamingTo<WatchCaller>(call.rpc)));
}

std::unique_ptr<RpcStream> OpenKvSession(const ApiCall& call) {
  const ApiBackend& api = call.backend;
  return std::make_unique<SessionStream>(api.node.kv(), api.sessions, api.reconnect_rounds, call.rpc);
}

absl::Status ReadKeyRange(const UrlQuery& query, google::protobuf::Message& request) {
  auto& list = static_cast<kv1::ListRequest&>(request);
  for (const auto& [name, value] : query) {
    if (name == "from" && !value.empty()) list.mutable_range()->set_from_key(value);
    if (name == "to" && !value.empty()) list.mutable_range()->set_to_key(value);
    if (name != "reverse" || value == "false") continue;
    if (value != "true") return absl::InvalidArgumentError("reverse must be true or false");
    list.mutable_range()->set_reverse(true);
  }
  return absl::OkStatus();
}

ApiService KvRpcs() {
  const RpcMethod atomic{.atomic = true};
  const RpcMethod reading{.atomic = true, .answers_may_be_large = true};
  const RpcMethod transaction{
      .atomic = true,
      .reply_dropped = absl::UnknownError("the transaction ran, but this connection has too many unread "
                                          "replies; retry with the same request_id for its result")};
  const RpcMethod scanning{.kind = RpcMethod::Kind::kWatch, .allows_slow_readers = true};
  const std::vector<ApiMethod> rows = {
      {"Get", Unary<&KvService::Get, Authorize>(), allow::kGranted, reading},
      {"BatchGet", Unary<&KvService::BatchGet, Authorize>(), allow::kGranted, reading},
      {"List", Unary<&KvService::List, Authorize>(), allow::kGranted, reading,
       HttpBinding{"GET /api/v1/keys", kKeyReadRoutes, {"from", "reverse", "to"}, ReadKeyRange}},
      {"Scan", Unary<ServeScan, Authorize>(), allow::kGranted, scanning},
      {"Set", Unary<&KvService::Set, Authorize>(), allow::kGranted, atomic},
      {"SetTtl", Unary<&KvService::SetTtl, Authorize>(), allow::kGranted, atomic},
      {"Increment", Unary<&KvService::Increment, Authorize>(), allow::kGranted, atomic},
      {"Delete", Unary<&KvService::Delete, Authorize>(), allow::kGranted, atomic},
      {"DeleteRange", Unary<&KvService::DeleteRange, Authorize>(), allow::kGranted, atomic},
      {"BatchWrite", Unary<&KvService::BatchWrite, Authorize>(), allow::kGranted, atomic},
      {"Txn", Unary<&KvService::Txn, Authorize>(), allow::kGranted, transaction},
      {"Session", Filtered<kv1::SessionRequest, Authorize>({.open = OpenKvSession}), allow::kGranted,
       RpcMethod{.cut_off = WhenCutOff::kSession}},
      {"GetLimits", Unary<&KvService::GetLimits>(), allow::kUser},
  };
  return {"troupe.kv.v1.KvService", ServiceHealth::kWithStore, rows, WhenCutOff::kAwaitsQuorum};
}

ApiService WatchRpcs() {
  const std::vector<ApiMethod> rows = {
      {"Watch", Unary<ServeWatch, Authorize>(), allow::kGranted, {.kind = RpcMethod::Kind::kSubscription}},
  };
  return {"troupe.kv.v1.WatchService", ServiceHealth::kWithStore, rows};
}

ApiService LeaseRpcs() {
  const RpcMethod atomic{.atomic = true};
  const RpcMethod reading{.atomic = true, .answers_may_be_large = true};
  const std::vector<ApiMethod> rows = {
      {"Grant", Unary<&LeaseService::Grant, Authorize>(), allow::kOwner, atomic},
      {"KeepAlive", Unary<&LeaseService::KeepAlive, Authorize>(), allow::kOwner,
       RpcMethod{.atomic = true, .cut_off = WhenCutOff::kRenewal}},
      // It can fail after its first write, so it marks its refusals itself.
      {"Revoke", Unary<&LeaseService::Revoke, Authorize>(), allow::kOwner},
      {"Describe", Unary<&LeaseService::Describe, Authorize>(), allow::kOwner, reading,
       HttpBinding{"GET /api/v1/lease", "GET /api/v1/leases"}},
      {"List", Unary<&LeaseService::List, Authorize>(), allow::kOwner, reading, HttpBinding{"GET /api/v1/leases"}},
  };
  return {"troupe.kv.v1.LeaseService", ServiceHealth::kWithStore, rows, WhenCutOff::kAwaitsQuorum};
}

ApiService LockRpcs() {
  constexpr auto kLongPoll = RpcMethod::Kind::kLongPoll;
  const std::vector<ApiMethod> rows = {
      // It can fail after its first write, so it marks its refusals itself.
      {"Acquire", Unary<&LockService::Acquire, Authorize>(), allow::kGranted, {.kind = kLongPoll}},
      {"Release", Unary<&LockService::Release, Authorize>(), allow::kGranted, {.atomic = true}},
      {"Observe", Unary<&LockService::Observe, Authorize>(), allow::kGranted, {.kind = kLongPoll, .atomic = true}},
  };
  return {"troupe.kv.v1.LockService", ServiceHealth::kWithStore, rows, WhenCutOff::kAwaitsQuorum};
}

}  // namespace

std::vector<ApiService> KeyServices() { return {KvRpcs(), WatchRpcs(), LeaseRpcs(), LockRpcs()}; }

}  // namespace troupe
