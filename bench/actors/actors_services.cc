// Programs for the runtime's other services: timers, topics, restarts, full mailboxes, latency under load.
#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <memory>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "actor/patterns/supervisor.h"
#include "actor/patterns/topic_bus.h"
#include "bench/actors/actors_harness.h"

namespace troupe::bench {
namespace {

// Timers that are armed and cancelled.

struct Alarm {};
struct Arm {
  Finished* done;
};
class Sleepless : public Actor<Sleepless> {
 public:
  static constexpr int64_t kTimers = 1000;
  void Handle(Arm arm, Context& context) {
    std::vector<TimerId> timers;
    for (int64_t i = 0; i < kTimers; ++i) {
      timers.push_back(context.After(absl::Hours(1) + absl::Milliseconds(i), Alarm{}));
    }
    for (TimerId timer : timers) cancelled_ += context.Cancel(timer) ? 1 : 0;
    arm.done->set_value();
  }
  void Handle(Alarm, Context&) { std::abort(); }
  int64_t Handle(Total, Context&) { return cancelled_; }

 private:
  int64_t cancelled_ = 0;
};

absl::StatusOr<double> Timers(const BenchSetting& setting) {
  System s(setting);
  Address<Sleepless> sleepless = s.system.Spawn<Sleepless>();
  int64_t rounds = 0;
  const double each = TimeEach(setting.seconds, Sleepless::kTimers, [&] {
    Await([&](Finished* done) { sleepless.Tell(Arm{done}); });
    ++rounds;
  });
  if (absl::Status counted = CheckTotal(sleepless, rounds * Sleepless::kTimers); !counted.ok()) return counted;
  return 1 / each;
}

// Topics: one topic, with many publishers or with many subscribers.

// The last message of each publisher's batch says so. When all subscribers have handled it, the publisher goes on.
class Publisher;
struct AllRead {};
struct Edition {
  std::atomic<int64_t> readers{0};
  Address<Publisher> publisher;
};
struct News {
  Edition* last_of = nullptr;
};
using Bus = TopicBus<News>;
class Publisher : public Actor<Publisher> {
 public:
  Publisher(Bus bus, int64_t batch, int64_t subscribers, bool batched)
      : bus_(std::move(bus)), batch_(batch), subscribers_(subscribers), batched_(batched) {}
  void Started(Context& context) { edition_.publisher = context.self(); }
  void Handle(Send job, Context&) {
    job_ = job;
    PublishBatch();
  }
  void Handle(AllRead, Context&) {
    if (job_.messages > 0) return PublishBatch();
    if (job_.senders_left->fetch_sub(1) == 1) job_.done->set_value();
  }

 private:
  void PublishBatch() {
    const int64_t now = std::min(batch_, job_.messages);
    job_.messages -= now;
    edition_.readers.store(subscribers_);
    if (batched_) {
      std::vector<News> news(static_cast<size_t>(now));
      news.back().last_of = &edition_;
      (void)bus_.PublishBatch("news.eu", std::move(news));
      return;
    }
    for (int64_t i = 1; i < now; ++i) (void)bus_.Publish("news.eu", News{});
    (void)bus_.Publish("news.eu", News{&edition_});
  }

  Bus bus_;
  const int64_t batch_;
  const int64_t subscribers_;
  const bool batched_;
  Send job_ = {};
  Edition edition_;
};
class Subscriber : public Actor<Subscriber> {
 public:
  void Handle(Published<News> published, Context&) { Read(*published); }
  void Handle(Published<std::vector<News>> batch, Context&) {
    for (const News& news : *batch) Read(news);
  }
  int64_t Handle(Total, Context&) { return heard_; }

 private:
  void Read(const News& news) {
    ++heard_;
    Edition* const edition = news.last_of;
    if (edition != nullptr && edition->readers.fetch_sub(1) == 1) edition->publisher.Tell(AllRead{});
  }

