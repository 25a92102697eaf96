// KvService.Session as an RPC stream.
#ifndef TROUPE_SERVER_API_SESSION_STREAM_H_
#define TROUPE_SERVER_API_SESSION_STREAM_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "kvstore/service/kv_session.h"
#include "server/rpc/reconnect_rounds.h"
#include "server/rpc/rpc_call.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {

// Fails each call of the request with the code and message of `reason`, so the client knows that nothing was written.
void RejectSessionCalls(RpcCall& call, const kv::v1::SessionRequest& request, const absl::Status& reason);

class SessionStream final : public RpcStream {
 public:
  SessionStream(KvService& service, const std::shared_ptr<SessionBudget>& budget, const ReconnectRounds& rounds,
                const std::shared_ptr<RpcCall>& call);

  void Take(const std::string& message) override;
  void CallerEnded() override;
  // Rejects new calls, and ends the stream once those in flight are answered.
  void Drain() override;

 private:
  const ReconnectRounds& rounds_;
  const uint64_t opened_in_round_ = rounds_.current();
  const std::shared_ptr<RpcCall> call_;
  // Shared with the session, which may end on any thread and after this object.
  const std::shared_ptr<std::atomic<bool>> draining_ = std::make_shared<std::atomic<bool>>(false);
  const std::shared_ptr<KvSession> session_;
  bool caller_ended_ = false;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_API_SESSION_STREAM_H_
