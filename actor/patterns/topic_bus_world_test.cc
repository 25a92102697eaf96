// Publishers, subscribers and terminations all at once: in the simulator beside a model, and on four workers.
#include <atomic>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/executor/thread_executor.h"
#include "actor/patterns/topic_bus.h"
#include "actor/testing/test_actors.h"
#include "gtest/gtest.h"
#include "tools/test_wait.h"

namespace troupe {
namespace {

using testing::TestSystem;

struct Bulletin {
  int publisher;
  int number;
};
using Bulletins = TopicBus<Bulletin>;

struct Leave {};
struct HowMany {
  using Result = int;
};
class Reader : public Actor<Reader> {
 public:
  explicit Reader(std::vector<std::string>* log) : log_(log) {}
  void Handle(Published<Bulletin> bulletin, Context&) {
    if (log_ != nullptr)
      log_->push_back(absl::StrCat(bulletin->publisher, ":", bulletin->number, " ", bulletin.topic()));
    // Each publisher counts its messages.
    int& next = next_[bulletin->publisher];
    if (bulletin->number != next) in_order_ = false;
    next = bulletin->number + 1;
    ++read_;
  }
  void Handle(Leave, Context& context) { context.Stop(); }
  // A negative number if a message came twice, too early or never.
  int Handle(HowMany, Context&) { return in_order_ ? read_ : -1; }

 private:
  std::vector<std::string>* const log_;
  std::map<int, int> next_;
  int read_ = 0;
  bool in_order_ = true;
};

// Whatever is subscribed, unsubscribed and ended between publications, each one reaches just those whose patterns
// match.
TEST(TopicBusSeedsTest, EveryReaderGetsWhatAModelSays) {
  const std::vector<std::string> patterns = {"a", "a.b", "a.*", "a.#", "#", "*.b", "b.#.b"};
  const std::vector<std::string> topics = {"a", "b", "a.b", "b.b", "b.a.b"};
  testing::RunSeeds(1'000, [&](uint64_t seed) {
    Random random(seed);
    TestSystem test(seed);
    std::vector<Bulletins> publishers(3, Bulletins(test.system));
    std::vector<Address<Reader>> readers;
    std::vector<std::vector<std::string>> logs(6), expected(6);
    std::vector<std::set<std::string>> subscribed(6);
    std::vector<int> numbers(3);
    for (auto& log : logs) readers.push_back(test.system.Spawn<Reader>(&log));
    for (int step = 0; step < 100; ++step) {
      const size_t reader = random.Below(readers.size());
      const std::string& pattern = patterns[random.Below(patterns.size())];
      Bulletins& bus = publishers[random.Below(publishers.size())];
      const uint64_t deed = random.Below(100);
      if (deed < 20) {
        ASSERT_TRUE(bus.Subscribe(pattern, readers[reader]).ok());
        subscribed[reader].insert(pattern);
      } else if (deed < 30) {
        ASSERT_EQ(bus.Unsubscribe(pattern, readers[reader]).ok(), subscribed[reader].erase(pattern) == 1);
      } else if (deed < 33) {
        readers[reader].Tell(Leave{});
        test.Settle();
        subscribed[reader].clear();
        readers[reader] = test.system.Spawn<Reader>(&logs[reader]);
      } else {
        const size_t publisher = random.Below(publishers.size());
        const std::string& topic = topics[random.Below(topics.size())];
        const Bulletin bulletin{static_cast<int>(publisher), numbers[publisher]++};
        size_t hearers = 0;
        for (size_t i = 0; i < readers.size(); ++i) {
          TopicTrie trie;
          for (const std::string& own : subscribed[i]) trie.Insert(own, i);
          if (trie.Match(topic).empty()) continue;
          ++hearers;
          expected[i].push_back(absl::StrCat(bulletin.publisher, ":", bulletin.number, " ", topic));
        }
        ASSERT_EQ(*publishers[publisher].Publish(topic, bulletin), hearers) << "step " << step;
        if (random.PerMille(300)) test.Settle();
      }
    }
    test.Settle();
    for (size_t i = 0; i < readers.size(); ++i) ASSERT_EQ(logs[i], expected[i]) << "reader " << i;
  });
}

struct Begin {
  int messages;
  std::atomic<int>* left;
};
class Press : public Actor<Press> {
 public:
  Press(Bulletins bus, int number) : bus_(std::move(bus)), number_(number) {}
  void Handle(Begin begin, Context& context) {
    // A few at a time, so that turns of others come between them.
    for (int i = 0; i < 10 && printed_ < begin.messages; ++i) {
      if (!bus_.Publish("news.eu", Bulletin{number_, printed_++}).ok()) return;
    }
    if (printed_ < begin.messages) {
      context.self().Tell(begin);
    } else {
      --*begin.left;
    }
  }

 private:
  Bulletins bus_;
  const int number_;
  int printed_ = 0;
};

TEST(TopicBusOnThreadsTest, WhoStaysGetsEachMessageOnceAndInOrderWhileOthersComeAndGo) {
  constexpr int kPresses = 4, kReaders = 4, kMessages = 10'000;
  ThreadExecutor executor({.workers = 4});
  ActorSystem system(executor);
  Bulletins bus(system);
  std::vector<Address<Reader>> stay;
  for (int i = 0; i < kReaders; ++i) {
    // Room for all, since a message that finds none is lost.
    stay.push_back(system.Spawn<Reader>(SpawnOptions{.mailbox_capacity = 50'000}, nullptr));
    ASSERT_TRUE(bus.Subscribe("news.*", stay.back()).ok());
  }
  std::atomic<int> left{kPresses};
  for (int i = 0; i < kPresses; ++i) system.Spawn<Press>(bus, i).Tell(Begin{kMessages, &left});
  int came = 0;
  for (; left > 0 || came < 100; ++came) {
    // With so small a mailbox, the presses often fill it.
    Address<Reader> passer_by = system.Spawn<Reader>(SpawnOptions{.mailbox_capacity = 4}, nullptr);
    ASSERT_TRUE(bus.Subscribe("news.eu", passer_by).ok());
    if (came % 2 == 0) {
      ASSERT_TRUE(bus.Unsubscribe("news.eu", passer_by).ok());
    }
    // A full mailbox would drop a Leave, and the passer-by would stay for ever. A stop always gets through.
    passer_by.Stop();
    // Otherwise more come than the workers have time for.
    YieldUntil("most passers-by have left", [&] { return bus.Stats().subscribers <= kReaders + 20; });
  }
  for (const Address<Reader>& reader : stay) EXPECT_EQ(*reader.Ask(HowMany{}).Wait(), kPresses * kMessages);
  YieldUntil("all passers-by have left", [&] { return bus.Stats().subscribers <= kReaders; });
  EXPECT_EQ(bus.Stats().subscriptions, size_t{kReaders});
  EXPECT_EQ(bus.Stats().published, uint64_t{kPresses} * kMessages);
}

}  // namespace
}  // namespace troupe
