#include "server/etcd/gateway_exchange.h"

#include <optional>
#include <utility>

#include "kvstore/etcd/model/errors.h"

namespace troupe::etcd {
namespace {

// Both are below HttpServer::kMaxTime, so that the client gets an error instead of a closed connection.
constexpr Duration kGatewayCallTimeout = absl::Seconds(20);
constexpr Duration kGatewayResponseTimeout = absl::Seconds(25);
// A message may be larger than all that an HttpStream holds.
constexpr size_t kGatewayPieceBytes = 32 << 10;

}  // namespace

class GatewayCall final : public WebSocketCall {
 public:
  GatewayCall(std::shared_ptr<WebSocketCaller> caller, const RpcMethod& method, const HttpRequest& request)
      : WebSocketCall(std::move(caller), /*id=*/0, method, /*traceparent=*/"", /*tracestate=*/"", request.body.size()),
        requires_leader_(request.Header("grpc-metadata-hasleader") == "true") {}

  bool requires_leader() const override { return requires_leader_; }
  // The service limits the unread bytes of all watches, so it must see the JSON too.
  size_t untaken() const override {
    MutexLock lock(line_mutex_);
    return WebSocketCall::untaken() + line_.size();
  }
  bool Recall() override {
    MutexLock lock(line_mutex_);
    return !std::exchange(line_, {}).empty();
  }

  // A watch's response. After a recall it is the same one, and continues where it stopped.
  void SetLine(std::string line) {
    MutexLock lock(line_mutex_);
    line_ = std::move(line);
  }
  // Empty if there is no line.
  std::string TakePiece() {
    MutexLock lock(line_mutex_);
    if (line_.empty()) return "";
    std::string piece = line_.substr(sent_, kGatewayPieceBytes);
    sent_ = (sent_ + piece.size()) % line_.size();
    if (sent_ == 0) std::string().swap(line_);
    return piece;
  }
  bool is_mid_line() const {
    MutexLock lock(line_mutex_);
    return sent_ > 0;
  }

 private:
  const bool requires_leader_;
  mutable Mutex line_mutex_;
  std::string line_ TROUPE_GUARDED_BY(line_mutex_);
  size_t sent_ TROUPE_GUARDED_BY(line_mutex_) = 0;
};

GatewayExchange::GatewayExchange(const GatewayRoute& route, std::shared_ptr<WebSocketCaller> caller,
                                 HttpServer::Respond respond, MethodStats& stats)
    : route_(route), caller_(std::move(caller)), respond_(std::move(respond)), stats_(stats) {}

GatewayExchange::~GatewayExchange() {
  caller_->Disconnect();
  if (call_ == nullptr) return;
  call_->MarkGone();
  stats_.Count(route_.rpc, outcome_, EventLoop::Now() - started_);
}

absl::Status GatewayExchange::Start(const RpcMethod& method, const HttpRequest& request) {
  CallBudget::Share& share = caller_->share();
  if (!share.Take(Held::kCalls, 1) || !share.Take(Held::kRequestBytes, request.body.size())) return kTooManyRequests();
  const absl::StatusOr<std::vector<std::string>> messages = route_.ParseRequests(request.body);
  if (!messages.ok()) return messages.status();
  const auto call = std::make_shared<GatewayCall>(caller_, method, request);
  const auto cancel = [call] { call->Fail(absl::CancelledError("the client has closed its connection")); };
  if (route_.waits() && !request.hold(cancel)) return kTooManyRequests();
  if (request.accepts_chunks) chunks_ = HttpStream::Chunks::kOwn;
  call_ = call;
  call_->Begin(route_.streams() || route_.waits() ? absl::InfiniteDuration() : kGatewayCallTimeout);
  if (route_.takes_many()) {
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
    if (!route_.waits() && waited >= kGatewayResponseTimeout) call_->Fail(kTimedOut());
  } else if (http_stream_->gone() || !http_stream_->drained()) {
    if (waited >= HttpServer::kMaxTime) http_stream_->End();
    return !http_stream_->gone();
  }
  while (!SendPiece()) {
    caller_->share().Give(Held::kAnswerBytes, std::exchange(line_charge_, 0));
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
  return true;
}

void GatewayExchange::Drain() {
  if (route_.kind == GatewayRoute::Kind::kWatch) rpc_stream_->Drain();
  if (route_.waits()) call_->Fail(absl::UnavailableError("this node is stopping"));
}

absl::Status GatewayExchange::Append(const std::string& serialized) {
  absl::StatusOr<std::string> line = route_.PrintResponse(serialized);
  if (!line.ok()) return line.status();
  if (route_.kind == GatewayRoute::Kind::kServerStream && line->size() > kGatewayPieceBytes) {
    // Only for watches does the service limit the unread bytes.
    if (!caller_->share().Take(Held::kAnswerBytes, line->size())) return kTooManyRequests();
    line_charge_ = line->size();
  }
  if (route_.goes_on()) {
    call_->SetLine(Framed(*line));
  } else {
    json_ = std::move(json_) + *std::move(line);
  }
  return absl::OkStatus();
}

std::string GatewayExchange::Framed(const std::string& line) const {
  return chunks_ == HttpStream::Chunks::kOwn ? HttpStream::Chunk(line) : line;
}

bool GatewayExchange::SendPiece() {
  const std::string piece = call_->TakePiece();
  if (piece.empty()) return false;
  if (http_stream_ == nullptr) {
    HttpAnswer answer = GatewaySuccess("");
    answer.stream = http_stream_ = std::make_shared<HttpStream>(chunks_);
    SendAnswer(std::move(answer));
  }
  http_stream_->Send(piece);
  http_stream_->WhenTaken([caller = caller_] { caller->MarkReady(0); });
  waiting_since_ = EventLoop::Now();
  return true;
}

void GatewayExchange::Finish(const absl::Status& status) {
  outcome_ = status.code();
  if (call_->is_mid_line()) return http_stream_->End();
  if (!status.ok()) {
    HttpAnswer failure = route_.Failure(status);
    if (http_stream_ == nullptr && json_.empty()) return SendAnswer(std::move(failure));
    json_ += failure.body;
  }
  if (http_stream_ == nullptr) return SendAnswer(GatewaySuccess(std::move(json_)));
  if (!json_.empty()) http_stream_->Send(Framed(json_));
  http_stream_->Finish();
}

void GatewayExchange::SendAnswer(HttpAnswer answer) {
  // Unlike RespondWith, this does not copy the body.
  respond_([answer = std::move(answer)]() mutable { return std::move(answer); });
}

}  // namespace troupe::etcd
