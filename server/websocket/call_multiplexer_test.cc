#include "server/websocket/call_multiplexer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "troupe/kv/v1/kv.pb.h"

namespace troupe {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr const char* kSetPath = "/troupe.kv.v1.KvService/Set";
constexpr const char* kScanPath = "/troupe.kv.v1.KvService/Scan";

class CallMultiplexerTest : public ::testing::Test {
 protected:
  ClientMethods Methods() {
    const auto keep = [this](const std::shared_ptr<RpcCall>& call, const std::string&) { handled_.push_back(call); };
    return {.by_path = {{kSetPath, {.handle = keep, .cut_off = WhenCutOff::kAwaitsQuorum}},
                        {kScanPath, {.kind = RpcMethod::Kind::kWatch, .handle = keep}}},
            .admit = [](const std::string&, const RemotePeer&, const std::string&) { return absl::OkStatus(); },
            .report_refusal = [](const std::string&, absl::StatusCode) {}};
  }
  void Start(const char* path) {
    JsonFrame frame;
    frame.id = ++last_id_;
    frame.method = path;
    ASSERT_TRUE(calls_.Receive(std::move(frame), now_).ok());
  }
  std::vector<std::string> FramesAfter(Duration time) {
    now_ = now_ + time;
    calls_.CheckDeadlines(now_);
    return calls_.TakeFrames(SIZE_MAX, now_);
  }
  // Of two writes, one has a result that is not sent yet when the node notices the outage.
  void ExpectResultDespiteOutage(int64_t intervals) {
    Start(kSetPath);
    Start(kSetPath);
    kv::v1::SetResponse response;
    response.set_version(77);
    handled_.at(0)->Finish(absl::OkStatus(), &response);
    ASSERT_TRUE(served_.reconnect_rounds->Update(intervals));
    EXPECT_THAT(FramesAfter(absl::ZeroDuration()), Contains(HasSubstr(R"("version":"77")")));
    FramesAfter(absl::ZeroDuration());
    EXPECT_TRUE(calls_.must_reconnect());
    EXPECT_TRUE(calls_.idle());
  }

  Instant now_ = Instant::FromNanos(0);
  uint64_t last_id_ = 0;
  std::vector<std::shared_ptr<RpcCall>> handled_;
  const ClientMethods served_ = Methods();
  const WebSocketMethods methods_{served_, RpcLimits().message_bytes};
  const std::shared_ptr<WebSocketLedger> ledger_ = std::make_shared<WebSocketLedger>(RpcLimits().held, Amounts{});
  CallMultiplexer calls_{methods_, std::make_shared<WebSocketCaller>(ledger_, RemotePeer(), "", [] {})};
};

TEST_F(CallMultiplexerTest, AFinishedWriteKeepsItsResultInAShortOutage) { ExpectResultDespiteOutage(2); }

TEST_F(CallMultiplexerTest, AFinishedWriteKeepsItsResultInALastingOutage) {
  ExpectResultDespiteOutage(ReconnectRounds::kLastingIntervals);
}

TEST_F(CallMultiplexerTest, TheTimeToTakeAMessageGrowsWithItsSize) {
  Start(kScanPath);
  kv::v1::ScanResponse response;
  // Four windows in base64.
  response.add_entries()->set_value(std::string(3 * CallMultiplexer::kWindowBytes, 'v'));
  handled_.at(0)->Send(response);
  handled_.at(0)->Send(response);
  EXPECT_EQ(FramesAfter(absl::ZeroDuration()).size(), 1U);
  EXPECT_THAT(FramesAfter(3 * CallMultiplexer::kStreamStall), IsEmpty());
  EXPECT_THAT(FramesAfter(CallMultiplexer::kStreamStall), ElementsAre(HasSubstr("does not take")));
}

}  // namespace
}  // namespace troupe
