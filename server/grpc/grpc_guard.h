// Puts the access check in front of gRPC methods, whose services know nothing of it.
#ifndef TROUPE_SERVER_GRPC_GRPC_GUARD_H_
#define TROUPE_SERVER_GRPC_GRPC_GUARD_H_

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "server/access/access_control.h"
#include "server/api/api.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

// Thread-safe. It must outlive the server that has the methods.
class GrpcGuard {
 public:
  explicit GrpcGuard(AccessControl& access) : access_(access) {}

  // For RpcServer::SetAdmission, which applies it to every call before its body is read.
  absl::Status Admit(const std::string& path, const RemotePeer& peer, const std::string& authorization);

  // Makes the methods check each message, and audit what their rules say. Every method must have a rule.
  void Wrap(std::map<std::string, RpcMethod>& methods);

  // Ends the open streams whose callers have lost their access. To be called at least once a second.
  void RecheckStreams();

 private:
  class Method;
  class Stream;
  struct OpenStream {
    std::shared_ptr<const Method> method;
    std::weak_ptr<RpcCall> call;
    std::string request;  // empty for a bidirectional stream, whose messages are checked as they come
    std::shared_ptr<const AuthUser> user = nullptr;  // whose permissions allowed the request
    std::vector<LastingAccess> lasting = {};
  };

  void WrapMethod(const std::string& path, RpcMethod& method);
  void Track(OpenStream stream);

  AccessControl& access_;
  Mutex mutex_;
  std::vector<OpenStream> streams_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_GRPC_GUARD_H_
