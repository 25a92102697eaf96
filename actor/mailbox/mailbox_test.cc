// The bound of a mailbox. Order and wake-ups are checked under every schedule, in ../testing/interleaving_test.cc.
#include "actor/mailbox/mailbox.h"

#include <atomic>
#include <memory>
#include <thread>

#include "gtest/gtest.h"
#include "tools/test_wait.h"

namespace troupe {
namespace {

struct BlankItem final : MailboxItem {};

bool PushToStack(Mailbox& mailbox) {
  std::unique_ptr<MailboxItem> item = std::make_unique<BlankItem>();
  mailbox.Push(item, MailboxQueue::kUser);
  return item == nullptr;
}

bool PushAsHolder(Mailbox& mailbox) {
  auto* item = new BlankItem;
  if (mailbox.PushHeld(item, MailboxQueue::kUser)) return true;
  delete item;
  return PushToStack(mailbox);
}

TEST(MailboxBoundTest, TheLargestMailboxHoldsExactlyItsCapacityEachTimeThatItFills) {
  Mailbox mailbox(kMaxMailboxCapacity, Overflow::kReject);
  for (auto push : {PushToStack, PushAsHolder, PushToStack}) {
    size_t taken = 0;
    while (push(mailbox)) ++taken;
    EXPECT_EQ(taken, kMaxMailboxCapacity);
    EXPECT_EQ(mailbox.depth(), kMaxMailboxCapacity);
    while (mailbox.Pop(/*user_queue=*/true) != nullptr) --taken;
    EXPECT_EQ(taken, 0u);
    EXPECT_EQ(mailbox.depth(), 0u);
  }
}

TEST(MailboxWordTest, A48BitAddressAndTheStateAndTheCountDoNotDisturbEachOther) {
  using Word = internal::MailboxWord;
  for (uint64_t address : {uint64_t{0}, uint64_t{0x10}, uint64_t{0x8000'0000'0000}, uint64_t{0xffff'ffff'fff0}}) {
    for (uint64_t state : {Word::kIdle, Word::kIdleAndShut, Word::kClosed, Word::kScheduled}) {
      for (uint32_t count : {0u, 1u, Word::kMostCounted}) {
        const uint64_t before = Word::WithAddress(state + count * Word::kOneMore, 0x5555'5555'5550);
        const uint64_t word = Word::WithAddress(before, address);
        EXPECT_EQ(Word::AddressOf(word), address);
        EXPECT_EQ(Word::StateOf(word), state);
        EXPECT_EQ(Word::CountOf(word), count);
        EXPECT_EQ(Word::AddressOf(word + Word::kOneMore), address);
      }
    }
  }
}

TEST(MailboxBoundTest, TheEndOfATurnDoesNotOpenAClosedMailbox) {
  Mailbox mailbox(8, Overflow::kReject);
  mailbox.Close();
  EXPECT_FALSE(mailbox.EndTurn(/*user_queue=*/true));
  EXPECT_FALSE(PushToStack(mailbox));
}

TEST(MailboxBoundTest, AClosedMailboxIsEmpty) {
  Mailbox mailbox(8, Overflow::kReject);
  ASSERT_TRUE(PushAsHolder(mailbox) && PushToStack(mailbox) && PushToStack(mailbox));
  EXPECT_EQ(mailbox.Close().size(), 3u);
  EXPECT_EQ(mailbox.depth(), 0u);
}

TEST(MailboxBoundTest, ASenderThatStaysWithinTheCapacityIsNeverRefused) {
  constexpr int kCapacity = 256, kItems = 200'000;
  Mailbox mailbox(kCapacity, Overflow::kReject);
  std::atomic<int> popped{0};
  std::thread turns([&] {
    while (popped < kItems) {
      YieldUntil("the next item arrives", [&] { return mailbox.Pop(/*user_queue=*/true) != nullptr; });
      ++popped;
    }
  });
  int refused = 0;
  for (int pushed = 0; pushed < kItems; ++pushed) {
    YieldUntil("the mailbox has space", [&] { return pushed - popped != kCapacity; });
    while (!PushToStack(mailbox)) ++refused;
  }
  turns.join();
  EXPECT_EQ(refused, 0);
}

}  // namespace
}  // namespace troupe
