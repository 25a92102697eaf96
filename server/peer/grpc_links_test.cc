// Two transports on loopback, joined by real gRPC streams.
#include "server/peer/grpc_links.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <malloc.h>
#include <sys/socket.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <future>
#include <thread>

#include "absl/strings/str_cat.h"
#include "cluster/transport/tcp_transport_test_node.h"
#include "server/peer/link_wire.h"
#include "server/rpc/rpc_server.h"
#include "troupe/internal/v1/link.pb.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Kind = LaneMessage::Kind;

constexpr std::array kAllLanes = {Lane::kControl, Lane::kRaft, Lane::kActors, Lane::kBulk, Lane::kBeats};

enum class GrpcService {
  kServed,
  kMissing,  // answers LinkService with UNIMPLEMENTED
  kSilent,   // leaves gRPC connections unanswered
};

class PeerNode final : public FrameReceiver {
 public:
  explicit PeerNode(GrpcService service = GrpcService::kServed, const std::string& listen = "127.0.0.1:0",
                    const std::string& advertised = "")
      : server_({}, service == GrpcService::kServed ? LinkMethods(transport_) : std::map<std::string, RpcMethod>()) {
    if (service == GrpcService::kServed) DialWithGrpc(transport_, {kAllLanes.begin(), kAllLanes.end()});
    CHECK(transport_.Listen(listen).ok());
    transport_.SetAddress(advertised.empty() ? address() : advertised, "test");
    transport_.Start(*this);
    transport_.Accept([this, service](int fd, const std::string& first_bytes) {
      if (service != GrpcService::kSilent) return server_.Serve(fd, first_bytes, transport_.port_loop());
      MutexLock lock(mutex_);
      unanswered_.push_back(fd);
    });
  }
  ~PeerNode() override {
    transport_.Stop();
    transport_.ClosePort();
    server_.Close(absl::Milliseconds(200));
    for (const int fd : unanswered_) close(fd);
  }

  const std::string& address() const { return transport_.port(); }
  TcpTransport& transport() { return transport_; }
  absl::Status Send(const PeerNode& to, std::string frame, Lane lane = Lane::kActors) {
    return transport_.Send(to.address(), lane, std::move(frame)).status();
  }
  uint64_t grpc_connections(Lane lane = Lane::kActors) const { return transport_.Stats(lane).grpc_connections; }

  // Blocks the receiving thread of the actors lane until `resume` is ready, and then only counts its frames.
  void Stall(std::shared_future<void> resume) {
    MutexLock lock(mutex_);
    resume_ = std::move(resume);
  }
  size_t counted() const { return counted_; }

  std::vector<std::string> frames(Lane lane = Lane::kActors) {
    MutexLock lock(mutex_);
    return frames_[lane];
  }
  bool AwaitFrames(size_t count, Lane lane = Lane::kActors) {
    return Eventually([&] { return frames(lane).size() >= count; });
  }
  std::vector<std::string> losses() {
    MutexLock lock(mutex_);
    return losses_;
  }
  std::string AwaitLoss() {
    return Eventually([&] { return !losses().empty(); }) ? losses().front() : "no loss";
  }
  // The socket of the first gRPC connection that a starting node has left unanswered, or -1.
  int AwaitUnanswered() {
    const auto first = [this] {
      MutexLock lock(mutex_);
      return unanswered_.empty() ? -1 : unanswered_.front();
    };
    return Eventually([&] { return first() >= 0; }) ? first() : -1;
  }

 private:
  void OnFrame(const std::string& /*peer*/, Lane lane, std::string frame) override {
    ReleasableMutexLock lock(mutex_);
    if (lane != Lane::kActors || !resume_.valid()) return frames_[lane].push_back(std::move(frame));
    const std::shared_future<void> resume = resume_;
    lock.Unlock();
    resume.wait();
    ++counted_;
  }
  void OnLost(const std::string& /*peer*/, Lane /*lane*/, const FrameLoss& loss) override {
    MutexLock lock(mutex_);
    losses_.emplace_back(loss.reason.message());
  }

