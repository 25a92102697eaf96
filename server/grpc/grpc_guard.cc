#include "server/grpc/grpc_guard.h"

#include <glog/logging.h>
#include <google/protobuf/message.h>

#include <iterator>
#include <string_view>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/call_status.h"
#include "proto/rpc_status.h"
#include "server/api/filter_parts.h"
#include "server/rpc/observed_call.h"

namespace troupe {

// The checks of one method. After a failed check the call has been finished with the error.
class GrpcGuard::Method {
 public:
  Method(AccessControl& access, std::string_view path, const ApiMethod& row, RpcMethod::Kind kind)
      : access_(access), operation_{path, row.rule}, handler_(row.handler), kind_(kind) {}

  absl::StatusOr<Principal> Admit(const RpcCall& call) const {
    return access_.Admit(operation_, call.peer(), BearerToken(call.authorization()));
  }

  // Calls `deliver` with the principal and with what the service may have of the message. `lasting` is checked too,
  // and the message may add to it. `begun` says that the service has the message already.
  template <typename Deliver>
  bool Check(RpcCall& call, const absl::StatusOr<Principal>& principal, const std::string& message,
             std::vector<LastingAccess>& lasting, Deliver deliver, bool begun = false) const {
    if (!principal.ok()) return Deny(call, begun ? Interrupted(principal.status()) : AsRefusal(principal.status()));
    const bool owns = operation_.rule.sets_owner && !principal->user->name.empty();
    if (handler_.filter == nullptr || (principal->unrestricted() && !owns)) {
      deliver(*principal, message);
      return true;
    }
    const FilterContext context{access_, *principal, operation_.name, &call, &lasting};
    for (const auto& [kind, target] : lasting) {
      if (const absl::Status kept = NeedForCall(context, kind, target); !kept.ok()) return Deny(call, kept);
    }
    const absl::StatusOr<std::string> allowed = Filter(context, message);
    if (!allowed.ok()) return Deny(call, begun ? WithUnknownDelivery(allowed.status()) : allowed.status());
    deliver(*principal, *allowed);
    return true;
  }

  std::shared_ptr<RpcCall> Audited(const std::shared_ptr<RpcCall>& call, const Principal& principal,
                                   const std::string& request) const {
    if (operation_.rule.audit == AccessRule::Audit::kDenials) return call;
    const std::string summary = operation_.rule.audit == AccessRule::Audit::kAction ? Summarize(request) : "";
    return std::make_shared<ObservedCall>(
        call, [&access = access_, operation = operation_, principal, summary](const absl::Status& outcome) {
          access.RecordCall(principal, operation, summary, outcome);
        });
  }

 private:
  // The service gets the serialization of what was checked, so it cannot read the message in another way.
  absl::StatusOr<std::string> Filter(const FilterContext& context, const std::string& message) const {
    const std::unique_ptr<google::protobuf::Message> request(handler_.request->New());
    if (!request->ParseFromString(message)) {
      return absl::InvalidArgumentError(absl::StrCat("the request is not a valid ", request->GetTypeName()));
    }
    if (absl::Status status = handler_.filter(context, *request); !status.ok()) return status;
    return request->SerializeAsString();
  }

  std::string Summarize(const std::string& message) const {
    constexpr size_t kMaxSummarizedBytes = 64 << 10;
    if (message.size() > kMaxSummarizedBytes) return "(too large to show)";
    const std::unique_ptr<google::protobuf::Message> request(handler_.request->New());
    if (!request->ParseFromString(message)) return "";
    request->DiscardUnknownFields();
    return request->ShortDebugString();
  }

  // A filter's denial says that nothing was delivered, but a worker may be running the task by now.
  absl::Status WithUnknownDelivery(const absl::Status& denial) const {
    if (kind_ == RpcMethod::Kind::kStream || kind_ == RpcMethod::Kind::kWatch || !CallErrorOf(denial)) return denial;
    return WithCallError(absl::PermissionDeniedError("the caller lost its permission during the call"),
                         actor::v1::CallError::DENIED, actor::v1::CallError::MAYBE_DELIVERED);
  }

  // Clients take an error of the admission for a refusal, and would send the tasks or the message again.
  absl::Status Interrupted(const absl::Status& reason) const {
    const std::string_view operation = operation_.name;
    if (!operation.ends_with("/Submit") && !operation.ends_with("/PublishAcked")) return reason;
    using actor::v1::CallError;
    return WithCallError(absl::Status(reason.code(), reason.message()),
                         absl::IsUnavailable(reason) ? CallError::HOST_UNAVAILABLE : CallError::DENIED,
                         CallError::MAYBE_DELIVERED);
  }

  bool Deny(RpcCall& call, const absl::Status& reason) const {
    // A stream's unanswered calls may have been done. The empty message tells the client that it was admitted, and
    // UNAVAILABLE would tell it that nothing was done.
    const bool stream = kind_ == RpcMethod::Kind::kStream;
    if (stream) call.SendBytes("");
    call.Finish(stream && absl::IsUnavailable(reason) ? absl::CancelledError(reason.message()) : reason);
    return false;
  }

