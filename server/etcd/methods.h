// The table of etcd's RPCs, with one row for each, as in server/api/. gRPC and the JSON gateway both serve it.
//
// Read next: method_guard.h, which calls the rows.
#ifndef TROUPE_SERVER_ETCD_METHODS_H_
#define TROUPE_SERVER_ETCD_METHODS_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "actor/base/time.h"
#include "kvstore/etcd/etcd_service.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/validation.h"
#include "server/api/api.h"
#include "server/etcd/key_needs.h"

namespace troupe::etcd {

class Authenticator;
class PasswordChecker;
class RecipeRunner;

// An admitted call. It is valid until the handler returns.
struct EtcdCall {
  const ApiBackend& backend;
  const std::shared_ptr<RpcCall>& rpc;
  GuardedOperation operation;
  const Principal& principal;
  std::string keyspace;
  // Counts the queued renewals of all the node's KeepAlive streams.
  const std::shared_ptr<std::atomic<size_t>>& pending_renewals;
  RecipeRunner& recipes;
  const Authenticator& authenticator;
  PasswordChecker& passwords;
  // For a call that waits, ParseRequest stores its keys here, so that they are checked again when its user changes.
  KeyNeeds* lasting_needs = nullptr;
  // For a stream or a call that waits, to be called before it sends data. If the users have changed, it checks the
  // caller again, as the guard does periodically. False if the call has ended. Thread-safe, and it may be kept.
  std::function<bool()> still_admitted;

  // For a request that writes, renews or revokes. It restricts a user with ranges to the leases of its own keys.
  KeyspaceCaller writer() const;
};

KeyspaceCaller WriterIn(const std::string& keyspace, const Principal& principal);

// Whether a user with ranges may read and write these keys. A denial is audited.
bool AllowsKeys(AccessControl& access, std::string_view operation, const Principal& principal, const KeyNeeds& needs);

// Only for a request that names no key. Finishes the call if it returns false.
bool ParseUnchecked(const EtcdCall& call, const std::string& bytes, google::protobuf::MessageLite& request);

// Also checks the request's keys against the caller's ranges. Finishes the call if it returns false.
template <typename Request>
bool ParseRequest(const EtcdCall& call, const std::string& bytes, Request& request) {
  if (!ParseUnchecked(call, bytes, request)) return false;
  if (call.lasting_needs != nullptr) *call.lasting_needs = KeyNeedsOf(request);
  if (!call.principal.user->IsLimitedToRanges()) return true;
  if (AllowsKeys(call.backend.access, call.operation.name, call.principal, KeyNeedsOf(request))) return true;
  absl::Status refusal;
  // As in etcd, a malformed request is reported as such, whoever sends it.
  if constexpr (requires { Validate(request); }) refusal = Validate(request);
  call.rpc->Finish(refusal.ok() ? kPermissionDenied() : refusal);
  return false;
}

// A call without a deadline gets the longest time, because Kubernetes sets none for its largest lists.
Duration TimeoutFor(const EtcdCall& call);

// A callback for EtcdService that finishes the call with `response` under the result's header, or with its error.
template <typename Response>
auto ReplyWithHeader(std::shared_ptr<RpcCall> rpc, Response response) {
  return [rpc = std::move(rpc), response = std::move(response)](const auto& result) mutable {
    if (result.ok()) *response.mutable_header() = result->header();
    rpc->Finish(result.status(), &response);
  };
}

// The service's side of a bidirectional stream.
class EtcdStream {
 public:
  virtual ~EtcdStream() = default;

  // The caller's ranges may have changed. Unlike the other functions, any thread may call it.
  virtual void SetCaller(const Principal& principal) = 0;
  virtual void Take(const std::string& message) = 0;
  virtual void CallerEnded() = 0;
};

// What a caller needs for a method, besides the keys that its request names.
enum class MethodNeeds {
  kNothing,
  kLoginUnderTls,  // as in etcd, an anonymous caller may use it; but not if the node requires TLS
  kRead,           // a keyspace
  kWrite,          // a keyspace that is not read-only
  // The same two for methods about the whole keyspace, which a user with ranges may not call.
  kReadAll,
  kWriteAll,
  kRoot,
};

struct EtcdMethod {
  MethodNeeds needs;
  void (*serve)(const EtcdCall&, const std::string& request) = nullptr;
  std::unique_ptr<EtcdStream> (*open)(const EtcdCall&) = nullptr;  // in place of `serve`, for a stream
  RpcMethod options = {};
  AccessRule::Audit audit = AccessRule::Audit::kDenials;
};

// By their paths, such as "/etcdserverpb.KV/Range".
const std::map<std::string, EtcdMethod>& EtcdMethods();

// The error for any other path, which says what to use instead.
absl::Status UnsupportedMethod(const std::string& path);

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_METHODS_H_
