#include "cluster/transport/lane_dial.h"

#include <utility>

#include "cluster/transport/tcp_connection.h"

namespace troupe {
namespace {

// Well below the 250 ms that a ping may wait for its connection.
constexpr Duration kAskOverTcpAfter = absl::Milliseconds(50);

}  // namespace

LaneDial::LaneDial(Lane lane, EventLoop& loop, LaneDialer* dialer, LaneMessage first, Done done)
    : lane_(lane), loop_(loop), dialer_(dialer), first_(std::move(first)), done_(std::move(done)) {}

void LaneDial::Start(const std::string& host_port, const std::shared_ptr<EventLoop>& loop) {
  Resolve(host_port, loop, [weak = weak_from_this()](absl::StatusOr<std::vector<SocketAddress>> addresses) {
    const auto self = weak.lock();
    if (self == nullptr || self->done_ == nullptr) return;
    if (!addresses.ok()) return self->Fail(absl::NotFoundError(addresses.status().message()));
    self->addresses_.assign(addresses->begin(), addresses->end());
    self->Connect(/*use_dialer=*/true);
  });
}

void LaneDial::Cancel() {
  done_ = nullptr;
  DropConnections();
}

void LaneDial::Connect(bool use_dialer) {
  DropConnections();
  if (use_dialer && dialer_ != nullptr) {
    connection_ = dialer_->Dial(addresses_.front(), first_, loop_);
    loop_.PostAfter(kAskOverTcpAfter, [weak = weak_from_this(), dialled = std::weak_ptr(connection_)] {
      const auto self = weak.lock();
      if (self != nullptr && self->connection_ != nullptr && self->connection_ == dialled.lock()) self->AskOverTcp();
    });
  } else {
    absl::StatusOr<std::shared_ptr<LaneConnection>> connection = DialTcp(addresses_.front(), lane_, first_, loop_);
    if (!connection.ok()) return OnEnd(connection.status());
    connection_ = *std::move(connection);
  }
  connection_->SetListener(weak_from_this());
}

void LaneDial::AskOverTcp() {
  const auto answered = [this](const absl::StatusOr<std::shared_ptr<LaneConnection>>& connection,
                               const std::vector<LaneMessage>& messages) {
    if (!connection.ok()) return;
    (*connection)->Shutdown();
    const LaneMessage& last = messages.back();
    if (last.kind == LaneMessage::Kind::kFarewell && last.bytes == kFarewellOfTcpLane) Connect(/*use_dialer=*/false);
  };
  question_ = std::make_shared<LaneDial>(lane_, loop_, nullptr, LaneMessage{LaneMessage::Kind::kWho, ""}, answered);
  question_->addresses_ = {addresses_.front()};
  question_->Connect(/*use_dialer=*/false);
}

void LaneDial::OnMessages(std::vector<LaneMessage>& messages) {
  std::shared_ptr<LaneConnection> connection = std::exchange(connection_, nullptr);
  connection->SetListener({});
  DropConnections();
  std::exchange(done_, nullptr)(std::move(connection), messages);
}

void LaneDial::OnEnd(const absl::Status& status) {
  if (absl::IsUnimplemented(status)) return Connect(/*use_dialer=*/false);
  if (!absl::IsNotFound(status) || addresses_.size() == 1) return Fail(status);
  addresses_.pop_front();
  Connect(/*use_dialer=*/true);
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
