#include "cluster/tls/tls_stream.h"

#include <glog/logging.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <thread>
#include <vector>

#include "cluster/tls/test_certificates.h"

namespace troupe {
namespace {

constexpr int kDeadlineMs = 20'000;

bool Ready(int fd, short events, int timeout_ms) {
  pollfd polled{.fd = fd, .events = events, .revents = 0};
  return poll(&polled, 1, timeout_ms) == 1;
}

std::string Pattern(size_t size) {
  std::string bytes(size, 0);
  for (size_t i = 0; i < size; ++i) bytes[i] = static_cast<char>(i % 251);
  return bytes;
}

// One end of a connection. Like an event loop, it reads only when the socket is readable.
struct StreamEnd {
  ~StreamEnd() { close(fd); }

  void SendAll(std::string_view bytes) {
    while (!bytes.empty() && Ready(fd, POLLOUT, kDeadlineMs)) {
      const ssize_t sent = tls->Send(bytes.data(), bytes.size());
      ASSERT_TRUE(sent > 0 || errno == EAGAIN);
      if (sent > 0) bytes.remove_prefix(static_cast<size_t>(sent));
    }
  }

  // Appends to `received`.
  ssize_t ReceiveOnce() {
    std::array<char, TlsStream::kMinReceiveBytes> buffer;
    const ssize_t got = tls->Receive(buffer.data(), buffer.size());
    if (got > 0) received.append(buffer.data(), static_cast<size_t>(got));
    return got;
  }

  void ReceiveUpTo(size_t size) {
    while (received.size() < size && Ready(fd, POLLIN, kDeadlineMs)) ASSERT_TRUE(ReceiveOnce() > 0 || errno == EAGAIN);
  }

  int fd = -1;
  std::unique_ptr<TlsStream> tls;
  absl::Status handshake;
  std::string received;
};

struct StreamPair {
  StreamPair(const TlsContext& dialer, const TlsContext& listener) {
    std::array<int, 2> fds{};
    PCHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds.data()) == 0);
    client.fd = fds[0];
    client.tls = dialer.Connect(client.fd);
    server.fd = fds[1];
    server.tls = listener.Accept(server.fd, TlsContext::Protocol::kHttp2);
  }

  StreamPair& Handshake() {
    for (int flight = 0; flight < 3; ++flight) {
      for (StreamEnd* end : {&client, &server}) end->handshake = end->tls->Handshake().status();
    }
    return *this;
  }

  StreamEnd client, server;
};

class TlsStreamTest : public testing::Test {
 protected:
  static std::shared_ptr<TlsContext> Node(const std::string& name, const TestCertificate& ca,
                                          const std::string& more_cas = "") {
    return TlsContext::Load(WriteTestFiles(name, ca.Issue({.name = name}), ca.pem() + more_cas)).value();
  }

  const TestCertificate ca_ = TestCertificate::NewCa("ca");
  const std::shared_ptr<TlsContext> n1_ = Node("n1", ca_), n2_ = Node("n2", ca_);
  StreamPair pair_{*n1_, *n2_};
  StreamEnd& client_ = pair_.client;
  StreamEnd& server_ = pair_.server;
};

TEST_F(TlsStreamTest, BothSidesLearnTheOthersName) {
  pair_.Handshake();
  EXPECT_TRUE(client_.tls->certificate().value().IsForNode("n2"));
  EXPECT_TRUE(server_.tls->certificate().value().IsForNode("n1"));
}

TEST_F(TlsStreamTest, DataRightBehindTheHandshakeKeepsTheSocketReadable) {
  ASSERT_EQ(client_.tls->Handshake().value(), TlsStream::Progress::kNeedsRead);
  ASSERT_EQ(server_.tls->Handshake().value(), TlsStream::Progress::kNeedsRead);
  ASSERT_EQ(client_.tls->Handshake().value(), TlsStream::Progress::kDone);
  client_.SendAll("early");
  ASSERT_EQ(server_.tls->Handshake().value(), TlsStream::Progress::kDone);
  server_.ReceiveUpTo(5);
  EXPECT_EQ(server_.received, "early");
}

