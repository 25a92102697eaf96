#include "cluster/transport/tcp_transport.h"

#include <glog/logging.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <future>
#include <random>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/executor/processors.h"
#include "cluster/transport/event_loop.h"
#include "cluster/transport/lane_hello.h"
#include "cluster/transport/lane_links.h"
#include "cluster/transport/tcp_connection.h"

namespace troupe {
namespace {

constexpr unsigned kProcessorsPerThread = 4;
constexpr unsigned kFewestThreads = 2;
constexpr unsigned kMostThreads = 3;

// A ping waits for nothing: a node that is overloaded must not seem dead. With a third thread, a snapshot holds up
// neither Raft nor actors.
size_t ThreadOf(Lane lane) {
  switch (lane) {
    case Lane::kControl:
    case Lane::kBeats:
      return 0;
    case Lane::kRaft:
    case Lane::kActors:
      return 1;
    case Lane::kBulk:
      break;
  }
  return 2;
}

}  // namespace

class TcpTransport::Impl {
 public:
  explicit Impl(unsigned threads) {
    const auto proven = std::make_shared<ProvenRuns>();
    const auto locations = std::make_shared<PeerLocations>();
    for (unsigned i = 0; i < threads; ++i) loops.push_back(std::make_shared<EventLoop>("peer_loop"));
    for (int i = 0; i < kLanes; ++i) {
      const Lane lane = static_cast<Lane>(i);
      lanes[static_cast<size_t>(i)] = std::make_unique<LaneLinks>(lane, LoopOf(lane), proven, locations);
    }
    port = std::make_unique<NodePort>(LoopOf(Lane::kActors));
  }
  // Tasks refer to the lanes, so the threads end first.
  ~Impl() {
    if (handshake_loop != nullptr) handshake_loop->Stop();
    for (const auto& loop : loops) loop->Stop();
  }

  const std::shared_ptr<EventLoop>& LoopOf(Lane lane) const {
    return loops[std::min(ThreadOf(lane), loops.size() - 1)];
  }
  LaneLinks& Of(Lane lane) const { return *lanes[static_cast<size_t>(lane)]; }

  std::vector<std::shared_ptr<EventLoop>> loops;
  std::array<std::unique_ptr<LaneLinks>, kLanes> lanes;
  // With TLS the port runs here, so that a burst of handshakes does not delay Raft.
  std::shared_ptr<EventLoop> handshake_loop;
  std::unique_ptr<NodePort> port;
  LaneHello self;
};

TcpTransport::TcpTransport(unsigned threads)
    : impl_(std::make_unique<Impl>(threads > 0
                                       ? threads
                                       : std::clamp(static_cast<unsigned>(AvailableProcessors()) / kProcessorsPerThread,
                                                    kFewestThreads, kMostThreads))) {}

TcpTransport::~TcpTransport() = default;

void TcpTransport::SetTls(std::shared_ptr<TlsContext> tls) {
  if (tls == nullptr) return;
  CHECK(port().empty()) << "SetTls comes before Listen";
  for (const auto& lane : impl_->lanes) lane->SetTls(tls);
  impl_->handshake_loop = std::make_shared<EventLoop>("handshake_loop");
  impl_->port = std::make_unique<NodePort>(impl_->handshake_loop, std::move(tls));
}

absl::Status TcpTransport::Listen(const std::string& host_port) { return impl_->port->Listen(host_port); }

const std::string& TcpTransport::port() const { return impl_->port->address(); }

void TcpTransport::Accept(NodePort::TakeOther take_other) {
  AcceptClients([take = std::move(take_other)](AcceptedConnection client) {
    if (client.tls == nullptr) return take(client.fd, std::move(client.first_bytes));
    close(client.fd);
  });
}

void TcpTransport::AcceptClients(NodePort::ClientHandler on_client) {
  if (impl_->handshake_loop != nullptr) {
    const auto handler = std::make_shared<NodePort::ClientHandler>(std::move(on_client));
    on_client = [loop = port_loop(), handler](AcceptedConnection client) {
      loop->Post([handler, client = std::move(client)]() mutable { (*handler)(std::move(client)); });
    };
  }
  impl_->port->AcceptConnections(
      [impl = impl_.get()](AcceptedConnection peer, Lane lane) {
        impl->LoopOf(lane)->Post([impl, peer = std::move(peer), lane]() mutable {
          impl->Of(lane).Accept(AcceptTcp(std::move(peer), *impl->LoopOf(lane)));
        });
      },
      std::move(on_client));
}

const std::shared_ptr<EventLoop>& TcpTransport::port_loop() const { return impl_->LoopOf(Lane::kActors); }

void TcpTransport::ClosePort() {
  impl_->port->Close();
  if (impl_->handshake_loop == nullptr) return;
  // Waits for the clients that are on their way to the handler.
  std::promise<void> delivered;
  port_loop()->Post([&delivered] { delivered.set_value(); });
  delivered.get_future().wait();
}

NodePort::Refused TcpTransport::refused() const { return impl_->port->refused(); }

void TcpTransport::SetDialer(Lane lane, std::unique_ptr<LaneDialer> dialer) {
  impl_->Of(lane).SetDialer(std::move(dialer));
}

void TcpTransport::SetMaxQueuedBytes(size_t bytes) {
  for (const auto& lane : impl_->lanes) lane->SetMaxQueuedBytes(bytes);
}

void TcpTransport::AcceptConnection(Lane lane, std::shared_ptr<LaneConnection> connection) {
  impl_->Of(lane).Accept(std::move(connection));
}

const std::shared_ptr<EventLoop>& TcpTransport::lane_loop(Lane lane) const { return impl_->LoopOf(lane); }

void TcpTransport::SetAddress(std::string address, std::string name) {
  std::random_device chance;
  std::string run;
  for (int i = 0; i < 4; ++i) absl::StrAppend(&run, absl::Hex(chance(), absl::kZeroPad8));
  impl_->self = {std::move(address), std::move(run), std::move(name)};
}

void TcpTransport::Start(FrameReceiver& receiver) {
  CHECK(!impl_->self.address.empty()) << "SetAddress comes before Start";
  for (const auto& lane : impl_->lanes) lane->Start(impl_->self, receiver);
}

void TcpTransport::Stop() {
  for (const auto& lane : impl_->lanes) lane->Stop();
}

absl::StatusOr<uint64_t> TcpTransport::Send(const std::string& peer, Lane lane, std::string frame) {
  return impl_->Of(lane).Send(peer, std::move(frame));
}

bool TcpTransport::Append(const std::string& peer, Lane lane, uint64_t frame, std::string_view bytes) {
  return impl_->Of(lane).Append(peer, frame, bytes);
}

void TcpTransport::Disconnect(const std::string& peer) {
  impl_->Of(Lane::kControl).Disconnect(peer);
  impl_->Of(Lane::kActors).Disconnect(peer);
}

std::string TcpTransport::WhyUnreached(const std::string& peer) const {
  return impl_->Of(Lane::kControl).WhyUnreached(peer);
}

std::string TcpTransport::RedialFailedLanes(const std::string& peer) {
  std::string reason;
  for (const Lane lane : {Lane::kRaft, Lane::kActors, Lane::kBulk}) {
    if (std::string failure = impl_->Of(lane).RedialIfFailed(peer); !failure.empty()) reason = std::move(failure);
  }
  return reason;
}

LaneStats TcpTransport::Stats(Lane lane) const { return impl_->Of(lane).Stats(); }

}  // namespace troupe
