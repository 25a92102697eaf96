#include "server/etcd/gateway_exchange.h"

#include <atomic>
#include <optional>
#include <string_view>
#include <utility>

#include "kvstore/etcd/model/errors.h"

namespace troupe::etcd {
namespace {

// Both are below HttpServer::kMaxTime, so that the client gets an error instead of a closed connection.
constexpr Duration kGatewayCallTimeout = absl::Seconds(20);
constexpr Duration kGatewayResponseTimeout = absl::Seconds(25);
// The service ends a stalled watch to get its memory back.
constexpr Duration kEndedWatchTimeout = absl::Seconds(1);
// A message may be larger than all that an HttpStream holds.
constexpr size_t kGatewayPieceBytes = 32 << 10;

}  // namespace

class GatewayCall final : public WebSocketCall {
 public:
  GatewayCall(std::shared_ptr<WebSocketCaller> caller, const RpcMethod& method, const HttpRequest& request)
      : WebSocketCall(std::move(caller), /*id=*/0, method, /*traceparent=*/"", /*tracestate=*/"", request.body.size()),
        requires_leader_(request.Header("grpc-metadata-hasleader") == "true") {}

  bool requires_leader() const override { return requires_leader_; }
  // The service limits the unread bytes of all watches, and ends stalled ones, so it must see the JSON too.
  size_t untaken() const override { return WebSocketCall::untaken() + unsent_json_; }
  void set_unsent_json(size_t bytes) { unsent_json_ = bytes; }

 private:
  const bool requires_leader_;
  std::atomic<size_t> unsent_json_ = 0;
};

GatewayExchange::GatewayExchange(const GatewayRoute& route, std::shared_ptr<WebSocketCaller> caller,
                                 HttpServer::Respond respond)
    : route_(route), caller_(std::move(caller)), respond_(std::move(respond)) {}

GatewayExchange::~GatewayExchange() {
  caller_->Disconnect();
  if (call_ != nullptr) call_->MarkGone();
}

absl::Status GatewayExchange::Start(const RpcMethod& method, const HttpRequest& request) {
  CallBudget::Share& share = caller_->share();
  if (!share.Take(Held::kCalls, 1) || !share.Take(Held::kRequestBytes, request.body.size())) return kTooManyRequests();
  const absl::StatusOr<std::vector<std::string>> messages = route_.ParseRequests(request.body);
  if (!messages.ok()) return messages.status();
  call_ = std::make_shared<GatewayCall>(caller_, method, request);
  call_->Begin(route_.streams() ? absl::InfiniteDuration() : kGatewayCallTimeout);
  if (route_.streams()) {
    rpc_stream_ = method.open(call_);
    for (const std::string& message : *messages) rpc_stream_->Take(message);
    rpc_stream_->CallerEnded();
  } else {
    method.handle(call_, messages->front());
  }
  return absl::OkStatus();
}

bool GatewayExchange::Advance() {
  caller_->TakeReady();
  const Duration waited = EventLoop::Now() - waiting_since_;
  if (http_stream_ == nullptr) {
    if (waited >= kGatewayResponseTimeout) call_->Fail(kTimedOut());
  } else if (http_stream_->gone() || !http_stream_->drained()) {
    if (waited >= (call_->ended() ? kEndedWatchTimeout : HttpServer::kMaxTime)) http_stream_->End();
    return !http_stream_->gone();
  }
  while (json_.empty() || route_.kind != GatewayRoute::Kind::kWatch) {
    call_->set_unsent_json(0);
    if (when_sent_ != nullptr) std::exchange(when_sent_, nullptr)();
    std::optional<WebSocketCall::Output> output = call_->Next(/*window_open=*/true);
    if (!output.has_value()) return true;
    caller_->share().Give(call_->charged_kind(), output->charged);
    when_sent_ = std::move(output->when_taken);
    // A status that comes with a message comes again after it.
    if (output->message.has_value()) {
      output->status = Append(*output->message);
      if (output->status->ok()) continue;
    }
    if (output->status.has_value()) {
      Finish(*output->status);
      return false;
    }
  }
  SendPiece();
  return true;
}

void GatewayExchange::Drain() {
  if (route_.kind == GatewayRoute::Kind::kWatch) rpc_stream_->Drain();
}

absl::Status GatewayExchange::Append(const std::string& serialized) {
  absl::StatusOr<std::string> line = route_.PrintResponse(serialized);
  if (!line.ok()) return line.status();
  json_ = std::move(json_) + *std::move(line);
  return absl::OkStatus();
}

void GatewayExchange::SendPiece() {
  if (http_stream_ == nullptr) {
    HttpAnswer answer = GatewaySuccess("");
    answer.stream = http_stream_ = std::make_shared<HttpStream>();
    SendAnswer(std::move(answer));
  }
  call_->set_unsent_json(json_.size() - sent_);
  http_stream_->Send(std::string_view(json_).substr(sent_, kGatewayPieceBytes));
  http_stream_->WhenTaken([caller = caller_] { caller->MarkReady(0); });
  waiting_since_ = EventLoop::Now();
  sent_ += kGatewayPieceBytes;
  if (sent_ < json_.size()) return;
  std::string().swap(json_);
  sent_ = 0;
}

void GatewayExchange::Finish(const absl::Status& status) {
  if (!status.ok()) {
    HttpAnswer failure = route_.Failure(status);
    if (http_stream_ == nullptr && json_.empty()) return SendAnswer(std::move(failure));
    json_ += failure.body;
  }
  if (http_stream_ == nullptr) return SendAnswer(GatewaySuccess(std::move(json_)));
  http_stream_->Send(json_);
  http_stream_->Finish();
}

void GatewayExchange::SendAnswer(HttpAnswer answer) {
  // Unlike RespondWith, this does not copy the body.
  respond_([answer = std::move(answer)]() mutable { return std::move(answer); });
}

}  // namespace troupe::etcd
