#include "cluster/pubsub/broker_link.h"

#include <cstddef>
#include <cstdint>
#include <string>

#include "cluster/pubsub/message_run.h"
#include "gtest/gtest.h"

namespace troupe::pubsub {
namespace {

// Each message's ID is its index.
MessageRun NumberedRun(uint32_t length, size_t data_bytes) {
  MessageRun run{.length = length};
  messaging::v1::TopicMessage message;
  message.set_topic("t");
  message.set_data(std::string(data_bytes, 'x'));
  for (uint32_t i = 0; i < length; ++i) {
    message.set_id(std::to_string(i));
    AppendToRun(message, run.bytes);
  }
  return run;
}

OutboundLink AnsweredLink() {
  OutboundLink link(NodeRun(), /*id=*/1, /*after_loss=*/false);
  link.Frame();
  link.Confirm();
  return link;
}

BrokerFrame::Delivery ForTwoSubscriptions() {
  BrokerFrame::Delivery addressed;
  addressed.add_subscriptions(1);
  addressed.add_subscriptions(2);
  return addressed;
}

TEST(BrokerLink, ARunIsOneDelivery) {
  OutboundLink link = AnsweredLink();
  const MessageRun run = NumberedRun(3, 10);
  EXPECT_EQ(link.PushRun(ForTwoSubscriptions(), run), 0);
  const BrokerFrame& frame = *link.Frame();
  ASSERT_EQ(frame.deliveries_size(), 1);
  EXPECT_EQ(frame.deliveries(0).run(), run.bytes);
  EXPECT_EQ(frame.deliveries(0).run_length(), 3);
}

TEST(BrokerLink, RunsHaveTheSameRoomAsSingleMessages) {
  const MessageRun run = NumberedRun(30, 1000);
  OutboundLink with_runs = AnsweredLink();
  OutboundLink without = AnsweredLink();
  uint64_t pushed = 0;
  uint64_t lost = 0;
  while (lost == 0) {
    pushed += uint64_t{2} * run.length;
    lost = with_runs.PushRun(ForTwoSubscriptions(), run);
    uint64_t lost_singly = 0;
    SplitRun(run, [&](std::string_view single) {
      lost_singly += without.PushRun(ForTwoSubscriptions(), {.bytes = std::string(single), .length = 1});
    });
    ASSERT_EQ(lost_singly, lost);
  }
  EXPECT_EQ(with_runs.Shed(), pushed - lost);
  const BrokerFrame& frame = *with_runs.Frame();
  ASSERT_EQ(frame.deliveries_size(), 2);
  EXPECT_EQ(frame.deliveries(0).dropped(), pushed / 2);
}

TEST(BrokerLink, OnlyWellFormedRunsAreValid) {
  const std::string two = NumberedRun(2, 10).bytes;
  EXPECT_TRUE(IsValidRun(two, 2));
  EXPECT_TRUE(IsValidRun("", 0));
  EXPECT_TRUE(IsValidRun(NumberedRun(1, 1 << 20).bytes, 1));
  for (const uint32_t length : {0, 1, 3}) EXPECT_FALSE(IsValidRun(two, length));
  for (size_t size = 0; size < two.size(); ++size) EXPECT_FALSE(IsValidRun(two.substr(0, size), 2));
  EXPECT_FALSE(IsValidRun(NumberedRun(2, MessageRun::kMaxBytes / 2).bytes, 2));
  EXPECT_FALSE(IsValidRun(two + "\x08\x01", 2)) << "`opened` is no message";
  EXPECT_FALSE(IsValidRun("\x1a\x03\x0a\x01\xff", 1)) << "the topic is not UTF-8";
  EXPECT_FALSE(IsValidRun("\x1a\x02\x12\x05", 1)) << "the data is longer than its message";
  EXPECT_FALSE(IsValidRun("\x1a\x02\x28\x07", 1)) << "it has an ack_token";
}

}  // namespace
}  // namespace troupe::pubsub
