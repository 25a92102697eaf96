// The transport of real nodes: TCP connections to and from the node's one port, which it shares with gRPC.
//
// Two nodes hold one connection for each lane that they use, in both directions. The node that sends first dials it. If
// two dials cross, that of the node with the smaller address stays. The way of one frame: Send, lane_queue.h (where
// frames wait), lane_links.h (the choice of the stream, and the rules of dialling), lane_connection.h (the bytes), and
// then the same back up to FrameReceiver::OnFrame.
//
// A connection uses the framing of lane_socket.h, which every lane accepts, or is a gRPC stream. This module does not
// depend on gRPC: server/peer plugs it in through SetDialer and AcceptConnection. Both can run over mutual TLS.
#ifndef TROUPE_CLUSTER_TRANSPORT_TCP_TRANSPORT_H_
#define TROUPE_CLUSTER_TRANSPORT_TCP_TRANSPORT_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cluster/transport/event_loop.h"
#include "cluster/transport/lane_stats.h"
#include "cluster/transport/node_port.h"
#include "cluster/transport/transport.h"

namespace troupe {

class LaneConnection;
class LaneDialer;

// The order of a life: Listen, Accept, SetAddress, Start; Stop, ClosePort, destruction.
//   Threads: two, or three where there are twelve processors, and those of the dialers. Callbacks come on these
//            threads and must be short. They may call Send and Disconnect, but not Stop.
//   Order:   OnLost may come before the Send that it is about has returned. It comes after OnFrame of all that was
//            received.
//   Limits:  1,024 peers, beyond which Send and connections are refused; 256 streams a lane that have not said hello,
//            which they must within 2 s; lane_queue.h says how much may wait. A dial fails after 1 s, or 2 s with
//            TLS. After a failed dial Send answers kUnavailable with the reason at once, for 100 ms at first and for at
//            most 1 s.
class TcpTransport final : public Transport {
 public:
  // `threads` as above if it is 0.
  explicit TcpTransport(unsigned threads = 0);
  ~TcpTransport() override;

  // Turns TLS on, unless `tls` is null. Handshakes get a thread of their own. Must be called before Listen.
  void SetTls(std::shared_ptr<TlsContext> tls);

  // Takes the port, where connections wait until Accept; see NodePort.
  absl::Status Listen(const std::string& host_port);
  // The host:port that was taken.
  const std::string& port() const;
  // Accepts connections. Those that carry no lane go to `take_other`, with the bytes that they have said.
  void Accept(NodePort::TakeOther take_other);
  // The same, but also for TLS clients, which Accept closes.
  void AcceptClients(NodePort::ClientHandler on_client);
  // The loop whose thread calls `take_other`. It ends with this object.
  const std::shared_ptr<EventLoop>& port_loop() const;
  void ClosePort();
  NodePort::Refused refused() const;

  // Makes `lane` dial with `dialer`, and with the TCP framing only if the peer needs it. Must be called before Start.
  void SetDialer(Lane lane, std::unique_ptr<LaneDialer> dialer);
  // Takes over a connection that a peer has opened through another server. Must be called on the lane's loop.
  void AcceptConnection(Lane lane, std::shared_ptr<LaneConnection> connection);
  const std::shared_ptr<EventLoop>& lane_loop(Lane lane) const;

  // `address` is the host:port that this node advertises, by which peers know it; `name` is for people.
  void SetAddress(std::string address, std::string name);

  // Replaces the limit on what may wait for each peer and lane (lane_queue.h). Must be called before Start.
  void SetMaxQueuedBytes(size_t bytes);

  void Start(FrameReceiver& receiver) override;

  // Closes all connections to peers without OnLost, and takes no new ones.
  void Stop() override;

  // Besides the errors that the interface names: kUnavailable shortly after a failed dial, before Start and after Stop;
  // kInvalidArgument for a frame to this node itself.
  absl::StatusOr<uint64_t> Send(const std::string& peer, Lane lane, std::string frame) override;
  bool Append(const std::string& peer, Lane lane, uint64_t frame, std::string_view bytes) override;
  void Disconnect(const std::string& peer) override;
  std::string WhyUnreached(const std::string& peer) const override;
  std::string RedialFailedLanes(const std::string& peer) override;

  LaneStats Stats(Lane lane) const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_TCP_TRANSPORT_H_
