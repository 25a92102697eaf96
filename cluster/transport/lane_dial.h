// One attempt to reach a peer: resolves its name, tries its addresses in turn, and chooses the protocol.
//
// A lane with a LaneDialer falls back to the TCP framing if the peer lacks the gRPC service. Gossip then reaches a node
// of any release, and can find that release too old.
//
// Where TLS is optional, the dial first asks in plaintext whether the peer has it. So a certificate error never leads
// to plaintext. gRPC does not tell why a
// handshake has failed, so after a failure the dial repeats the handshake with the TCP framing to learn the cause.
#ifndef TROUPE_CLUSTER_TRANSPORT_LANE_DIAL_H_
#define TROUPE_CLUSTER_TRANSPORT_LANE_DIAL_H_

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/transport/lane_connection.h"

namespace troupe {

// The farewell after the answer to kWho. Release 0.7 dials by TCP after the first.
inline constexpr char kFarewellOfTcpLane[] = "that was all";
inline constexpr char kFarewellOfGrpcLane[] = "this lane prefers gRPC";
// A node with TLS answers a kWho that has this text with only this farewell. Other nodes ignore the text.
inline constexpr char kTlsQuestion[] = "TLS?";
inline constexpr char kFarewellOfTlsNode[] = "this node has TLS";
// A kWho with this text and a peer's address after it asks where that peer is. A node that is connected with the peer
// ends its answer with this farewell and the IP address after it.
inline constexpr char kLocationQuestion[] = "where is ";
inline constexpr char kFarewellWithLocation[] = "it is at ";

// It has no timeout of its own. Start may be called on any thread; everything else runs on the lane's loop.
class LaneDial final : public LaneConnection::Listener, public std::enable_shared_from_this<LaneDial> {
 public:
  // Receives the connection and the peer's first messages, or an error as in Listener::OnEnd.
  using Done = std::function<void(absl::StatusOr<std::shared_ptr<LaneConnection>>, std::vector<LaneMessage>&)>;

  struct Options {
    LaneDialer* dialer = nullptr;     // null for the TCP framing
    const TlsContext* tls = nullptr;  // null for plaintext
    bool tls_optional = false;        // a peer without TLS is dialled in plaintext
  };

  // `first` is the message that the peer is to answer.
  LaneDial(Lane lane, EventLoop& loop, Options options, LaneMessage first, Done done);

  void Start(const std::string& host_port, const std::shared_ptr<EventLoop>& loop);
  // Closes what the dial still owns. `done` is not called afterwards.
  void Cancel();
  // The IP address that has answered, once `done` has got a connection.
  std::string ip() const;

 private:
  void OnMessages(std::vector<LaneMessage>& messages) override;
  void OnWritable() override {}
  void OnEnd(const absl::Status& status) override;

  // Receives the messages of an answer, which are at least one.
  using Answered = std::function<void(const absl::StatusOr<std::vector<LaneMessage>>&)>;

  // Dials the first of the remaining addresses.
  void TryAddress();
  void Connect(bool use_dialer);
  // Sends kWho on a connection of its own, with the TCP framing.
  void Ask(const TlsContext* tls, const char* text, Answered answered);
  void AskForTls();
  void AskForCause(const absl::Status& vague);
  void OnAddressFailed(const absl::Status& status);
  void DropConnections();
  void Fail(const absl::Status& status);

  const Lane lane_;
  EventLoop& loop_;
  const Options options_;
  const LaneMessage first_;
  Done done_;  // null once called or cancelled
  std::deque<SocketAddress> addresses_;
  const TlsContext* tls_ = nullptr;  // for the current address
  std::shared_ptr<LaneConnection> connection_;
  std::shared_ptr<LaneDial> question_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_LANE_DIAL_H_
