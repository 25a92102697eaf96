#include "server/api/restore_guard.h"

#include <memory>
#include <string>
#include <utility>

#include "kvstore/store/routes.h"
#include "proto/rpc_status.h"
#include "server/api/session_stream.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {
namespace {

absl::Status RestoringError() {
  return absl::UnavailableError("the cluster serves no data until its restore has finished; see `troupe status`");
}

// A stream may have been opened before the restore began.
class StreamDuringRestore final : public RpcStream {
 public:
  StreamDuringRestore(const Routes& routes, bool is_session, std::shared_ptr<RpcCall> call,
                      std::unique_ptr<RpcStream> service)
      : routes_(routes), is_session_(is_session), call_(std::move(call)), service_(std::move(service)) {}

  void Take(const std::string& message) override {
    if (ended_) return;
    if (!routes_.restoring()) return service_->Take(message);
    if (kv::v1::SessionRequest request; is_session_ && request.ParseFromString(message)) {
      return RejectSessionCalls(*call_, request, RestoringError());
    }
    // Without NotApplied, because the stream's earlier messages may have had an effect.
    ended_ = true;
    call_->Finish(RestoringError());
  }
  void CallerEnded() override { service_->CallerEnded(); }
  void Drain() override { service_->Drain(); }

 private:
  const Routes& routes_;
  const bool is_session_;
  const std::shared_ptr<RpcCall> call_;
  const std::unique_ptr<RpcStream> service_;
  bool ended_ = false;
};

}  // namespace

absl::Status CheckRestored(const Routes& routes, const AccessRule& rule) {
  return rule.who == AccessRule::Who::kGranted && routes.restoring() ? AsRefusal(RestoringError()) : absl::OkStatus();
}

void GuardDuringRestore(const Routes& routes, const AccessRule& rule, RpcMethod& method) {
  if (rule.who != AccessRule::Who::kGranted) return;
  if (method.kind == RpcMethod::Kind::kStream) {
    const bool is_session = method.cut_off == WhenCutOff::kSession;
    method.open = [&routes, is_session, open = std::move(method.open)](const std::shared_ptr<RpcCall>& call) {
      return std::make_unique<StreamDuringRestore>(routes, is_session, call, open(call));
    };
    return;
  }
  method.handle = [&routes, handle = std::move(method.handle)](const auto& call, const std::string& request) {
    routes.restoring() ? call->Finish(AsRefusal(RestoringError())) : handle(call, request);
  };
}

}  // namespace troupe
