#include "server/grpc/join_guard.h"

#include <memory>
#include <string>
#include <utility>

#include "proto/rpc_status.h"
#include "server/api/session_stream.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {
namespace {

// Fails each call of the first request, so the client knows that nothing was written, and then closes the stream.
class RejectedSession final : public RpcStream {
 public:
  RejectedSession(std::shared_ptr<RpcCall> call, absl::Status rejection)
      : call_(std::move(call)), rejection_(std::move(rejection)) {}

  void Take(const std::string& message) override {
    kv::v1::SessionRequest request;
    if (call_ != nullptr && request.ParseFromString(message)) RejectSessionCalls(*call_, request, rejection_);
    Close();
  }
  void CallerEnded() override { Close(); }
  void Drain() override { Close(); }

 private:
  void Close() {
    if (call_ == nullptr) return;
    // Released clients take a stream that ends with UNAVAILABLE for a restart, and reconnect to the same node.
    std::exchange(call_, nullptr)->Finish(absl::FailedPreconditionError("waiting to join a cluster"));
  }

  std::shared_ptr<RpcCall> call_;  // null once closed
  const absl::Status rejection_;
};

// Stands in for a stream whose call has been finished already.
class RejectedStream final : public RpcStream {
 public:
  void Take(const std::string&) override {}
  void CallerEnded() override {}
};

}  // namespace

void JoinGuard::SetRejection(absl::Status rejection) {
  const MutexLock lock(mutex_);
  rejection_ = AsRefusal(std::move(rejection));
  rejecting_ = !rejection_.ok();
}

absl::Status JoinGuard::Check() const {
  if (!rejecting_) return absl::OkStatus();
  const MutexLock lock(mutex_);
  return rejection_;
}

void JoinGuard::Wrap(const std::string& name, RpcMethod& method) const {
  if (method.kind == RpcMethod::Kind::kStream) {
    const bool session = name == "/troupe.kv.v1.KvService/Session";
    method.open = [this, session, open = std::move(method.open)](const auto& call) -> std::unique_ptr<RpcStream> {
      const absl::Status status = Check();
      if (status.ok()) return open(call);
      if (session) return std::make_unique<RejectedSession>(call, status);
      call->Finish(status);
      return std::make_unique<RejectedStream>();
    };
  } else {
    method.handle = [this, handle = std::move(method.handle)](const auto& call, const std::string& message) {
      if (const absl::Status status = Check(); !status.ok()) return call->Finish(status);
      handle(call, message);
    };
  }
}

}  // namespace troupe
