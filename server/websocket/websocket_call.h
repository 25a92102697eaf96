// One call on a WebSocket. Its handler queues serialized responses on any thread, and the connection's thread takes
// them out. etcd's JSON gateway queues its responses in the same way.
#ifndef TROUPE_SERVER_WEBSOCKET_WEBSOCKET_CALL_H_
#define TROUPE_SERVER_WEBSOCKET_WEBSOCKET_CALL_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "cluster/tls/remote_peer.h"
#include "server/rpc/call_budget.h"
#include "server/rpc/rpc_call.h"
#include "server/websocket/websocket_stats.h"

namespace troupe {

// What the calls of all connections share. Like WebSocketCaller, it lives as long as a handler holds a call.
struct WebSocketLedger {
  WebSocketLedger(Amounts limits, Amounts min_shares) : budget(limits, min_shares) {}

  CallBudget budget;
  WebSocketStats stats;
  std::atomic<size_t> unary_calls = 0;  // that are with their handlers
};

// What the calls of one connection share. Thread-safe.
class WebSocketCaller {
 public:
  // `wake` is called under a lock when TakeReady has something new, and must only schedule that.
  WebSocketCaller(std::shared_ptr<WebSocketLedger> ledger, RemotePeer peer, std::string authorization,
                  std::function<void()> wake)
      : ledger_(std::move(ledger)),
        peer_(std::move(peer)),
        authorization_(std::move(authorization)),
        share_(ledger_->budget, peer_.address),
        wake_(std::move(wake)) {}

  WebSocketLedger& ledger() { return *ledger_; }
  const RemotePeer& peer() const { return peer_; }
  const std::string& authorization() const { return authorization_; }
  CallBudget::Share& share() { return share_; }
  uint64_t partial_reads() const { return partial_reads_; }
  void CountPartialRead() { ++partial_reads_; }

  void MarkReady(uint64_t id);
  std::vector<uint64_t> TakeReady();
  // `wake` is not called any more.
  void Disconnect();

 private:
  const std::shared_ptr<WebSocketLedger> ledger_;
  const RemotePeer peer_;
  const std::string authorization_;
  CallBudget::Share share_;
  std::atomic<uint64_t> partial_reads_ = 0;
  Mutex mutex_;
  std::function<void()> wake_ TROUPE_GUARDED_BY(mutex_);
  std::vector<uint64_t> ready_ TROUPE_GUARDED_BY(mutex_);
};

class WebSocketCall : public RpcCall {
 public:
  // What goes into one frame, or a callback of WhenTaken that is due.
  struct Output {
    std::optional<std::string> message;
    std::optional<absl::Status> status;
    size_t charged = 0;  // the taker gives these bytes back to the caller's share, as charged_kind()
    std::function<void()> when_taken;
  };

  // Takes over one Held::kCalls and `request_bytes` of the caller's share.
  WebSocketCall(std::shared_ptr<WebSocketCaller> caller, uint64_t id, const RpcMethod& method, std::string traceparent,
                std::string tracestate, size_t request_bytes);
  ~WebSocketCall() override;

  absl::Duration timeout() const override { return timeout_; }
  bool gone() const override { return gone_; }
  const RemotePeer& peer() const override { return caller_->peer(); }
  const std::string& authorization() const override { return caller_->authorization(); }
  std::string_view traceparent() const override { return traceparent_; }
  std::string_view tracestate() const override { return tracestate_; }
  uint64_t partial_reads() const override { return caller_->partial_reads(); }
  void Send(const google::protobuf::MessageLite& message) override;
  void SendBytes(std::string_view serialized) override { Queue(std::string(serialized)); }
  size_t untaken() const override { return untaken_; }
  void WhenTaken(std::function<void()> then) override;
  void KeepUntilOver(std::shared_ptr<void> work) override;
  void Finish(const absl::Status& status, const google::protobuf::MessageLite* message) override;

  // The rest is for the connection's thread.
  bool has_one_response() const { return kind_ == RpcMethod::Kind::kUnary || kind_ == RpcMethod::Kind::kLongPoll; }
  Held charged_kind() const { return has_one_response() ? Held::kAnswerBytes : Held::kStreamBytes; }
  bool ended() const;

  // To be called before the handler gets the call.
  void Begin(absl::Duration timeout);
  // Ends the call in place of its handler. Returns false if it had ended before.
  bool Fail(const absl::Status& status);
  // Nothing if there is nothing to do. The call is marked ready when that changes, except by `window_open`.
  std::optional<Output> Next(bool window_open);
  // Drops what is queued, and releases the handler's work.
  void MarkGone();

 private:
  struct Response {
    std::string serialized;
    size_t charged = 0;
  };

  void Queue(std::string serialized);
  bool Push(std::string serialized) TROUPE_REQUIRES(mutex_);
  Response Pop() TROUPE_REQUIRES(mutex_);
  bool End(const absl::Status& status) TROUPE_REQUIRES(mutex_);
  void Signal() TROUPE_REQUIRES(mutex_);
  void HandlerDone() TROUPE_REQUIRES(mutex_);
  void ReleaseShare() TROUPE_REQUIRES(mutex_);

  const std::shared_ptr<WebSocketCaller> caller_;
  const uint64_t id_;
  const RpcMethod::Kind kind_;
  const absl::Status reply_dropped_;
  const std::string traceparent_;
  const std::string tracestate_;
  const size_t request_bytes_;
  absl::Duration timeout_ = absl::InfiniteDuration();
  std::atomic<bool> gone_ = false;
  std::atomic<size_t> untaken_ = 0;

  mutable Mutex mutex_;
  std::list<Response> queue_ TROUPE_GUARDED_BY(mutex_);
  std::optional<absl::Status> status_ TROUPE_GUARDED_BY(mutex_);
  std::function<void()> when_taken_ TROUPE_GUARDED_BY(mutex_);
  std::shared_ptr<void> work_ TROUPE_GUARDED_BY(mutex_);
  bool signaled_ TROUPE_GUARDED_BY(mutex_) = false;
  // Such a call keeps its share, or a client could start any number of calls by cancelling each.
  bool awaits_response_ TROUPE_GUARDED_BY(mutex_) = false;
  bool holds_share_ TROUPE_GUARDED_BY(mutex_) = true;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_WEBSOCKET_WEBSOCKET_CALL_H_
