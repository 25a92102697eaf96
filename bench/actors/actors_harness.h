// The parts that the programs of the actor benchmark share: settings, systems to run in, and ways to wait and to count.
#ifndef TROUPE_BENCH_ACTORS_ACTORS_HARNESS_H_
#define TROUPE_BENCH_ACTORS_ACTORS_HARNESS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/actor.h"
#include "actor/executor/thread_executor.h"

namespace troupe::bench {

struct BenchSetting {
  int workers = 0;  // 0 means one for each core
  double seconds = 0.4;
  bool quick = false;    // keeps everything small, to see that the programs work
  bool watched = false;  // somebody reads the metrics once a second
};

// One program and the figure that it gives.
struct Program {
  std::string name;  // such as "actors.ping_pong.ns"
  std::string unit;
  // Returns the figure in the unit that its name ends with, or an error if a message was lost or a result is wrong.
  std::function<absl::StatusOr<double>(const BenchSetting&)> run;
  bool less_is_better = true;
  // Whether the program makes sense with a single worker.
  bool one_worker = true;
  // Whether each run needs a process of its own: memory that earlier programs have used and freed would seem to cost
  // nothing. Such programs come before the others. The peers have only one run of such a program, since it takes long.
  bool own_process = false;
  // The peers' name for their program of the same kind; empty if they have none.
  std::string peers_name = "";
};

// Returns the program's figure, from a child of this process if the program needs one. This process must have no other
// thread then.
absl::StatusOr<double> RunProgram(const Program& program, const BenchSetting& setting);

// The programs, in the order in which they run.
std::vector<Program> FigurePrograms();     // figures with a value to reach
std::vector<Program> SavinaPrograms();     // Savina's fork-join, skynet, and a fan-out
std::vector<Program> ServicePrograms();    // the runtime's other services: timers, topics, full mailboxes, loads
std::vector<Program> PlacementPrograms();  // scaling over workers, pinning and busy-waiting
std::vector<Program> PayloadPrograms();    // a shared buffer of 1 kB and of 1 GiB

// Reads a system's metrics at once, and then every second.
class MetricsReader {
 public:
  explicit MetricsReader(ActorSystem& system);
  ~MetricsReader();

 private:
  std::promise<void> over_;
  std::thread thread_;
};

// A system with threads of its own.
struct System {
  explicit System(const BenchSetting& setting) : System(setting.workers) {
    if (setting.watched) reader = std::make_unique<MetricsReader>(system);
  }
  explicit System(int workers) : executor({.workers = workers}), system(executor) {}
  ThreadExecutor executor;
  ActorSystem system;
  std::unique_ptr<MetricsReader> reader;
};

using Finished = std::promise<void>;

// Calls `start`, which begins something that sets the promise when it ends, and waits for that.
template <typename F>
void Await(F start) {
  Finished done;
  std::future<void> ended = done.get_future();
  start(&done);
  ended.wait();
}

double NowInSeconds();
// The processor time of this process, all threads together.
double CpuSeconds();
double ResidentBytes();

// The number of operations between two looks at the clock.
inline constexpr int64_t kChunk = 100'000;

// Repeats `chunk`, which does `operations` operations, for `seconds`, and returns the seconds that one operation took.
// The first chunk warms up and is not counted.
template <typename F>
double TimeEach(double seconds, int64_t operations, F chunk) {
  chunk();
  const double begin = NowInSeconds();
  int64_t count = 0;
  double took = 0;
  while (took < seconds) {
    chunk();
    count += operations;
    took = NowInSeconds() - begin;
  }
  return took / static_cast<double>(count);
}

struct Send {
  int64_t messages;
  std::atomic<int>* senders_left;
  Finished* done;
};
struct Total {
  using Result = int64_t;
};
// The last message of a sender. Its answer comes when all messages before it have been handled.
struct Handled {
  Reply<void> reply;
};

// Floods receivers: sends an M to each in turn, waits where there is no room, and is done when all are handled.
template <typename Receiver, typename M>
class Sender : public Actor<Sender<Receiver, M>> {
 public:
  using Context = ActorContext<Sender>;

  explicit Sender(std::vector<Address<Receiver>> receivers) : receivers_(std::move(receivers)) {}
  Task<> Handle(Send send, Context&) {
    absl::Status told;  // if not OK, a receiver has terminated, and the totals will show it
    for (int64_t left = send.messages; told.ok() && left > 0;) {
      for (const Address<Receiver>& receiver : receivers_) {
        told = co_await receiver.template TellWait<M>();
        --left;
      }
    }
    for (const Address<Receiver>& receiver : receivers_) {
      auto [handled, reply] = MakeFuture<void>();
      told = co_await receiver.template TellWait<Handled>(std::move(reply));
      if (!told.ok()) break;
      told = co_await std::move(handled);
    }
    if (send.senders_left->fetch_sub(1) == 1) send.done->set_value();
  }

 private:
  const std::vector<Address<Receiver>> receivers_;
};

// Lets all senders together send `messages` messages, and waits until all are handled.
template <typename S>
void SendAll(const std::vector<Address<S>>& senders, int64_t messages) {
  std::atomic<int> left = static_cast<int>(senders.size());
  Await([&](Finished* done) {
    for (const Address<S>& sender : senders) {
      sender.Tell(Send{messages / static_cast<int64_t>(senders.size()), &left, done});
    }
  });
}

// Counts the messages that it gets.
struct Count {};
class Counter : public Actor<Counter> {
 public:
  void Handle(Count, Context&) { ++total_; }
  void Handle(Handled handled, Context&) { handled.reply(absl::OkStatus()); }
  int64_t Handle(Total, Context&) { return total_; }

 private:
  int64_t total_ = 0;
};

// Returns OK if the actor has counted exactly `expected` messages.
template <typename A>
absl::Status CheckTotal(const Address<A>& counter, int64_t expected) {
  const absl::StatusOr<int64_t> total = counter.Ask(Total{}).Wait();
  if (!total.ok()) return total.status();
  if (*total != expected) return absl::InternalError("messages were lost");
  return absl::OkStatus();
}

// A question, and an actor that answers it.
struct Question {
  using Result = int64_t;
  int64_t number;
};
class Oracle : public Actor<Oracle> {
 public:
  int64_t Handle(Question question, Context&) { return question.number; }
};

// Returns how much faster two workers than one do work that takes `seconds_each` for each message.
double SpeedUp(double seconds_each, double seconds);

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_ACTORS_ACTORS_HARNESS_H_
