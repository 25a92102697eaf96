#include "apps/access/request_filters.h"

#include <glog/logging.h>
#include <openssl/evp.h>

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "kvstore/actors/actor_limits.h"
#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/keyspace/request_id.h"
#include "proto/call_status.h"
#include "proto/rpc_status.h"
#include "troupe/actor/v1/actor.pb.h"
#include "troupe/actor/v1/virtual.pb.h"
#include "troupe/kv/v1/coordination.pb.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {
namespace {

namespace kv1 = kv::v1;
namespace actor1 = actor::v1;

// A denial is many times the size of the smallest call, so a message with more of them ends its stream instead.
constexpr int kMaxDenialsInMessage = 4096;

absl::Status Need(const FilterContext& context, AccessKind kind, const std::string& target) {
  return context.access.Check(context.principal, context.operation, {kind, target});
}

// A write that `reads` can tell its caller of the key's value, in its response or in the details of its error.
absl::Status NeedWrite(const FilterContext& context, const std::string& key, bool reads) {
  absl::Status status = Need(context, AccessKind::kWrite, key);
  return status.ok() && reads ? Need(context, AccessKind::kRead, key) : status;
}

std::string ScopedDigest(const FilterContext& context, const std::string& id) {
  static const EVP_MD* const sha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  const std::string scope = id + context.principal.user->name;
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned int size = 0;
  CHECK_EQ(EVP_Digest(scope.data(), scope.size(), digest, &size, sha256, nullptr), 1);
  return {reinterpret_cast<const char*>(digest), size};
}

// A shard answers a repeated request ID with the first outcome, which may hold a value. So each user gets client IDs of
// its own, and separate ones for the writes that may show a value. A retry maps to the same ID on every node.
template <typename Request>
void ScopeRequestId(const FilterContext& context, Request& request, bool reads) {
  if (!request.has_request_id()) return;
  std::string& client = *request.mutable_request_id()->mutable_client();
  if (client.size() != sizeof(ClientId)) return;  // the service rejects it
  client.assign(ScopedDigest(context, client + (reads ? "r" : "w")), 0, sizeof(ClientId));
}

// Likewise, or a user could read another's reply by guessing its key, or use the key first. The result is stored, so
// this mapping must not change.
void ScopeIdempotencyKey(const FilterContext& context, actor1::Call& call) {
  const std::string& key = call.idempotency_key();
  if (key.empty() || key.size() > kMaxIdempotencyKeyBytes) return;  // the service rejects a long one
  call.set_idempotency_key(absl::WebSafeBase64Escape(ScopedDigest(context, absl::StrCat(key.size(), ":", key))));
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

absl::Status NeedCall(const FilterContext& context, const std::string& actor) {
  absl::Status status = Need(context, AccessKind::kCall, actor);
  if (status.ok()) return status;
  return WithCallError(status, actor1::CallError::DENIED, actor1::CallError::NOT_DELIVERED);
}

absl::Status Authorize(const FilterContext& context, actor1::LookupRequest& request) {
  return NeedCall(context, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::Call& request) {
  ScopeRequestId(context, request, /*reads=*/true);
  ScopeIdempotencyKey(context, request);
  return NeedCall(context, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::ListVirtualActorsRequest& request) {
  return Need(context, AccessKind::kCallPrefix, PrefixOfActorType(request.type()));
}

absl::Status Authorize(const FilterContext& context, actor1::DescribeActorRequest& request) {
  return Need(context, AccessKind::kCall, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::ReadEventsRequest& request) {
  return Need(context, AccessKind::kCall, request.actor());
}

absl::Status Authorize(const FilterContext& context, actor1::ListDeadLettersRequest& request) {
  return Need(context, AccessKind::kCall, request.actor());
}

// The switches have no default, so that a new kind of call does not compile until it has a check.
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

absl::Status Authorize(const FilterContext& context, actor1::ClientFrame& frame) {
  switch (frame.kind_case()) {
    case actor1::ClientFrame::kAsk:
      return Authorize(context, *frame.mutable_ask());
    case actor1::ClientFrame::kTell:
      return Authorize(context, *frame.mutable_tell());
    case actor1::ClientFrame::KIND_NOT_SET:
      break;
  }
  return absl::OkStatus();
}

void AddDenial(kv1::SessionResponse& response, uint64_t id, const absl::Status& reason) {
  kv1::SessionResponse::Answer& answer = *response.add_answers();
  answer.set_id(id);
  answer.set_error(EncodeStatus(reason));
}

void AddDenial(actor1::ServerFrames& response, uint64_t id, const absl::Status& reason) {
  actor1::ServerFrame& frame = *response.add_frames();
  frame.set_id(id);
  actor1::ServerFrame::Failure& failure = *frame.mutable_failure();
  failure.set_code(reason.raw_code());
  failure.set_message(std::string(reason.message()));
  *failure.mutable_error() = CallErrorOf(reason).value_or(actor1::CallError());
}

// Removes the denied calls, and answers them.
template <typename Response, typename Call>
absl::Status AuthorizeEach(const FilterContext& context, google::protobuf::RepeatedPtrField<Call>& calls) {
  Response denials;
  int kept = 0;
  for (int i = 0; i < calls.size(); ++i) {
    absl::Status status = Authorize(context, calls[i]);
    if (status.ok()) {
      calls.SwapElements(kept++, i);
    } else if (i - kept < kMaxDenialsInMessage) {
      AddDenial(denials, calls[i].id(), status);
    } else {
      return status;
    }
  }
  if (kept == calls.size()) return absl::OkStatus();
  calls.DeleteSubrange(kept, calls.size() - kept);
  context.call.Send(denials);
  return absl::OkStatus();
}

absl::Status Authorize(const FilterContext& context, kv1::SessionRequest& request) {
  return AuthorizeEach<kv1::SessionResponse>(context, *request.mutable_calls());
}

absl::Status Authorize(const FilterContext& context, actor1::ClientFrames& request) {
  return AuthorizeEach<actor1::ServerFrames>(context, *request.mutable_frames());
}

// The service gets the serialization of what was checked, so it cannot read the message in another way.
template <typename Request>
absl::StatusOr<std::string> Filter(const FilterContext& context, const std::string& message) {
  Request request;
  if (!request.ParseFromString(message)) {
    return absl::InvalidArgumentError("the request is not a valid " + request.GetTypeName());
  }
  if (absl::Status status = Authorize(context, request); !status.ok()) return status;
  return request.SerializeAsString();
}

constexpr std::pair<std::string_view, RequestFilter> kFilters[] = {
    {"/troupe.kv.v1.KvService/Get", Filter<kv1::GetRequest>},
    {"/troupe.kv.v1.KvService/Set", Filter<kv1::SetRequest>},
    {"/troupe.kv.v1.KvService/Delete", Filter<kv1::DeleteRequest>},
    {"/troupe.kv.v1.KvService/List", Filter<kv1::ListRequest>},
    {"/troupe.kv.v1.KvService/Increment", Filter<kv1::IncrementRequest>},
    {"/troupe.kv.v1.KvService/BatchGet", Filter<kv1::BatchGetRequest>},
    {"/troupe.kv.v1.KvService/BatchWrite", Filter<kv1::BatchWriteRequest>},
    {"/troupe.kv.v1.KvService/Scan", Filter<kv1::ScanRequest>},
    {"/troupe.kv.v1.KvService/SetTtl", Filter<kv1::SetTtlRequest>},
    {"/troupe.kv.v1.KvService/Txn", Filter<kv1::TxnRequest>},
    {"/troupe.kv.v1.KvService/DeleteRange", Filter<kv1::DeleteRangeRequest>},
    {"/troupe.kv.v1.KvService/Session", Filter<kv1::SessionRequest>},
    {"/troupe.kv.v1.WatchService/Watch", Filter<kv1::WatchRequest>},
    {"/troupe.kv.v1.LeaseService/Grant", Filter<kv1::GrantLeaseRequest>},
    {"/troupe.kv.v1.LeaseService/KeepAlive", Filter<kv1::KeepLeaseAliveRequest>},
    {"/troupe.kv.v1.LeaseService/Revoke", Filter<kv1::RevokeLeaseRequest>},
    {"/troupe.kv.v1.LeaseService/Describe", Filter<kv1::DescribeLeaseRequest>},
    {"/troupe.kv.v1.LeaseService/List", Filter<kv1::ListLeasesRequest>},
    {"/troupe.kv.v1.LockService/Acquire", Filter<kv1::AcquireLockRequest>},
    {"/troupe.kv.v1.LockService/Release", Filter<kv1::ReleaseLockRequest>},
    {"/troupe.kv.v1.LockService/Observe", Filter<kv1::ObserveLockRequest>},
    {"/troupe.actor.v1.ActorService/Lookup", Filter<actor1::LookupRequest>},
    {"/troupe.actor.v1.ActorService/Ask", Filter<actor1::Call>},
    {"/troupe.actor.v1.ActorService/Tell", Filter<actor1::Call>},
    {"/troupe.actor.v1.ActorService/Connect", Filter<actor1::ClientFrames>},
    {"/troupe.actor.v1.VirtualActorService/ListVirtualActors", Filter<actor1::ListVirtualActorsRequest>},
    {"/troupe.actor.v1.VirtualActorService/DescribeActor", Filter<actor1::DescribeActorRequest>},
    {"/troupe.actor.v1.VirtualActorService/ReadEvents", Filter<actor1::ReadEventsRequest>},
    {"/troupe.actor.v1.VirtualActorService/ListDeadLetters", Filter<actor1::ListDeadLettersRequest>},
};

}  // namespace

RequestFilter FindRequestFilter(std::string_view operation) {
  const auto* found = std::ranges::find(kFilters, operation, &std::pair<std::string_view, RequestFilter>::first);
  return found == std::end(kFilters) ? nullptr : found->second;
}

bool FilterSetsOwner(std::string_view operation) { return operation.starts_with("/troupe.kv.v1.LeaseService/"); }

}  // namespace troupe
