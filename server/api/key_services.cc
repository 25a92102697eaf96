// The request filters of the services for keys, watches, leases and locks.
#include <algorithm>

#include "kvstore/keyspace/lock_keys.h"
#include "proto/rpc_status.h"
#include "server/api/filter_parts.h"
#include "troupe/kv/v1/coordination.pb.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {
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
  const AuthUser& user = *context.principal.user;
  request.set_owner(user.permissions.admin ? "" : user.name);
  return Need(context, AccessKind::kLease, "");
}

absl::Status NeedLockQueue(const FilterContext& context, const std::string& name, bool writes) {
  if (absl::Status valid = CheckLockName(name); !valid.ok()) return valid;
  return NeedPrefix(context, LockPrefix(name), writes);
}

absl::Status Authorize(const FilterContext& context, kv1::AcquireLockRequest& request) {
  ScopeRequestId(context, request, /*reads=*/true);
  return NeedLockQueue(context, request.name(), /*writes=*/true);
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

constexpr OperationFilter kKeyFilters[] = {
    {"/troupe.kv.v1.KvService/Get", FilterWith<kv1::GetRequest, Authorize>},
    {"/troupe.kv.v1.KvService/Set", FilterWith<kv1::SetRequest, Authorize>},
    {"/troupe.kv.v1.KvService/Delete", FilterWith<kv1::DeleteRequest, Authorize>},
    {"/troupe.kv.v1.KvService/List", FilterWith<kv1::ListRequest, Authorize>},
    {"/troupe.kv.v1.KvService/Increment", FilterWith<kv1::IncrementRequest, Authorize>},
    {"/troupe.kv.v1.KvService/BatchGet", FilterWith<kv1::BatchGetRequest, Authorize>},
    {"/troupe.kv.v1.KvService/BatchWrite", FilterWith<kv1::BatchWriteRequest, Authorize>},
    {"/troupe.kv.v1.KvService/Scan", FilterWith<kv1::ScanRequest, Authorize>},
    {"/troupe.kv.v1.KvService/SetTtl", FilterWith<kv1::SetTtlRequest, Authorize>},
    {"/troupe.kv.v1.KvService/Txn", FilterWith<kv1::TxnRequest, Authorize>},
    {"/troupe.kv.v1.KvService/DeleteRange", FilterWith<kv1::DeleteRangeRequest, Authorize>},
    {"/troupe.kv.v1.KvService/Session", FilterWith<kv1::SessionRequest, Authorize>},
    {"/troupe.kv.v1.WatchService/Watch", FilterWith<kv1::WatchRequest, Authorize>},
    {"/troupe.kv.v1.LeaseService/Grant", FilterWith<kv1::GrantLeaseRequest, Authorize>},
    {"/troupe.kv.v1.LeaseService/KeepAlive", FilterWith<kv1::KeepLeaseAliveRequest, Authorize>},
    {"/troupe.kv.v1.LeaseService/Revoke", FilterWith<kv1::RevokeLeaseRequest, Authorize>},
    {"/troupe.kv.v1.LeaseService/Describe", FilterWith<kv1::DescribeLeaseRequest, Authorize>},
    {"/troupe.kv.v1.LeaseService/List", FilterWith<kv1::ListLeasesRequest, Authorize>},
    {"/troupe.kv.v1.LockService/Acquire", FilterWith<kv1::AcquireLockRequest, Authorize>},
    {"/troupe.kv.v1.LockService/Release", FilterWith<kv1::ReleaseLockRequest, Authorize>},
    {"/troupe.kv.v1.LockService/Observe", FilterWith<kv1::ObserveLockRequest, Authorize>},
};

}  // namespace

std::span<const OperationFilter> KeyFilters() { return kKeyFilters; }

}  // namespace troupe
