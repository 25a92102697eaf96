#include "server/websocket/websocket_call.h"

#include <google/protobuf/message_lite.h>

#include "server/rpc/overload_errors.h"

namespace troupe {
namespace {

// A call may always queue this much, so the reply to a write is never dropped.
constexpr size_t kUnchargedBytes = 4 << 10;
// What a queued response costs besides its bytes. An empty one must count as untaken too.
constexpr size_t kResponseOverhead = 64;

}  // namespace

void WebSocketCaller::MarkReady(uint64_t id) {
  MutexLock lock(mutex_);
  if (wake_ == nullptr) return;
  ready_.push_back(id);
  if (ready_.size() == 1) wake_();
}

std::vector<uint64_t> WebSocketCaller::TakeReady() {
  MutexLock lock(mutex_);
  return std::exchange(ready_, {});
}

void WebSocketCaller::Disconnect() {
  MutexLock lock(mutex_);
  wake_ = nullptr;
}

WebSocketCall::WebSocketCall(std::shared_ptr<WebSocketCaller> caller, uint64_t id, const RpcMethod& method,
                             std::string traceparent, std::string tracestate, size_t request_bytes)
    : caller_(std::move(caller)),
      id_(id),
      kind_(method.kind),
      reply_dropped_(method.reply_dropped),
      traceparent_(std::move(traceparent)),
      tracestate_(std::move(tracestate)),
      request_bytes_(request_bytes) {}

WebSocketCall::~WebSocketCall() {
  MutexLock lock(mutex_);
  HandlerDone();
  ReleaseShare();
}

void WebSocketCall::Send(const google::protobuf::MessageLite& message) { Queue(message.SerializeAsString()); }

void WebSocketCall::Queue(std::string serialized) {
  MutexLock lock(mutex_);
  if (gone_ || status_.has_value()) return;
  if (!Push(std::move(serialized))) End(TooManyAnswers());
  Signal();
}

void WebSocketCall::WhenTaken(std::function<void()> then) {
  MutexLock lock(mutex_);
  if (gone_) return;
  when_taken_.swap(then);
  Signal();
}

void WebSocketCall::KeepUntilOver(std::shared_ptr<void> work) {
  MutexLock lock(mutex_);
  if (!gone_) work_ = std::move(work);
}

void WebSocketCall::Finish(const absl::Status& status, const google::protobuf::MessageLite* message) {
  const bool has_response = message != nullptr && status.ok() && !gone_;
  std::string response = has_response ? message->SerializeAsString() : "";
  MutexLock lock(mutex_);
  if (has_response && !gone_ && !status_.has_value() && !Push(std::move(response))) {
    End(reply_dropped_.ok() ? TooManyAnswers() : reply_dropped_);
  }
  End(status);
  HandlerDone();
  if (gone_) ReleaseShare();
}

bool WebSocketCall::ended() const {
  MutexLock lock(mutex_);
  return status_.has_value();
}

void WebSocketCall::Begin(absl::Duration timeout) {
  timeout_ = timeout;
  MutexLock lock(mutex_);
  awaits_response_ = has_one_response();
  if (kind_ == RpcMethod::Kind::kUnary) ++caller_->ledger().unary_calls;
}

bool WebSocketCall::Fail(const absl::Status& status) {
  MutexLock lock(mutex_);
  return End(status);
}

std::optional<WebSocketCall::Output> WebSocketCall::Next(bool window_open) {
  MutexLock lock(mutex_);
  Output output;
  if (window_open && !queue_.empty()) {
    Response response = Pop();
    output.message = std::move(response.serialized);
    output.charged = response.charged;
  }
  if (queue_.empty()) output.status = status_;
  if (queue_.empty() && !status_.has_value()) output.when_taken.swap(when_taken_);
  signaled_ = output.message.has_value() || output.status.has_value() || output.when_taken != nullptr;
  if (!signaled_) return std::nullopt;
  return output;
}

void WebSocketCall::MarkGone() {
  // Declared before the lock, so that they are destroyed without it.
  std::function<void()> when_taken;
  std::shared_ptr<void> work;
  MutexLock lock(mutex_);
  gone_ = true;
  when_taken.swap(when_taken_);
  work.swap(work_);
  while (!queue_.empty()) caller_->share().Give(charged_kind(), Pop().charged);
  if (!awaits_response_) ReleaseShare();
}

bool WebSocketCall::Push(std::string serialized) {
  const size_t size = serialized.size() + kResponseOverhead;
  const size_t charged = untaken_ + serialized.size() <= kUnchargedBytes ? 0 : size;
  if (charged > 0 && !caller_->share().Take(charged_kind(), charged)) return false;
  untaken_ += size;
  caller_->ledger().stats.queued_bytes += size;
  queue_.push_back({std::move(serialized), charged});
  return true;
}

WebSocketCall::Response WebSocketCall::Pop() {
  Response response = std::move(queue_.front());
  queue_.pop_front();
  const size_t size = response.serialized.size() + kResponseOverhead;
  untaken_ -= size;
  caller_->ledger().stats.queued_bytes -= size;
  return response;
}

bool WebSocketCall::End(const absl::Status& status) {
  if (gone_ || status_.has_value()) return false;
  status_ = status;
  Signal();
  return true;
}

void WebSocketCall::Signal() {
  if (!std::exchange(signaled_, true)) caller_->MarkReady(id_);
}

void WebSocketCall::HandlerDone() {
  if (std::exchange(awaits_response_, false) && kind_ == RpcMethod::Kind::kUnary) --caller_->ledger().unary_calls;
}

void WebSocketCall::ReleaseShare() {
  if (!std::exchange(holds_share_, false)) return;
  caller_->share().Give(Held::kCalls, 1);
  caller_->share().Give(Held::kRequestBytes, request_bytes_);
}

}  // namespace troupe