  AccessControl& access_;
  const GuardedOperation operation_;
  const ApiHandler& handler_;
  const RpcMethod::Kind kind_;
};

class GrpcGuard::Stream final : public RpcStream {
 public:
  Stream(GrpcGuard& guard, std::shared_ptr<const Method> method, std::shared_ptr<RpcCall> call,
         std::unique_ptr<RpcStream> service)
      : guard_(guard), method_(std::move(method)), call_(std::move(call)), service_(std::move(service)) {}

  void Take(const std::string& message) override {
    if (denied_) return;
    const bool was_open = !lasting_.empty();
    const auto deliver = [&](const Principal& principal, const std::string& allowed) {
      // A client that sends nothing more must lose its stream too.
      if (!was_open && !lasting_.empty()) guard_.Track({method_, call_, "", principal.user, lasting_});
      service_->Take(allowed);
    };
    denied_ = !method_->Check(*call_, method_->Admit(*call_), message, lasting_, deliver);
  }
  void CallerEnded() override { service_->CallerEnded(); }
  void Drain() override { service_->Drain(); }

 private:
  GrpcGuard& guard_;
  const std::shared_ptr<const Method> method_;
  const std::shared_ptr<RpcCall> call_;
  const std::unique_ptr<RpcStream> service_;
  std::vector<LastingAccess> lasting_;
  bool denied_ = false;
};

absl::Status GrpcGuard::Admit(const std::string& path, const RemotePeer& peer, const std::string& authorization) {
  if (IsEtcdPath(path)) {
    return absl::UnimplementedError(
        "this port serves Troupe's native API; start the node with --etcd-listen=HOST:PORT, and connect to that port");
  }
  if (access_.mode() == TlsMode::kOff) return absl::OkStatus();
  const GuardedOperation operation = path == kWebSocketHello.name ? kWebSocketHello : OperationOfRpc(path);
  return access_.Admit(operation, peer, BearerToken(authorization)).status();
}

void GrpcGuard::Wrap(std::map<std::string, RpcMethod>& methods) {
  for (auto& [path, method] : methods) WrapMethod(path, method);
}

void GrpcGuard::WrapMethod(const std::string& path, RpcMethod& method) {
  const auto row = ApiMethods().find(path);
  CHECK(row != ApiMethods().end()) << path << " has no row in server/api/";
  const AccessRule rule = row->second->rule;
  const auto guarded = std::make_shared<const Method>(access_, row->first, *row->second, method.kind);
  // What these two allow cannot be revoked, so Admit is enough.
  if (rule.who == AccessRule::Who::kAnyone || rule.who == AccessRule::Who::kNode) return;
  if (access_.mode() == TlsMode::kOff && rule.audit == AccessRule::Audit::kDenials) return;
  if (method.kind == RpcMethod::Kind::kStream) {
    method.open = [this, guarded, open = std::move(method.open)](const std::shared_ptr<RpcCall>& call) {
      Track({guarded, call, ""});
      return std::make_unique<Stream>(*this, guarded, call, open(call));
    };
    return;
  }
  const bool streams = method.kind == RpcMethod::Kind::kWatch || method.waits();
  method.handle = [this, guarded, streams, handle = std::move(method.handle)](const std::shared_ptr<RpcCall>& call,
                                                                              const std::string& message) {
    std::vector<LastingAccess> none;
    guarded->Check(*call, guarded->Admit(*call), message, none,
                   [&](const Principal& principal, const std::string& allowed) {
                     if (streams) Track({guarded, call, allowed, principal.user});
                     handle(guarded->Audited(call, principal, allowed), allowed);
                   });
  };
}

void GrpcGuard::Track(OpenStream stream) {
  MutexLock lock(mutex_);
  streams_.push_back(std::move(stream));
}

void GrpcGuard::RecheckStreams() {
  std::vector<OpenStream> streams;
  {
    MutexLock lock(mutex_);
    streams.swap(streams_);
  }
  // A connection may have thousands of watches. Their caller is authenticated once, and their requests are checked
  // again only when the policy has changed.
  struct Caller {
    std::shared_ptr<RpcCall> call;  // owns what the key refers to
    absl::StatusOr<Principal> principal;
  };
  std::map<std::tuple<const RemotePeer*, const Method*, std::string_view>, Caller> callers;
  for (OpenStream& stream : streams) {
    const std::shared_ptr<RpcCall> call = stream.call.lock();
    if (call == nullptr || call->gone()) continue;
    const auto [caller, is_new] = callers.try_emplace({&call->peer(), stream.method.get(), call->authorization()});
    if (is_new) caller->second = {call, stream.method->Admit(*call)};
    const absl::StatusOr<Principal>& principal = caller->second.principal;
    if (principal.ok() && principal->user == stream.user) continue;
    const auto keep = [&stream](const Principal& allowed, const std::string&) { stream.user = allowed.user; };
    if (!stream.method->Check(*call, principal, stream.request, stream.lasting, keep, /*begun=*/true))
      stream.call.reset();
  }
  std::erase_if(streams, [](const OpenStream& stream) {
    const std::shared_ptr<RpcCall> call = stream.call.lock();
    return call == nullptr || call->gone();
  });
  MutexLock lock(mutex_);
  streams_.insert(streams_.end(), std::make_move_iterator(streams.begin()), std::make_move_iterator(streams.end()));
}

}  // namespace troupe
