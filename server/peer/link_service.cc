// The serving side of LinkService.
#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "cluster/transport/lane_connection.h"
#include "server/peer/grpc_links.h"
#include "server/peer/link_wire.h"

namespace troupe {
namespace {

// Above this many unsent bytes, further frames stay in the lane's queue.
constexpr size_t kMaxUnsentBytes = 64 << 10;

class ServedConnection final : public LaneConnection, public std::enable_shared_from_this<ServedConnection> {
 public:
  explicit ServedConnection(std::shared_ptr<RpcCall> call) : call_(std::move(call)) {}

  LaneProtocol protocol() const override { return LaneProtocol::kGrpc; }
  const RemotePeer& peer() const override { return call_->peer(); }
  void SetListener(std::weak_ptr<Listener> listener) override { listener_ = std::move(listener); }
  void Add(LaneMessage::Kind kind, std::string_view bytes) override { batch_.Add(kind, bytes); }

  bool Flush() override {
    if (!batch_.bytes().empty()) call_->SendBytes(batch_.bytes());
    batch_.Clear();
    return call_->untaken() <= kMaxUnsentBytes;
  }

  void AwaitWritable() override {
    call_->WhenTaken([weak = weak_from_this()] {
      const auto self = weak.lock();
      if (const auto listener = self == nullptr ? nullptr : self->listener_.lock()) listener->OnWritable();
    });
  }

  void EndWrites() override { Shutdown(); }
  void Shutdown() override {
    if (!finished_.exchange(true)) call_->Finish(absl::OkStatus());
  }

  void Receive(const std::string& batch) {
    const auto listener = listener_.lock();
    if (listener == nullptr) return;
    if (const absl::Status status = ReadLinkBatch(batch, messages_); !status.ok()) return End(status);
    if (!messages_.empty()) listener->OnMessages(messages_);
    messages_.clear();
  }

  void End(const absl::Status& status) {
    if (const auto listener = std::exchange(listener_, {}).lock()) listener->OnEnd(status);
  }

 private:
  const std::shared_ptr<RpcCall> call_;
  LinkBatchWriter batch_;
  std::atomic<bool> finished_{false};
  // Only the loop's thread uses these.
  std::weak_ptr<Listener> listener_;
  std::vector<LaneMessage> messages_;
};

// The server owns this, and the transport owns the connection. Either may end first.
class LinkStream final : public RpcStream {
 public:
  explicit LinkStream(std::shared_ptr<ServedConnection> connection) : connection_(std::move(connection)) {}
  ~LinkStream() override { connection_->End(absl::UnavailableError("")); }

  void Take(const std::string& message) override { connection_->Receive(message); }
  void CallerEnded() override { connection_->End(absl::UnavailableError("")); }

 private:
  const std::shared_ptr<ServedConnection> connection_;
};

}  // namespace

std::map<std::string, RpcMethod> LinkMethods(TcpTransport& transport) {
  std::map<std::string, RpcMethod> methods;
  for (int i = 0; i < kLanes; ++i) {
    const auto lane = static_cast<Lane>(i);
    const auto open = [&transport, lane](const std::shared_ptr<RpcCall>& call) -> std::unique_ptr<RpcStream> {
      auto connection = std::make_shared<ServedConnection>(call);
      transport.AcceptConnection(lane, connection);
      return std::make_unique<LinkStream>(std::move(connection));
    };
    methods[LinkMethodName(lane)] = {
        .kind = RpcMethod::Kind::kStream, .open = open, .peer_loop = transport.lane_loop(lane)};
  }
  return methods;
}

}  // namespace troupe
