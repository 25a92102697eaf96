#include "cluster/transport/lane_dial.h"

#include <utility>

#include "cluster/transport/ip_address.h"
#include "cluster/transport/tcp_connection.h"

namespace troupe {
namespace {

bool EndsWithFarewell(const std::vector<LaneMessage>& messages, std::string_view text) {
  return messages.back().kind == LaneMessage::Kind::kFarewell && messages.back().bytes == text;
}

}  // namespace

LaneDial::LaneDial(Lane lane, EventLoop& loop, Options options, LaneMessage first, Done done)
    : lane_(lane), loop_(loop), options_(options), first_(std::move(first)), done_(std::move(done)) {}

void LaneDial::Start(const std::string& host_port, const std::shared_ptr<EventLoop>& loop) {
  Resolve(host_port, loop, [weak = weak_from_this()](absl::StatusOr<std::vector<SocketAddress>> addresses) {
    const auto self = weak.lock();
    if (self == nullptr || self->done_ == nullptr) return;
    if (!addresses.ok()) return self->Fail(absl::NotFoundError(addresses.status().message()));
    self->addresses_.assign(addresses->begin(), addresses->end());
    self->TryAddress();
  });
}

void LaneDial::Cancel() {
  done_ = nullptr;
  DropConnections();
}

std::string LaneDial::ip() const { return IpAddressOf(addresses_.front().storage); }

void LaneDial::TryAddress() {
  tls_ = options_.tls;
  if (tls_ != nullptr && options_.tls_optional) return AskForTls();
  Connect(/*use_dialer=*/true);
}

void LaneDial::Connect(bool use_dialer) {
  DropConnections();
  if (use_dialer && options_.dialer != nullptr) {
    connection_ = options_.dialer->Dial(addresses_.front(), tls_, first_, loop_);
  } else {
    absl::StatusOr<std::shared_ptr<LaneConnection>> connection =
        DialTcp(addresses_.front(), tls_, lane_, first_, loop_);
    if (!connection.ok()) return OnAddressFailed(connection.status());
    connection_ = *std::move(connection);
  }
  connection_->SetListener(weak_from_this());
}

void LaneDial::Ask(const TlsContext* tls, const char* text, Answered answered) {
  Done done = [weak = weak_from_this(), answered = std::move(answered)](
                  const absl::StatusOr<std::shared_ptr<LaneConnection>>& connection,
                  std::vector<LaneMessage>& messages) {
    if (connection.ok()) (*connection)->Shutdown();
    // Keeps this dial alive, also if the answer ends it.
    const auto self = weak.lock();
    if (self != nullptr) connection.ok() ? answered(messages) : answered(connection.status());
  };
  const auto question = std::make_shared<LaneDial>(lane_, loop_, Options{.tls = tls},
                                                   LaneMessage{LaneMessage::Kind::kWho, text}, std::move(done));
  question_ = question;
  question->addresses_ = {addresses_.front()};
  question->TryAddress();
}

void LaneDial::AskForTls() {
  DropConnections();
  Ask(nullptr, kTlsQuestion, [this](const absl::StatusOr<std::vector<LaneMessage>>& answer) {
    if (!answer.ok()) return OnAddressFailed(answer.status());
    if (EndsWithFarewell(*answer, kFarewellOfTlsNode)) return Connect(/*use_dialer=*/true);
    // Any other farewell without a hello, such as that of a stopping node, says nothing about TLS.
    if (answer->front().kind != LaneMessage::Kind::kHello) return Fail(absl::UnavailableError(""));
    tls_ = nullptr;
    Connect(/*use_dialer=*/true);
  });
}

void LaneDial::AskForCause(const absl::Status& vague) {
  DropConnections();
  Ask(tls_, "", [this, vague](const absl::StatusOr<std::vector<LaneMessage>>& answer) {
    OnAddressFailed(answer.ok() || answer.status().message().empty() ? vague : answer.status());
  });
}

void LaneDial::OnMessages(std::vector<LaneMessage>& messages) {
  std::shared_ptr<LaneConnection> connection = std::exchange(connection_, nullptr);
  connection->SetListener({});
  DropConnections();
  std::exchange(done_, nullptr)(std::move(connection), messages);
}

void LaneDial::OnEnd(const absl::Status& status) {
  if (connection_->protocol() == LaneProtocol::kTcp || absl::IsPermissionDenied(status)) return OnAddressFailed(status);
  if (absl::IsUnimplemented(status)) return Connect(/*use_dialer=*/false);
  tls_ != nullptr ? AskForCause(status) : OnAddressFailed(status);
}

void LaneDial::OnAddressFailed(const absl::Status& status) {
  if (!absl::IsNotFound(status) || addresses_.size() == 1) return Fail(status);
  addresses_.pop_front();
  TryAddress();
}

void LaneDial::DropConnections() {
  if (const auto question = std::exchange(question_, nullptr)) question->Cancel();
  if (const auto connection = std::exchange(connection_, nullptr)) {
    connection->SetListener({});
    connection->Shutdown();
  }
}

void LaneDial::Fail(const absl::Status& status) {
  DropConnections();
  std::vector<LaneMessage> none;
  std::exchange(done_, nullptr)(status, none);
}

}  // namespace troupe
