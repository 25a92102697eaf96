// Tests of streams between nodes, and of the client calls that arrive before the server has its client methods.
#include <glog/logging.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <future>
#include <memory>
#include <thread>
#include <utility>

#include "cluster/transport/node_port.h"
#include "server/rpc/rpc_server.h"
#include "server/rpc/test_caller.h"

namespace troupe {
namespace {

using Code = absl::StatusCode;

// Serves "/peer", which greets and then echoes, and after Open also "/write".
class PeerStreamTest : public testing::Test {
 protected:
  class Echo final : public RpcStream {
   public:
    Echo(PeerStreamTest& test, std::shared_ptr<RpcCall> call) : test_(test), call_(std::move(call)) {
      test_.ExpectPeerThread();
      call_->SendBytes("hello");
    }
    ~Echo() override {
      test_.ExpectPeerThread();
      ++test_.streams_destroyed_;
    }
    void Take(const std::string& message) override {
      test_.ExpectPeerThread();
      call_->SendBytes(message);
    }
    void CallerEnded() override { call_->Finish(absl::OkStatus()); }
    void Drain() override { ADD_FAILURE() << "a stream between nodes is not drained"; }

   private:
    PeerStreamTest& test_;
    const std::shared_ptr<RpcCall> call_;
  };

  void Start(RpcLimits limits = {}) {
    std::promise<std::thread::id> thread;
    peer_loop_->Post([&thread] { thread.set_value(std::this_thread::get_id()); });
    peer_thread_ = thread.get_future().get();
    RpcMethod peer{.kind = RpcMethod::Kind::kStream, .peer_loop = peer_loop_};
    peer.open = [this](const std::shared_ptr<RpcCall>& call) { return std::make_unique<Echo>(*this, call); };
    server_ = std::make_unique<RpcServer>(limits, std::map<std::string, RpcMethod>{{"/peer", peer}},
                                          RpcServer::Methods::kMoreToCome);
    CHECK(port_.Listen("127.0.0.1:0").ok());
    port_.Accept([](int fd, Lane) { ::close(fd); },
                 [this](int fd, const std::string& first_bytes) { server_->Serve(fd, first_bytes, loop_); });
  }
  void Open() {
    const auto write = [this](const std::shared_ptr<RpcCall>& call, const std::string&) {
      ++writes_;
      call->Finish(absl::OkStatus());
    };
    server_->Open({{"/write", {.handle = write}}});
  }
  void TearDown() override {
    port_.Close();
    server_->Close(absl::ZeroDuration());
    loop_->Stop();
    peer_loop_->Stop();
  }

  int port() const { return std::stoi(port_.address().substr(port_.address().rfind(':') + 1)); }
  void ExpectPeerThread() const { EXPECT_EQ(std::this_thread::get_id(), peer_thread_); }
  static Code CodeOf(TestCaller& caller, int32_t call) {
    const std::optional<TestCaller::Reply> reply = caller.Await(call);
    return reply ? static_cast<Code>(reply->status()) : Code::kUnknown;
  }

  const std::shared_ptr<EventLoop> loop_ = std::make_shared<EventLoop>();
  const std::shared_ptr<EventLoop> peer_loop_ = std::make_shared<EventLoop>();
  std::thread::id peer_thread_;
  std::atomic<int> streams_destroyed_ = 0;
  std::atomic<int> writes_ = 0;
  std::unique_ptr<RpcServer> server_;
  NodePort port_{loop_};
};

TEST_F(PeerStreamTest, OpensOnItsOwnLoopWithTheHeadersAndIsDestroyedByClose) {
  Start();
  TestCaller peer(port());
  const int32_t call = peer.Begin("/peer", "", /*whole=*/false);
  ASSERT_TRUE(peer.AwaitBody(call, TestCaller::Message("hello").size()));
  server_->Drain(absl::Seconds(20));
  EXPECT_EQ(streams_destroyed_, 0);
  server_->Close(absl::Seconds(20));
  EXPECT_EQ(streams_destroyed_, 1);
  EXPECT_EQ(CodeOf(peer, call), Code::kUnavailable);
}

TEST_F(PeerStreamTest, CarriesLargerMessagesThanClientsAndIgnoresTheirBudget) {
  RpcLimits limits;
  limits.held = {8};  // one call, and no bytes
  Start(limits);
  const std::string largest = TestCaller::Message(std::string(limits.peer_message_bytes, 'x'));
  TestCaller peer(port());
  const std::optional<TestCaller::Reply> reply = peer.Await(peer.Begin("/peer", largest));
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->status(), 0);
  EXPECT_TRUE(reply->body == TestCaller::Message("hello") + largest);
  const std::string too_large = TestCaller::Message(std::string(limits.peer_message_bytes + 1, 'x'));
  EXPECT_EQ(CodeOf(peer, peer.Begin("/peer", too_large.substr(0, 100))), Code::kInvalidArgument);
}

TEST_F(PeerStreamTest, IsLimitedInNumberAndNeedsItsOwnConnection) {
  RpcLimits limits;
  limits.peer_streams = 1;
  Start(limits);
  TestCaller first(port());
  TestCaller second(port());
  ASSERT_TRUE(first.AwaitBody(first.Begin("/peer", "", /*whole=*/false), 1));
  EXPECT_EQ(CodeOf(first, first.Begin("/peer", "")), Code::kFailedPrecondition);
  EXPECT_EQ(CodeOf(second, second.Begin("/peer", "")), Code::kResourceExhausted);
}

TEST_F(PeerStreamTest, ClientCallsWaitForOpenUnlessTheyTimeOut) {
  Start();
  TestCaller client(port());
  const int32_t patient = client.Begin("/write", TestCaller::Message("a"));
  const int32_t unknown = client.Begin("/unknown", TestCaller::Message(""));
  const int32_t hurried = client.Begin("/write", TestCaller::Message("b"), /*whole=*/true, {{"grpc-timeout", "1m"}});
  EXPECT_EQ(CodeOf(client, hurried), Code::kUnavailable);
  Open();
  EXPECT_EQ(CodeOf(client, patient), Code::kOk);
  EXPECT_EQ(CodeOf(client, unknown), Code::kUnimplemented);
  EXPECT_EQ(writes_, 1);
}

}  // namespace
}  // namespace troupe
