#include "server/grpc/join_guard.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "proto/rpc_status.h"
#include "server/api/session_stream.h"
#include "server/node/quarantine.h"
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
    // The SDKs take a stream that ends with UNAVAILABLE for a restart, and reconnect to the same node.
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

// Drains a stream at its first message in quarantine, so that it starts no more calls.
class StreamOnProbation final : public RpcStream {
 public:
  StreamOnProbation(const Quarantine& quarantine, std::unique_ptr<RpcStream> service)
      : quarantine_(quarantine), service_(std::move(service)) {}

  void Take(const std::string& message) override {
    if (quarantine_.active()) Drain();
    service_->Take(message);
  }
  void CallerEnded() override { service_->CallerEnded(); }
  void Drain() override {
    if (!std::exchange(draining_, true)) service_->Drain();
  }

 private:
  const Quarantine& quarantine_;
  const std::unique_ptr<RpcStream> service_;
  bool draining_ = false;
};

}  // namespace

void JoinGuard::SetRejection(absl::Status rejection) {
  const MutexLock lock(mutex_);
  rejection_ = AsRefusal(std::move(rejection));
  rejecting_ = !rejection_.ok();
}

absl::Status JoinGuard::Check() const {
  if (!rejecting_) return quarantine_ == nullptr ? absl::OkStatus() : quarantine_->Check();
  const MutexLock lock(mutex_);
  return rejection_;
}

bool JoinGuard::OnProbation() const { return quarantine_ != nullptr && !quarantine_->established(); }

void JoinGuard::EndWaitingCalls() {
  std::vector<std::weak_ptr<RpcCall>> calls;
  {
    const MutexLock lock(mutex_);
    waiting_.MoveTo(calls);
  }
  // Without the details, which would say that the call has had no effect.
  const absl::Status error = absl::UnavailableError(Check().message());
  for (const std::weak_ptr<RpcCall>& each : calls) {
    if (const std::shared_ptr<RpcCall> call = each.lock()) call->Finish(error);
  }
}

void JoinGuard::Wrap(RpcMethod& method) {
  if (method.kind == RpcMethod::Kind::kStream) {
    const bool session = method.cut_off == WhenCutOff::kSession;
    method.open = [this, session, open = std::move(method.open)](const auto& call) -> std::unique_ptr<RpcStream> {
      const absl::Status status = Check();
      if (status.ok() && OnProbation()) return std::make_unique<StreamOnProbation>(*quarantine_, open(call));
      if (status.ok()) return open(call);
      if (session) return std::make_unique<RejectedSession>(call, status);
      call->Finish(status);
      return std::make_unique<RejectedStream>();
    };
  } else {
    const bool waits = method.waits() || method.kind == RpcMethod::Kind::kWatch;
    method.handle = [this, waits, handle = std::move(method.handle)](const auto& call, const std::string& message) {
      if (const absl::Status status = Check(); !status.ok()) return call->Finish(status);
      handle(call, message);
      if (!waits || !OnProbation()) return;
      const MutexLock lock(mutex_);
      waiting_.Add(call);
    };
  }
}

}  // namespace troupe
