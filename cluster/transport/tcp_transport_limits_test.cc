// Tests of the transport with junk, with peers that are slow or go half way, under load, and at its end.
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <iostream>
#include <optional>
#include <thread>

#include "absl/strings/numbers.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "cluster/transport/lane_hello.h"
#include "cluster/transport/lane_socket.h"
#include "cluster/transport/tcp_transport.h"
#include "cluster/transport/tcp_transport_test_node.h"

namespace troupe {
namespace {

using Kind = LaneMessage::Kind;

// Nobody answers at 127.0.0.9, so the node believes it of whoever says so first.
std::string Hello(const std::string& address, char run = 'a') {
  return LaneHello{address, std::string(32, run), "stub"}.Write();
}

int ConnectTo(const TestNode& node) {
  const int socket = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(static_cast<uint16_t>(node.port()));
  CHECK_EQ(::connect(socket, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  const timeval patience = {.tv_sec = kPatience.count(), .tv_usec = 0};
  CHECK_EQ(::setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience), 0);
  return socket;
}

// A peer whose every word the test writes.
class StubPeer {
 public:
  explicit StubPeer(const TestNode& node) : socket_(ConnectTo(node)) { socket_.AddGreeting(Lane::kRaft); }

  void Write(std::initializer_list<LaneMessage> messages) {
    for (const LaneMessage& message : messages) socket_.Add(message.kind, message.bytes);
    socket_.Flush();
  }
  // Returns nothing when the connection has ended.
  std::optional<LaneMessage> Read() {
    while (read_.empty() && status_.ok()) status_ = socket_.Receive(buffer_, read_);
    if (read_.empty()) return std::nullopt;
    LaneMessage message = std::move(read_.front());
    read_.erase(read_.begin());
    return message;
  }
  // Says hello and takes the node's.
  bool Greet(const std::string& address) {
    Write({{Kind::kHello, Hello(address)}});
    const std::optional<LaneMessage> hello = Read();
    return hello && hello->kind == Kind::kHello;
  }
  // Reads until the connection ends, and returns the farewell.
  std::string End() {
    std::string farewell;
    while (const std::optional<LaneMessage> message = Read()) {
      if (message->kind == Kind::kFarewell) farewell = message->bytes;
    }
    return farewell;
  }

 private:
  LaneSocket socket_;
  std::vector<char> buffer_ = std::vector<char>(64 << 10);
  std::vector<LaneMessage> read_;
  absl::Status status_;
};

// The most that a test here needs: both ends of 1,024 connections.
void AllowManyDescriptors() {
  rlimit limit = {};
  CHECK_EQ(::getrlimit(RLIMIT_NOFILE, &limit), 0);
  limit.rlim_cur = std::min<rlim_t>(limit.rlim_max, 8192);
  CHECK_EQ(::setrlimit(RLIMIT_NOFILE, &limit), 0);
}

TEST(TcpTransportJunkTest, AWellBehavedStubIsServed) {
  TestNode node;
  StubPeer peer(node);
  peer.Write({{Kind::kHello, Hello("127.0.0.9:1")}});
  const std::optional<LaneMessage> hello = peer.Read();
  ASSERT_TRUE(hello);
  EXPECT_EQ(hello->kind, Kind::kHello);
  EXPECT_EQ(LaneHello::Read(hello->bytes)->address, node.address());
  peer.Write({{Kind::kFrame, "one"}, {Kind::kFrame, "two"}});
  ASSERT_TRUE(node.AwaitFrames(Lane::kRaft, 2));
  EXPECT_EQ(node.last_peer(), "127.0.0.9:1");
  EXPECT_EQ(node.transport().Stats(Lane::kRaft).junk, 0u);
}

TEST(TcpTransportJunkTest, StreamsThatBreakTheRulesAreClosedToldWhyAndCounted) {
  const LaneMessage hello{Kind::kHello, Hello("127.0.0.9:1")};
  const struct Case {
    const char* farewell;
    std::vector<LaneMessage> messages;
  } cases[] = {
      {"a frame before the acceptance", {{Kind::kFrame, "frame"}}},
      {"a bad hello", {{Kind::kHello, ""}}},
      {"a bad hello", {{Kind::kHello, Hello("127.0.0.9")}}},
      {"a bad hello", {{Kind::kHello, Hello("127.0.0.9\n:1")}}},
      {"a bad hello", {{Kind::kHello, Hello(std::string(300, 'a') + ":1")}}},
      {"a second hello", {hello, hello}},
      {"a frame above the limit", {hello, {Kind::kFrame, std::string(kMaxRaftFrameBytes + 1, 'x')}}},
      {"a frame above the limit", {{Kind::kFrame, std::string(5 << 20, 'x')}}},
      {"a message of an unknown kind", {hello, {static_cast<Kind>(9), "?"}}},
  };
  TestNode node;
  uint64_t junk = 0;
  for (const Case& c : cases) {
    StubPeer peer(node);
    for (const LaneMessage& message : c.messages) {
      peer.Write({message});
      if (&message != &c.messages.back()) (void)peer.Read();  // the node's hello
    }
    const std::string farewell = peer.End();
    // A peer that has more to say than was read may see its connection reset before it hears why.
    const bool may_be_reset = c.messages.back().bytes.size() > 1000;
    EXPECT_TRUE(farewell == c.farewell || may_be_reset) << farewell << " instead of " << c.farewell;
    ++junk;
    EXPECT_TRUE(Eventually([&] { return node.transport().Stats(Lane::kRaft).junk == junk; })) << c.farewell;
  }
  EXPECT_TRUE(node.frames(Lane::kRaft).empty());
  // The node works as before.
  TestNode other;
  ASSERT_TRUE(other.transport().Send(node.address(), Lane::kRaft, "hello").ok());
  EXPECT_TRUE(node.AwaitFrames(Lane::kRaft, 1));
}

TEST(TcpTransportJunkTest, AStreamThatSaysNothingIsClosedAfterTwoSeconds) {
  TestNode node;
  StubPeer peer(node);
  peer.Write({});
  EXPECT_EQ(peer.End(), "no hello in time");
  EXPECT_EQ(node.transport().Stats(Lane::kRaft).junk, 1u);
}

TEST(TcpTransportJunkTest, AtMost256StreamsMayOweTheirHello) {
  AllowManyDescriptors();
  TestNode node;
  // All is done again if it took so long that the first streams were given up.
  EXPECT_TRUE(Eventually([&] {
    std::vector<std::unique_ptr<StubPeer>> peers;
    for (int i = 0; i < 257; ++i) {
      peers.push_back(std::make_unique<StubPeer>(node));
      peers.back()->Write({});
    }
    return peers.back()->End() == "too many streams have not said hello";
  }));
}

TEST(TcpTransportJunkTest, GarbageOnThePortHarmsNobody) {
  TestNode node, other;
  for (const std::string& garbage :
       {std::string(100000, '\x7f'), std::string("TROUPE\x02\x01"), std::string("TROUPE\x01\x04")}) {
    const int socket = ConnectTo(node);
    ASSERT_GT(::send(socket, garbage.data(), garbage.size(), MSG_NOSIGNAL), 0);
    char answer = 0;
    while (::recv(socket, &answer, 1, 0) > 0) {
    }
    ::close(socket);
  }
  ASSERT_TRUE(other.transport().Send(node.address(), Lane::kRaft, "hello").ok());
  EXPECT_TRUE(node.AwaitFrames(Lane::kRaft, 1));
}

TEST(TcpTransportJunkTest, AGreetingMayComeAByteAtATime) {
  TestNode node;
  const int fd = ConnectTo(node);
  for (const char byte : LaneGreeting(Lane::kBulk)) {
    ASSERT_EQ(::send(fd, &byte, 1, MSG_NOSIGNAL), 1);
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  LaneSocket peer(fd);
  peer.Add(Kind::kHello, Hello("127.0.0.9:1"));
  peer.Flush();
  ASSERT_TRUE(Eventually([&] { return node.transport().Stats(Lane::kBulk).connections == 1; }));
  peer.Add(Kind::kFrame, "frame");
  peer.Flush();
  EXPECT_TRUE(node.AwaitFrames(Lane::kBulk, 1));
}

TEST(LaneSocketTest, MessagesMayArriveInPiecesOfAnySize) {
  using namespace std::string_view_literals;
  constexpr std::string_view kBytes = "\3\0\0\0one\0\0\0\1\5\0\0\2three"sv;
  for (size_t piece = 1; piece <= kBytes.size(); ++piece) {
    LaneSocket socket(/*fd=*/-1);
    std::vector<LaneMessage> messages;
    for (size_t at = 0; at < kBytes.size(); at += piece) {
      ASSERT_TRUE(socket.Parse(kBytes.substr(at, piece), messages).ok());
    }
    ASSERT_EQ(messages.size(), 3) << piece;
    EXPECT_EQ(messages[0].bytes, "one");
    EXPECT_EQ(messages[1].kind, Kind::kHello);
    EXPECT_EQ(messages[1].bytes, "");
    EXPECT_EQ(messages[2].bytes, "three");
  }
}

TEST(TcpTransportLimitsTest, FramesAboveTheLimitAreRefusedAndThoseAtItArrive) {
  TestNode a, b;
  EXPECT_EQ(a.transport().Send(b.address(), Lane::kBulk, std::string(kMaxFrameBytes + 1, 'x')).status().code(),
            absl::StatusCode::kResourceExhausted);
  const std::string largest(kMaxFrameBytes, 'x');
  ASSERT_TRUE(a.transport().Send(b.address(), Lane::kBulk, largest).ok());
  ASSERT_TRUE(b.AwaitFrames(Lane::kBulk, 1));
  EXPECT_EQ(b.frames(Lane::kBulk)[0], largest);
}

TEST(TcpTransportLimitsTest, TheRaftLaneCarriesAnEntryThatIsAsLargeAsAnyOtherFrame) {
  TestNode a, b;
  const std::string largest(kMaxRaftFrameBytes, 'x');
  EXPECT_FALSE(a.transport().Send(b.address(), Lane::kRaft, largest + "x").ok());
  ASSERT_TRUE(a.transport().Send(b.address(), Lane::kRaft, largest).ok());
  ASSERT_TRUE(b.AwaitFrames(Lane::kRaft, 1));
  EXPECT_EQ(b.frames(Lane::kRaft)[0], largest);
}

TEST(TcpTransportLimitsTest, APeerBeyond1024IsRefusedUntilAnotherGoes) {
  TestNode node(0, nullptr, "10.0.0.1:1");
  AllowManyDescriptors();
  std::vector<std::unique_ptr<StubPeer>> peers;
  for (int i = 1; i <= 1024; ++i) {
    peers.push_back(std::make_unique<StubPeer>(node));
    ASSERT_TRUE(peers.back()->Greet(absl::StrCat("127.0.0.9:", i)));
  }
  StubPeer late(node);
  late.Write({{Kind::kHello, Hello("127.0.0.9:1025")}});
  EXPECT_EQ(late.End(), "too many peers");
  EXPECT_EQ(node.transport().Send("127.0.0.9:1025", Lane::kRaft, "frame").status().code(),
            absl::StatusCode::kResourceExhausted);
  EXPECT_TRUE(node.transport().Send("127.0.0.9:1024", Lane::kRaft, "frame").ok());
  peers.pop_back();
  EXPECT_TRUE(Eventually([&] { return node.transport().Send("127.0.0.9:1025", Lane::kRaft, "frame").ok(); }));
}

TEST(TcpTransportLimitsTest, AReceiverThatDoesNotKeepUpFillsItsOwnQueueAndDelaysNoOtherLane) {
  std::mutex gate;
  gate.lock();
  TestNode b(0, [&](TestNode&, const std::string&, Lane lane, const std::string&) {
    if (lane == Lane::kBulk) std::lock_guard wait(gate);
    return true;
  });
  TestNode a;
  const std::string mebibyte(1 << 20, 'x');
  // Besides the frames that wait here, the system holds a few.
  size_t taken = 0;
  absl::Status status;
  while (status = a.transport().Send(b.address(), Lane::kBulk, mebibyte).status(), status.ok()) {
    ++taken;
    ASSERT_LT(taken, 200u);
  }
  EXPECT_EQ(status.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(a.transport().Stats(Lane::kBulk).dropped_full, 1u);
  for (Lane lane : {Lane::kControl, Lane::kRaft, Lane::kActors}) {
    ASSERT_TRUE(a.transport().Send(b.address(), lane, "still here?").ok());
    EXPECT_TRUE(b.AwaitFrames(lane, 1));
  }
  gate.unlock();
  EXPECT_TRUE(b.AwaitFrames(Lane::kBulk, taken));
}

TEST(TcpTransportLimitsTest, AConnectionFromAPeerThatCannotBeDialledIsUsed) {
  // The node's own dial hangs. The node has the smaller address, so the peer's stream is held first.
  TestNode node(0, nullptr, "10.0.0.1:1");
  SilentPort silent;
  ASSERT_TRUE(node.transport().Send(silent.address(), Lane::kRaft, "question").ok());
  const absl::Time start = absl::Now();
  StubPeer peer(node);
  peer.Write({{Kind::kHello, Hello(silent.address())}});
  const std::optional<LaneMessage> hello = peer.Read();
  ASSERT_TRUE(hello);
  // The peer's stream is taken before the dial is given up.
  EXPECT_LT(absl::Now() - start, absl::Milliseconds(900));
  EXPECT_EQ(LaneHello::Read(hello->bytes)->address, "10.0.0.1:1");
  const std::optional<LaneMessage> question = peer.Read();
  ASSERT_TRUE(question);
  EXPECT_EQ(question->bytes, "question");
  EXPECT_TRUE(node.losses().empty());
}

TEST(TcpTransportLimitsTest, APeersNewerConnectionReplacesTheOlder) {
  TestNode node(0, nullptr, "10.0.0.1:1");
  StubPeer first(node);
  ASSERT_TRUE(first.Greet("127.0.0.9:1"));
  ASSERT_TRUE(node.transport().Send("127.0.0.9:1", Lane::kRaft, "to the first").ok());
  ASSERT_TRUE(first.Read());

  StubPeer second(node);
  ASSERT_TRUE(second.Greet("127.0.0.9:1"));
  first.End();
  ASSERT_TRUE(node.AwaitLosses(1));
  EXPECT_EQ(node.losses()[0].loss.reason.message(), "127.0.0.9:1 has reconnected");
  ASSERT_TRUE(node.transport().Send("127.0.0.9:1", Lane::kRaft, "to the second").ok());
  const std::optional<LaneMessage> frame = second.Read();
  ASSERT_TRUE(frame);
  EXPECT_EQ(frame->bytes, "to the second");
}

TEST(TcpTransportIdentityTest, ANodeThatClaimsAnothersAddressIsRefusedAndBothAreNamed) {
  TestNode node, owner;
  ASSERT_TRUE(owner.transport().Send(node.address(), Lane::kRaft, "mine").ok());
  ASSERT_TRUE(node.AwaitFrames(Lane::kRaft, 1));
  StubPeer copycat(node);
  copycat.Write({{Kind::kHello, Hello(owner.address())}});
  EXPECT_EQ(copycat.End(), owner.address() + " is the address of node test; give node stub its own with --advertise");
  // The owner keeps its mail.
  ASSERT_TRUE(node.transport().Send(owner.address(), Lane::kRaft, "yours").ok());
  EXPECT_TRUE(owner.AwaitFrames(Lane::kRaft, 1));
  EXPECT_TRUE(owner.losses().empty());
}

TEST(TcpTransportIdentityTest, AnAddressAtWhichNobodyAnswersBelongsToOneNodeAtATime) {
  TestNode node;
  StubPeer first(node), second(node);
  ASSERT_TRUE(first.Greet("127.0.0.9:1"));
  second.Write({{Kind::kHello, Hello("127.0.0.9:1", 'b')}});
  EXPECT_EQ(second.End(), "node stub is connected as 127.0.0.9:1, where nobody answers now");
}

TEST(TcpTransportIdentityTest, APeerWhoseOwnNameForItsAddressLeadsNowhereIsReachedWhereItWasFound) {
  TestNode lost(0, nullptr, "nowhere.invalid:1"), other;
  const std::string found = absl::StrCat("127.0.0.1:", lost.port());
  ASSERT_TRUE(other.transport().Send(found, Lane::kRaft, "are you there?").ok());
  ASSERT_TRUE(lost.AwaitFrames(Lane::kRaft, 1));
  ASSERT_TRUE(other.transport().Send("nowhere.invalid:1", Lane::kRaft, "by your own name").ok());
  EXPECT_TRUE(lost.AwaitFrames(Lane::kRaft, 2));
}

TEST(TcpTransportIdentityTest, APeerThatHasMovedIsFoundByItsOwnNameWhenTheOldAddressIsSilent) {
  TestNode other;
  auto home = std::make_unique<TestNode>();
  const int new_port = home->port();
  home = nullptr;
  const std::string name = absl::StrCat("localhost:", new_port);
  auto peer = std::make_unique<TestNode>(0, nullptr, name);
  ASSERT_TRUE(other.transport().Send(absl::StrCat("127.0.0.1:", peer->port()), Lane::kRaft, "found").ok());
  ASSERT_TRUE(peer->AwaitFrames(Lane::kRaft, 1));
  peer = nullptr;
  ASSERT_TRUE(other.AwaitLosses(1));
  peer = std::make_unique<TestNode>(new_port, nullptr, name);
  EXPECT_TRUE(Eventually([&] {
    (void)other.transport().Send(name, Lane::kRaft, "there?");
    return !peer->frames(Lane::kRaft).empty();
  }));
}

// A node that advertises its port under a name that leads nowhere. The empty label keeps the look-up from asking DNS.
std::unique_ptr<TestNode> NodeWithStaleName(const std::string& host) {
  const int port = TestServer().port();
  return std::make_unique<TestNode>(port, nullptr, absl::StrCat(host, "..stale:", port));
}

// Sends until a frame arrives.
bool Reaches(TestNode& from, TestNode& to, const std::string& address, Lane lane) {
  const size_t before = to.frames(lane).size();
  return Eventually([&] {
    (void)from.transport().Send(address, lane, "there?");
    return to.frames(lane).size() > before;
  });
}

TEST(TcpTransportIdentityTest, APeerWithAStaleNameIsDialledWhereItHasConnectedFrom) {
  TestNode node;
  const auto moved = NodeWithStaleName("moved");
  ASSERT_TRUE(Reaches(*moved, node, node.address(), Lane::kControl));
  ASSERT_TRUE(node.transport().Send(moved->address(), Lane::kRaft, "at the first attempt").ok());
  EXPECT_TRUE(moved->AwaitFrames(Lane::kRaft, 1));
}

TEST(TcpTransportIdentityTest, TwoPeersWithStaleNamesFindEachOtherThroughAThird) {
  TestNode third;
  const auto one = NodeWithStaleName("one"), other = NodeWithStaleName("other");
  ASSERT_TRUE(Reaches(*one, third, third.address(), Lane::kControl));
  ASSERT_TRUE(Reaches(*other, third, third.address(), Lane::kControl));
  ASSERT_TRUE(Reaches(*one, *other, other->address(), Lane::kControl));
  EXPECT_TRUE(Reaches(*other, *one, one->address(), Lane::kRaft));
  EXPECT_EQ(third.transport().Stats(Lane::kControl).junk, 0U);
}

TEST(TcpTransportIdentityTest, AnotherNodeAtAPeersLastAddressGetsNoneOfItsFrames) {
  TestNode node;
  auto gone = NodeWithStaleName("gone");
  const std::string address = gone->address();
  const int port = gone->port();
  ASSERT_TRUE(Reaches(*gone, node, node.address(), Lane::kControl));
  gone = nullptr;
  TestNode successor(port);
  ASSERT_TRUE(node.transport().Send(address, Lane::kRaft, "private").ok());
  ASSERT_TRUE(node.AwaitLosses(1));
  EXPECT_EQ(node.losses()[0].loss.reason.message(),
            absl::StrCat(address, " has moved: ", successor.address(), " answers there now"));
  EXPECT_TRUE(successor.frames(Lane::kRaft).empty());
}

TEST(TcpTransportStopTest, NothingIsCalledBackAfterStopWhileTrafficFlows) {
  for (int round = 0; round < 30; ++round) {
    std::atomic<bool> stopped{false};
    std::atomic<int> late{0};
    TestNode a(0, [&](TestNode& node, const std::string& peer, Lane lane, const std::string& frame) {
      if (stopped) ++late;
      (void)node.transport().Send(peer, lane, frame);
      return false;
    });
    TestNode b(0, [](TestNode& node, const std::string& peer, Lane lane, const std::string& frame) {
      (void)node.transport().Send(peer, lane, frame);
      return lane == Lane::kActors;
    });
    std::atomic<bool> enough{false};
    std::vector<std::thread> senders;
    for (int i = 0; i < kLanes; ++i) {
      senders.emplace_back([&, lane = static_cast<Lane>(i)] {
        for (int sent = 0; !enough && sent < 20000; ++sent) {
          (void)a.transport().Send(b.address(), lane, "frame");
          // A sanitizer makes locks so slow that a sender without a pause would keep the lane's thread from its own.
          std::this_thread::yield();
        }
      });
    }
    // Some rounds stop the transport before, or in the middle of, the first dials.
    EXPECT_TRUE(round % 3 == 0 || b.AwaitFrames(Lane::kActors, static_cast<size_t>(round)));
    a.transport().Stop();
    stopped = true;
    EXPECT_EQ(a.transport().Send(b.address(), Lane::kRaft, "frame").status().code(), absl::StatusCode::kUnavailable);
    enough = true;
    for (std::thread& sender : senders) sender.join();
    a.End();
    EXPECT_EQ(late, 0);
    EXPECT_TRUE(a.losses().empty()) << a.losses()[0].loss.reason;
  }
}

TEST(TcpTransportStopTest, ATransportThatNeverStartedEndsToo) {
  TcpTransport transport;
  EXPECT_EQ(transport.Send("127.0.0.1:1", Lane::kRaft, "frame").status().code(), absl::StatusCode::kUnavailable);
  transport.Stop();
}

// Returns how long pings take on `lane` while 100 MB go over the bulk lane, sorted. A ping is a frame there and one
// back.
std::vector<absl::Duration> RoundTripsDuringATransfer(Lane lane) {
  constexpr size_t kTransfer = 100;
  const std::string mebibyte(1 << 20, 'x');
  std::mutex mutex;
  std::vector<absl::Duration> round_trips;
  TestNode b(0, [&](TestNode& node, const std::string& peer, Lane from, const std::string& frame) {
    if (frame.size() < 100) CHECK(node.transport().Send(peer, from, frame).ok());
    return frame.size() >= 100;
  });
  // A ping carries the time at which it left.
  TestNode a(0, [&](TestNode&, const std::string&, Lane, const std::string& ping) {
    int64_t sent = 0;
    CHECK(absl::SimpleAtoi(ping, &sent));
    std::lock_guard lock(mutex);
    round_trips.push_back(absl::Now() - absl::FromUnixNanos(sent));
    return false;
  });
  std::atomic<bool> done{false};
  size_t pings = 0;
  std::thread pinger([&] {
    while (!done) {
      if (a.transport().Send(b.address(), lane, absl::StrCat(absl::GetCurrentTimeNanos())).ok()) ++pings;
      std::this_thread::sleep_for(std::chrono::milliseconds(2));
    }
  });
  for (size_t sent = 0; sent < kTransfer;) {
    if (a.transport().Send(b.address(), Lane::kBulk, mebibyte).ok()) {
      ++sent;
    } else {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }
  EXPECT_TRUE(b.AwaitFrames(Lane::kBulk, kTransfer));
  done = true;
  pinger.join();
  // The control lane may drop pings, but must not have dropped any here.
  EXPECT_TRUE(Eventually([&] {
    std::lock_guard lock(mutex);
    return round_trips.size() == pings;
  }));
  std::lock_guard lock(mutex);
  std::sort(round_trips.begin(), round_trips.end());
  CHECK_GT(round_trips.size(), 5u);
  return round_trips;
}

TEST(TcpTransportIsolationTest, ALargeTransferDoesNotDelayPings) {
  const std::vector<absl::Duration> control = RoundTripsDuringATransfer(Lane::kControl);
  // The bulk lane shows that this test can fail: behind the transfer pings do wait.
  const std::vector<absl::Duration> bulk = RoundTripsDuringATransfer(Lane::kBulk);
  const absl::Duration p99 = control[control.size() * 99 / 100];
  const absl::Duration bulk_median = bulk[bulk.size() / 2];
  RecordProperty("control_p99", absl::FormatDuration(p99));
  RecordProperty("bulk_median", absl::FormatDuration(bulk_median));
  std::cout << control.size() << " pings: median " << control[control.size() / 2] << ", p99 " << p99
            << "; on the bulk lane: median " << bulk_median << ", p99 " << bulk[bulk.size() * 99 / 100] << "\n";
  // An idle machine with two cores needs 10 ms; one that runs three times as many threads has been seen at 58 ms.
  EXPECT_LT(p99, absl::Milliseconds(100));
  EXPECT_GT(bulk_median, control[control.size() / 2] * 5);
}

}  // namespace
}  // namespace troupe