TEST_F(TlsStreamTest, FourThreadsMoveDataBothWaysThroughFullSockets) {
  pair_.Handshake();
  const std::string bytes = Pattern((3 << 20) + 7);
  std::vector<std::thread> threads;
  for (StreamEnd* end : {&client_, &server_}) {
    threads.emplace_back([&bytes, end] { end->SendAll(bytes); });
    threads.emplace_back([&bytes, end] { end->ReceiveUpTo(bytes.size()); });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_TRUE(client_.received == bytes);
  EXPECT_TRUE(server_.received == bytes);
}

TEST_F(TlsStreamTest, ASenderIsBlockedByAReceiverThatDoesNotRead) {
  pair_.Handshake();
  const std::string bytes = Pattern(16 << 20);
  std::string_view rest = bytes;
  for (ssize_t sent = 0; (sent = client_.tls->Send(rest.data(), rest.size())) > 0;) {
    rest.remove_prefix(static_cast<size_t>(sent));
  }
  EXPECT_EQ(errno, EAGAIN);
  EXPECT_GT(rest.size(), bytes.size() / 2);
}

TEST_F(TlsStreamTest, AnEndThatArrivesWithDataKeepsTheSocketReadable) {
  pair_.Handshake();
  client_.SendAll("last");
  client_.tls->SendClose();
  EXPECT_EQ(server_.ReceiveOnce(), 4);
  EXPECT_TRUE(Ready(server_.fd, POLLIN, 0));
  EXPECT_EQ(server_.ReceiveOnce(), 0);
}

TEST_F(TlsStreamTest, SendingToAClosedSocketFailsWithoutASignal) {
  pair_.Handshake();
  shutdown(server_.fd, SHUT_RDWR);
  for (const std::string_view bytes : {"a longer message", "short"}) {
    EXPECT_EQ(client_.tls->Send(bytes.data(), bytes.size()), -1);
    EXPECT_EQ(errno, EPIPE);
  }
}

TEST_F(TlsStreamTest, AForgedRecordIsAnError) {
  pair_.Handshake();
  const std::string record = std::string("\x17\x03\x03\x00\x20", 5) + std::string(32, 'x');
  ASSERT_EQ(write(client_.fd, record.data(), record.size()), 37);
  EXPECT_EQ(server_.ReceiveOnce(), -1);
  EXPECT_EQ(errno, EPROTO);
}

TEST_F(TlsStreamTest, APlaintextReplyIsToldFromAClosedConnection) {
  ASSERT_EQ(write(server_.fd, "HTTP/1.1 400", 12), 12);
  EXPECT_EQ(client_.tls->Handshake().status(), absl::UnimplementedError("it does not use TLS"));
  StreamPair closed(*n1_, *n2_);
  shutdown(closed.server.fd, SHUT_WR);
  EXPECT_TRUE(absl::IsUnavailable(closed.client.tls->Handshake().status()));
}

TEST_F(TlsStreamTest, BothSidesLearnOfAnUntrustedCa) {
  const absl::Status rejects =
      absl::PermissionDeniedError("its certificate is not signed by a CA in this node's --tls-ca");
  const absl::Status rejected = absl::PermissionDeniedError("it does not trust the CA of this node's certificate");
  const std::shared_ptr<TlsContext> stranger = Node("n3", TestCertificate::NewCa("other"), ca_.pem());
  StreamPair outgoing(*n1_, *stranger);
  EXPECT_EQ(outgoing.Handshake().client.handshake, rejects);
  EXPECT_EQ(outgoing.server.handshake, rejected);
  StreamPair incoming(*stranger, *n1_);
  EXPECT_EQ(incoming.Handshake().server.handshake, rejects);
  EXPECT_EQ(incoming.client.ReceiveOnce(), -1);
  EXPECT_EQ(incoming.client.tls->error(), rejected);
}

TEST_F(TlsStreamTest, RemovingACaAffectsOnlyNewConnections) {
  const TestCertificate new_ca = TestCertificate::NewCa("new");
  const TlsOptions options = WriteTestFiles("n3", new_ca.Issue({.name = "n3"}), ca_.pem() + new_ca.pem());
  const std::shared_ptr<TlsContext> server = TlsContext::Load(options).value();
  const std::shared_ptr<TlsContext> client = Node("n1", ca_, new_ca.pem());
  StreamPair before(*client, *server);
  before.Handshake();
  WriteTestFile(options.ca, new_ca.pem());
  server->Reload();
  EXPECT_TRUE(absl::IsPermissionDenied(StreamPair(*client, *server).Handshake().server.handshake));
  before.client.SendAll("still open");
  before.server.ReceiveUpTo(10);
  EXPECT_EQ(before.server.received, "still open");
}

}  // namespace
}  // namespace troupe