  Mutex mutex_;
  std::map<Lane, std::vector<std::string>> frames_;
  std::vector<std::string> losses_;
  std::shared_future<void> resume_;
  std::atomic<size_t> counted_{0};
  std::vector<int> unanswered_;
  TcpTransport transport_{/*threads=*/3};
  RpcServer server_;
};

std::vector<std::string> Numbered(size_t count) {
  std::vector<std::string> frames(count);
  for (size_t i = 1; i < count; ++i) frames[i] = absl::StrCat(i);  // the first one is empty
  return frames;
}

void SendAll(PeerNode& from, const PeerNode& to, const std::vector<std::string>& frames, Lane lane = Lane::kActors) {
  for (const std::string& frame : frames) ASSERT_TRUE(from.Send(to, frame, lane).ok());
}

void Exchange(PeerNode& first, PeerNode& second, const std::vector<std::string>& frames, Lane lane = Lane::kActors) {
  for (const auto& [from, to] : {std::pair{&first, &second}, {&second, &first}}) {
    SendAll(*from, *to, frames, lane);
    ASSERT_TRUE(to->AwaitFrames(frames.size(), lane));
    EXPECT_TRUE(to->frames(lane) == frames);
  }
}

TEST(GrpcLinksTest, EveryLaneCarriesFramesInOrderInBothDirectionsOnOneStream) {
  PeerNode a;
  PeerNode b;
  // The first dial initializes gRPC, which on a busy machine takes longer than a ping may wait.
  for (const Lane lane : {Lane::kRaft, Lane::kActors, Lane::kBulk, Lane::kControl, Lane::kBeats}) {
    Exchange(a, b, Numbered(lane == Lane::kControl || lane == Lane::kBeats ? 50 : 20'000), lane);
    EXPECT_EQ(a.grpc_connections(lane), 1U);
    EXPECT_EQ(b.grpc_connections(lane), 1U);
  }
  EXPECT_THAT(a.losses(), IsEmpty());
}

TEST(GrpcLinksTest, TheLargestFramesArrive) {
  PeerNode a;
  PeerNode b;
  Exchange(a, b, {std::string(kMaxFrameBytes, 'x'), "small", std::string(kMaxFrameBytes, 'y')});
}

TEST(GrpcLinksTest, CrossingDialsLeaveOneStreamAndLoseNoFrame) {
  for (int round = 0; round < 20; ++round) {
    PeerNode a;
    PeerNode b;
    std::thread other([&] { SendAll(b, a, Numbered(40)); });
    SendAll(a, b, Numbered(40));
    other.join();
    for (PeerNode* node : {&a, &b}) {
      ASSERT_TRUE(node->AwaitFrames(40));
      EXPECT_EQ(node->frames(), Numbered(40));
      EXPECT_THAT(node->losses(), IsEmpty());
      EXPECT_EQ(node->grpc_connections(), 1U);
    }
  }
}

TEST(GrpcLinksTest, AFailedDialReportsItsCause) {
  PeerNode a;
  const std::string closed = PeerNode().address();
  ASSERT_TRUE(a.transport().Send(closed, Lane::kActors, "anyone?").ok());
  EXPECT_EQ(a.AwaitLoss(), closed + " cannot be reached: connection refused");

  PeerNode b;
  const SilentPort frozen;
  ASSERT_TRUE(b.transport().Send(frozen.address(), Lane::kActors, "anyone?").ok());
  EXPECT_EQ(b.AwaitLoss(), frozen.address() + " cannot be reached: no answer within 1s");
}

TEST(GrpcLinksTest, BothSidesLearnWhyTheOtherClosed) {
  for (const bool dialer_stops : {true, false}) {
    PeerNode stays;
    auto stops = std::make_unique<PeerNode>();
    const std::string address = stops->address();
    dialer_stops ? Exchange(*stops, stays, {"hello"}) : Exchange(stays, *stops, {"hello"});
    stops = nullptr;
    EXPECT_EQ(stays.AwaitLoss(), address + " ended the connection: it is stopping");
    EXPECT_EQ(stays.grpc_connections(), 0U);
  }
}

TEST(GrpcLinksTest, ANodeThatClaimsAnothersAddressIsRefused) {
  PeerNode node;
  const PeerNode owner;
  PeerNode copy(GrpcService::kServed, "127.0.0.1:0", owner.address());
  ASSERT_TRUE(copy.Send(node, "mine").ok());
  EXPECT_THAT(copy.AwaitLoss(), HasSubstr(owner.address() + " is the address of node test"));
  EXPECT_THAT(node.frames(), IsEmpty());
}

TEST(GrpcLinksTest, APeerIsReachedByTcpForAsLongAsItLacksTheGrpcService) {
  PeerNode node;
  auto peer = std::make_unique<PeerNode>(GrpcService::kMissing);
  const std::string address = peer->address();
  Exchange(node, *peer, Numbered(100));
  Exchange(*peer, node, Numbered(100), Lane::kRaft);
  EXPECT_EQ(node.grpc_connections(), 0U);
  EXPECT_EQ(node.transport().Stats(Lane::kActors).failed_dials, 0U);
  EXPECT_THAT(node.losses(), IsEmpty());

  peer = nullptr;
  ASSERT_TRUE(Eventually([&] { return node.losses().size() == 2; }));
  peer = std::make_unique<PeerNode>(GrpcService::kServed, address);
  ASSERT_TRUE(node.Send(*peer, "upgraded?").ok());
  ASSERT_TRUE(peer->AwaitFrames(1));
  EXPECT_EQ(node.grpc_connections(), 1U);
}

// Completes the server's side of the HTTP/2 handshake, and waits for the client to close the connection.
bool ClosesAfterSettings(int fd) {
  constexpr std::array<char, 9> kEmptySettings = {0, 0, 0, 4};
  send(fd, kEmptySettings.data(), kEmptySettings.size(), MSG_NOSIGNAL);
  return Eventually([fd] {
    std::array<char, 1024> ignored;
    const ssize_t size = recv(fd, ignored.data(), ignored.size(), MSG_DONTWAIT);
    return size == 0 || (size < 0 && errno == ECONNRESET);
  });
}

TEST(GrpcLinksTest, ADialThatIsAbandonedDuringTheHttp2HandshakeClosesItsConnection) {
  PeerNode slow(GrpcService::kSilent);
  // After a dial, this node has a thread that polls all of gRPC's sockets.
  PeerNode other;
  Exchange(other, *std::make_unique<PeerNode>(), {"hello"});

  auto node = std::make_unique<PeerNode>();
  ASSERT_TRUE(node->Send(slow, "hello").ok());
  const int fd = slow.AwaitUnanswered();
  ASSERT_GE(fd, 0);
  // Unlike a crossing or a timeout, this returns only when the dial is gone.
  node = nullptr;
  EXPECT_TRUE(ClosesAfterSettings(fd));
}

size_t HeapBytes() {
  const struct mallinfo2 heap = mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

// The heap includes the receiver, so this overestimates the sender's share.
void ExpectBoundedWhileStalled(PeerNode& sender, PeerNode& receiver, size_t frame_bytes) {
  std::promise<void> resume;
  receiver.Stall(resume.get_future().share());
  const size_t before = HeapBytes();
  size_t sent = 0;
  // A full queue may still drain into the socket, so fill it until it has stayed full for many attempts.
  int refusals = 0;
  const bool full = Eventually([&] {
    for (; sent * frame_bytes < (256U << 20) && sender.Send(receiver, std::string(frame_bytes, 'x')).ok(); ++sent) {
      refusals = 0;
    }
    return ++refusals == 50;
  });
  EXPECT_TRUE(full);
  EXPECT_EQ(sender.Send(receiver, std::string(frame_bytes, 'x')).code(), absl::StatusCode::kResourceExhausted);
  EXPECT_LT(HeapBytes(), before + (64U << 20));
#ifndef __SANITIZE_ADDRESS__  // mallinfo2 does not see its allocator
  EXPECT_GT(HeapBytes(), before + (16U << 20));
#endif
  EXPECT_TRUE(sender.Send(receiver, "ping", Lane::kControl).ok());
  EXPECT_TRUE(receiver.AwaitFrames(2, Lane::kControl));
  resume.set_value();
  EXPECT_TRUE(Eventually([&] { return receiver.counted() == sent; }));
  EXPECT_THAT(sender.losses(), IsEmpty());
}

TEST(GrpcLinksTest, AStalledReceiverCostsTheSenderAtMost64MiB) {
  for (const size_t frame_bytes : {size_t{100}, size_t{1} << 20}) {
    for (const bool sender_dials : {true, false}) {
      SCOPED_TRACE(absl::StrCat(frame_bytes, sender_dials ? " bytes from the dialer" : " bytes to the dialer"));
      PeerNode a;
      PeerNode b;
      Exchange(a, b, {"hello"});
      // New connections are accepted by the thread that is about to stall.
      Exchange(a, b, {"hello"}, Lane::kControl);
      sender_dials ? ExpectBoundedWhileStalled(a, b, frame_bytes) : ExpectBoundedWhileStalled(b, a, frame_bytes);
    }
  }
}

TEST(LinkWireTest, AgreesWithTheGeneratedCode) {
  internal::v1::LinkBatch batch;
  batch.set_hello("hello");
  batch.add_frames("");
  batch.add_frames(std::string(300, '\xff'));
  batch.set_farewell("bye");
  batch.mutable_who();
  const std::string unknown_field = "\x78\x01";
  std::vector<LaneMessage> messages;
  ASSERT_TRUE(ReadLinkBatch(batch.SerializeAsString() + unknown_field, messages).ok());
  LinkBatchWriter writer;
  std::vector<Kind> kinds;
  for (const LaneMessage& message : messages) {
    writer.Add(message.kind, message.bytes);
    kinds.push_back(message.kind);
  }
  EXPECT_THAT(kinds, ElementsAre(Kind::kHello, Kind::kFrame, Kind::kFrame, Kind::kFarewell, Kind::kWho));
  EXPECT_EQ(writer.bytes(), batch.SerializeAsString());

  const auto* service = batch.GetDescriptor()->file()->service(0);
  for (const Lane lane : kAllLanes) {
    EXPECT_EQ(LinkMethodName(lane),
              absl::StrCat("/", service->full_name(), "/", service->method(static_cast<int>(lane))->name()));
  }
}

TEST(LinkWireTest, RejectsMalformedAndOversizedBatches) {
  std::vector<LaneMessage> messages;
  for (const std::string& bytes : {std::string("\x12\x05xyz"), std::string("\x12"), std::string(1, '\0')}) {
    EXPECT_EQ(ReadLinkBatch(bytes, messages).message(), "a malformed LinkBatch");
  }
  LinkBatchWriter writer;
  for (size_t i = 0; i <= kMaxLinkBatchMessages; ++i) writer.Add(Kind::kFrame, "");
  EXPECT_EQ(ReadLinkBatch(writer.bytes(), messages).message(), "too many frames in a batch");
  writer.Clear();
  writer.Add(Kind::kFrame, std::string(kMaxFrameBytes + 1, 'x'));
  EXPECT_EQ(ReadLinkBatch(writer.bytes(), messages).message(), "a frame above the limit");
}

}  // namespace
}  // namespace troupe