  int64_t heard_ = 0;
};

// Returns deliveries a second.
absl::StatusOr<double> Topics(int64_t publishers, int64_t subscribers, const BenchSetting& setting,
                              bool batched = false) {
  const int64_t messages = (batched ? 1'024'000 : 102'400) / subscribers;
  System s(setting);
  Bus bus(s.system);
  std::vector<Address<Subscriber>> all;
  for (int64_t i = 0; i < subscribers; ++i) {
    all.push_back(s.system.Spawn<Subscriber>());
    if (absl::Status done = bus.SubscribeToBatches("news.*", all.back()); !done.ok()) return done;
  }
  std::vector<Address<Publisher>> from;
  for (int64_t i = 0; i < publishers; ++i) {
    from.push_back(s.system.Spawn<Publisher>(bus, int64_t{200} / publishers, subscribers, batched));
  }
  int64_t published = 0;
  const double each = TimeEach(setting.seconds, messages * subscribers, [&] {
    SendAll(from, messages);
    published += messages;
  });
  for (const auto& subscriber : all) {
    if (absl::Status counted = CheckTotal(subscriber, published); !counted.ok()) return counted;
  }
  return 1 / each;
}
absl::StatusOr<double> Topics1To1(const BenchSetting& setting) { return Topics(1, 1, setting); }
absl::StatusOr<double> Topics1To32(const BenchSetting& setting) { return Topics(1, 32, setting); }
absl::StatusOr<double> Topics8To1(const BenchSetting& setting) { return Topics(8, 1, setting); }
absl::StatusOr<double> Topics8To32(const BenchSetting& setting) { return Topics(8, 32, setting); }
absl::StatusOr<double> TopicBatches(const BenchSetting& setting) { return Topics(1, 32, setting, /*batched=*/true); }

// Sends the next message when the last one is in the mailbox.
class PatientPublisher : public Actor<PatientPublisher> {
 public:
  explicit PatientPublisher(Bus bus) : bus_(std::move(bus)) {}
  Task<> Handle(Send job, Context&) {
    for (int64_t i = 0; i < job.messages; ++i) {
      Future<size_t> delivery = bus_.PublishWithin(absl::Seconds(10), "news.eu", News{});
      (co_await std::move(delivery)).IgnoreError();  // the total shows a loss
    }
    job.done->set_value();
  }

 private:
  Bus bus_;
};

// The mailbox holds one message. With one worker, the subscriber runs only while the publisher waits.
absl::StatusOr<double> PublishToFullMailbox(const BenchSetting& setting) {
  constexpr int64_t kMessages = 10'000;
  System s(setting);
  Bus bus(s.system);
  const Address<Subscriber> subscriber = s.system.Spawn<Subscriber>(SpawnOptions{.mailbox_capacity = 1});
  if (absl::Status done = bus.Subscribe("news.*", subscriber); !done.ok()) return done;
  const std::vector<Address<PatientPublisher>> from = {s.system.Spawn<PatientPublisher>(bus)};
  int64_t published = 0;
  const double each = TimeEach(setting.seconds, kMessages, [&] {
    SendAll(from, kMessages);
    published += kMessages;
  });
  // The last message may still fill the mailbox.
  absl::Status counted = CheckTotal(subscriber, published);
  while (absl::IsResourceExhausted(counted)) counted = CheckTotal(subscriber, published);
  if (!counted.ok()) return counted;
  return 1e9 * each;
}

// Publishes once to each of some topics, and adds the seconds that it took.
struct Announce {
  const std::string* begin;
  const std::string* end;
  double* seconds;
  Finished* done;
};
class Herald : public Actor<Herald> {
 public:
  explicit Herald(Bus bus) : bus_(std::move(bus)) {}
  void Handle(Announce announce, Context&) {
    const double begin = NowInSeconds();
    for (const std::string* topic = announce.begin; topic != announce.end; ++topic) (void)bus_.Publish(*topic, News{});
    *announce.seconds += NowInSeconds() - begin;
    announce.done->set_value();
  }

 private:
  Bus bus_;
};

// Publications beside 10,000 subscriptions: to the topic of another one each time, or to a topic that nobody hears.
// The publisher goes round among `count` topics.
absl::StatusOr<double> PublishNanos(bool heard, int64_t count, const BenchSetting& setting) {
  constexpr int64_t kPatterns = 10'000;
  constexpr int64_t kAtOnce = 1'000;  // as many as a mailbox holds
  System s(setting);
  Bus bus(s.system);
  Address<Subscriber> subscriber = s.system.Spawn<Subscriber>();
  std::vector<std::string> topics;
  for (int64_t i = 0; i < kPatterns; ++i) {
    if (absl::Status done = bus.Subscribe(absl::StrCat("news.", i, ".*"), subscriber); !done.ok()) return done;
  }
  for (int64_t i = 0; i < count; ++i) {
    topics.push_back(heard ? absl::StrCat("news.", i % kPatterns, ".eu", i / kPatterns) : "ads.eu");
  }
  Address<Herald> herald = s.system.Spawn<Herald>(bus);
  // Only the publications are timed, not the handling of what they bring.
  int64_t published = 0;
  double took = 0;
  while (took < setting.seconds || published <= count) {
    // The first round finds out who listens to each topic.
    if (published == count) took = 0;
    const std::string* const first = &topics[static_cast<size_t>(published % count)];
    Await([&](Finished* done) { herald.Tell(Announce{first, first + kAtOnce, &took, done}); });
    published += kAtOnce;
    if (absl::Status counted = CheckTotal(subscriber, heard ? published : 0); !counted.ok()) return counted;
  }
  return 1e9 * took / static_cast<double>(published - count);
}
absl::StatusOr<double> PublishToNobody(const BenchSetting& setting) { return PublishNanos(false, 10'000, setting); }
absl::StatusOr<double> PublishToOneOfMany(const BenchSetting& setting) { return PublishNanos(true, 10'000, setting); }
// There are more topics than a snapshot keeps, so that each publication matches patterns.
absl::StatusOr<double> PublishToNewTopic(const BenchSetting& setting) { return PublishNanos(true, 50'000, setting); }

// Restarts in a tree of 10 supervisors with 100 workers each. In a round, every worker fails once and starts again.

struct RestartRound {
  std::atomic<int64_t> left{0};
  Finished* done = nullptr;
};
struct FailOnce {};
class FailingWorker : public Actor<FailingWorker> {
 public:
  explicit FailingWorker(RestartRound* round) : round_(round) {}
  void Started(Context&) {
    if (round_->left.fetch_sub(1) == 1) round_->done->set_value();
  }
  void Handle(FailOnce, Context& context) { context.Fail(absl::InternalError("on purpose")); }

 private:
  RestartRound* const round_;
};

absl::StatusOr<double> TreeRestarts(const BenchSetting& setting) {
  constexpr int64_t kWorkers = 1000;
  // As in the peer, failures are not logged, and the restart limit is never reached.
  const absl::Cleanup log_again = [level = std::exchange(FLAGS_minloglevel, google::GLOG_ERROR)] {
    FLAGS_minloglevel = level;
  };
  const SpawnOptions options = {.restart_limit = {.max_restarts = 1'000'000, .within = absl::Seconds(1)}};
  RestartRound round;
  System s(setting);
  const auto await_starts = [&round](auto cause) {
    Await([&](Finished* done) {
      round.done = done;
      round.left = kWorkers;
      cause();
    });
  };
  std::vector<Address<FailingWorker>> workers;
  await_starts([&] {
    const Address<Supervisor> root = SpawnSupervisor(s.system, Strategy::kOneForOne);
    Address<Supervisor> parent;
    for (int64_t i = 0; i < kWorkers; ++i) {
      if (i % 100 == 0) parent = root.Ask(StartChild<Supervisor>(), absl::Minutes(1)).Wait().value();
      workers.push_back(parent.Ask(StartChild<FailingWorker>(options, &round), absl::Minutes(1)).Wait().value());
    }
  });
  uint64_t failures = 0;
  const double each = TimeEach(setting.seconds, kWorkers, [&] {
    await_starts([&] {
      for (const auto& worker : workers) worker.Tell(FailOnce{});
    });
    failures += kWorkers;
  });
  if (s.system.stats().restarts != failures) return absl::InternalError("not every failure led to one restart");
  return 1 / each;
}

// Eight senders tell an actor with a mailbox of 64 places, which is full nearly all the time.
absl::StatusOr<double> BackPressure(const BenchSetting& setting) {
  constexpr int64_t kSenders = 8;
  constexpr int64_t kPlaces = 64;
  System s(setting);
  Address<Counter> counter = s.system.Spawn<Counter>(SpawnOptions{.mailbox_capacity = kPlaces});
  std::vector<Address<Sender<Counter, Count>>> senders;
  for (int64_t i = 0; i < kSenders; ++i)
    senders.push_back(s.system.Spawn<Sender<Counter, Count>>(std::vector{counter}));
  int64_t sent = 0;
  const double each = TimeEach(setting.seconds, kChunk, [&] {
    SendAll(senders, kChunk);
    sent += kChunk;
  });
  if (absl::Status counted = CheckTotal(counter, sent); !counted.ok()) return counted;
  return 1 / each;
}

// Ping-pong between two systems, each with one worker: every message changes cores.

class Across;
struct MeetAcross {
  Address<Across> other;
};
struct BallAcross {
  int64_t hops;
  Finished* done;
};
class Across : public Actor<Across> {
 public:
  void Handle(MeetAcross meet, Context&) { other_ = std::move(meet.other); }
  void Handle(BallAcross ball, Context&) {
    ++handled_;
    if (--ball.hops == 0) return ball.done->set_value();
    other_.Tell(ball);
  }
  int64_t Handle(Total, Context&) { return handled_; }

 private:
  Address<Across> other_;
  int64_t handled_ = 0;
};

absl::StatusOr<double> PingPongAcross(const BenchSetting& setting) {
  constexpr int64_t kHops = 2'000;
  System one(1), two(1);
  Address<Across> here = one.system.Spawn<Across>();
  Address<Across> there = two.system.Spawn<Across>();
  here.Tell(MeetAcross{there});
  there.Tell(MeetAcross{here});
  int64_t rounds = 0;
  const double each = TimeEach(setting.seconds, kHops, [&] {
    Await([&](Finished* done) { here.Tell(BallAcross{kHops, done}); });
    ++rounds;
  });
  for (const auto& player : {here, there}) {
    if (absl::Status counted = CheckTotal(player, rounds * kHops / 2); !counted.ok()) return counted;
  }
  return each * 1e9;
}

// Asks between actors while eight senders keep the workers busy.

struct Watch {
  double seconds;
  std::vector<double>* micros;
  Finished* done;
};
class Timekeeper : public Actor<Timekeeper> {
 public:
  explicit Timekeeper(Address<Oracle> oracle) : oracle_(std::move(oracle)) {}
  void Handle(Watch watch, Context& context) {
    watch_ = watch;
    end_ = NowInSeconds() + watch.seconds;
    AskOne(context);
  }

 private:
  void AskOne(Context context) {
    const double begin = NowInSeconds();
    context.Then(oracle_.Ask(Question{1}), [this, begin, context](absl::StatusOr<int64_t> answer) {
      if (!answer.ok()) std::abort();
      const double now = NowInSeconds();
      watch_.micros->push_back((now - begin) * 1e6);
      if (now > end_) return watch_.done->set_value();
      AskOne(context);
    });
  }

  Address<Oracle> oracle_;
  Watch watch_ = {};
  double end_ = 0;
};

absl::StatusOr<double> AskUnderLoad(const BenchSetting& setting) {
  constexpr int64_t kSenders = 8;
  std::atomic<int> left = kSenders + 1;
  Finished never;
  System s(setting);
  Address<Counter> counter = s.system.Spawn<Counter>();
  std::vector<Address<Sender<Counter, Count>>> senders;
  for (int64_t i = 0; i < kSenders; ++i)
    senders.push_back(s.system.Spawn<Sender<Counter, Count>>(std::vector{counter}));
  // The senders cannot send this many in the time that is measured; they end with the system.
  for (const auto& sender : senders) sender.Tell(Send{int64_t{1} << 40, &left, &never});
  Address<Timekeeper> timekeeper = s.system.Spawn<Timekeeper>(s.system.Spawn<Oracle>());
  std::vector<double> micros;
  micros.reserve(1 << 20);
  Await([&](Finished* done) { timekeeper.Tell(Watch{setting.seconds, &micros, done}); });
  if (absl::Status ended = s.system.Shutdown(absl::Seconds(60)); !ended.ok()) return ended;
  const auto rank = static_cast<std::ptrdiff_t>(micros.size() * 999 / 1000);
  std::nth_element(micros.begin(), micros.begin() + rank, micros.end());
  return micros[static_cast<size_t>(rank)];
}

absl::StatusOr<double> SpeedUpOfHalfAMicro(const BenchSetting& setting) { return SpeedUp(0.5e-6, setting.seconds); }
absl::StatusOr<double> SpeedUpOf50Micros(const BenchSetting& setting) { return SpeedUp(50e-6, setting.seconds); }

}  // namespace

std::vector<Program> ServicePrograms() {
  return {
      {.name = "actors.timers.per_s", .unit = "1/s", .run = Timers, .less_is_better = false},
      {.name = "actors.topic_1_1.per_s", .unit = "1/s", .run = Topics1To1, .less_is_better = false},
      {.name = "actors.topic_1_32.per_s", .unit = "1/s", .run = Topics1To32, .less_is_better = false},
      {.name = "actors.topic_8_1.per_s", .unit = "1/s", .run = Topics8To1, .less_is_better = false},
      {.name = "actors.topic_8_32.per_s", .unit = "1/s", .run = Topics8To32, .less_is_better = false},
      {.name = "actors.topic_batch_1_32.per_s", .unit = "1/s", .run = TopicBatches, .less_is_better = false},
      {.name = "actors.publish_to_nobody.ns", .unit = "ns", .run = PublishToNobody},
      {.name = "actors.publish_to_one_of_10000.ns", .unit = "ns", .run = PublishToOneOfMany},
      {.name = "actors.publish_to_new_topic.ns", .unit = "ns", .run = PublishToNewTopic},
      {.name = "actors.publish_to_full_mailbox.ns", .unit = "ns", .run = PublishToFullMailbox},
      {.name = "actors.restart_tree.per_s",
       .unit = "1/s",
       .run = TreeRestarts,
       .less_is_better = false,
       .peers_name = "restart_tree"},
      {.name = "actors.back_pressure.per_s", .unit = "1/s", .run = BackPressure, .less_is_better = false},
      {.name = "actors.ping_pong_across.ns", .unit = "ns", .run = PingPongAcross, .one_worker = false},
      {.name = "actors.ask_under_load.p999_us", .unit = "us", .run = AskUnderLoad},
      {.name = "actors.speedup_half_us.ratio",
       .unit = "ratio",
       .run = SpeedUpOfHalfAMicro,
       .less_is_better = false,
       .one_worker = false},
      {.name = "actors.speedup_50us.ratio",
       .unit = "ratio",
       .run = SpeedUpOf50Micros,
       .less_is_better = false,
       .one_worker = false},
  };
}

}  // namespace troupe::bench
