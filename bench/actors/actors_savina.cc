// Programs that spawn or address many actors at once. The first is from the Savina suite (Imam and Sarkar, Savina: an
// actor benchmark suite, AGERE 2014), with its size and its cost of work: a sine squared.
#include <cmath>

#include "bench/actors/actors_harness.h"

namespace troupe::bench {
namespace {

double Compute(double theta) {
  const double sine = std::sin(theta);
  return sine * sine;
}

// Fork-join, creation: actors are spawned, work once, and terminate.

struct WorkOnce {
  double theta;
  std::atomic<int64_t>* left;
  Finished* done;
};
class Once : public Actor<Once> {
 public:
  void Handle(WorkOnce work, Context& context) {
    result_ = Compute(work.theta);
    context.Stop();
    if (work.left->fetch_sub(1, std::memory_order_acq_rel) == 1) work.done->set_value();
  }

 private:
  double result_ = 0;
};
struct Fork {
  int64_t actors;
  std::atomic<int64_t>* left;
  Finished* done;
};
class Forker : public Actor<Forker> {
 public:
  void Handle(Fork fork, Context& context) {
    for (int64_t i = 0; i < fork.actors; ++i) {
      context.system().Spawn<Once>().Tell(WorkOnce{37.2, fork.left, fork.done});
    }
  }
};

absl::StatusOr<double> ForkJoinCreate(const BenchSetting& setting) {
  constexpr int64_t kActors = 40'000;
  System s(setting);
  Address<Forker> forker = s.system.Spawn<Forker>();
  return 1 / TimeEach(setting.seconds, kActors, [&] {
           std::atomic<int64_t> left = kActors;
           Await([&](Finished* done) { forker.Tell(Fork{kActors, &left, done}); });
         });
}

// Skynet: each actor spawns ten, six levels deep; the leaves send up their numbers, whose sum is known.

class SkynetNode;
struct Grow {
  Address<SkynetNode> parent;  // empty for the root
  int64_t number;
  int64_t leaves;
};
struct Sum {
  int64_t sum;
};
class SkynetNode : public Actor<SkynetNode> {
 public:
  SkynetNode(int64_t* sum, Finished* done) : sum_out_(sum), done_(done) {}
  void Handle(Grow grow, Context& context) {
    if (grow.leaves == 1) {
      grow.parent.Tell(Sum{grow.number});
      return context.Stop();
    }
    parent_ = std::move(grow.parent);
    const int64_t leaves = grow.leaves / kBranches;
    for (int64_t i = 0; i < kBranches; ++i) {
      context.system().Spawn<SkynetNode>(sum_out_, done_).Tell(Grow{context.self(), grow.number + i * leaves, leaves});
    }
  }
  void Handle(Sum sum, Context& context) {
    sum_ += sum.sum;
    if (--waits_ > 0) return;
    context.Stop();
    if (parent_) {
      parent_.Tell(Sum{sum_});
      return;
    }
    *sum_out_ = sum_;
    done_->set_value();
  }

 private:
  static constexpr int64_t kBranches = 10;
  Address<SkynetNode> parent_;
  int64_t sum_ = 0;
  int64_t waits_ = kBranches;
  int64_t* const sum_out_;
  Finished* const done_;
};

absl::StatusOr<double> Skynet(const BenchSetting& setting) {
  const int64_t leaves = setting.quick ? 1'000 : 1'000'000;
  System s(setting);
  int64_t sum = 0;
  const double begin = NowInSeconds();
  Await([&](Finished* done) { s.system.Spawn<SkynetNode>(&sum, done).Tell(Grow{{}, 0, leaves}); });
  const double took = NowInSeconds() - begin;
  if (sum != leaves * (leaves - 1) / 2) return absl::InternalError("skynet: the sum is wrong");
  return took * 1e3;
}

// Spread and gather: a hub tells a thousand leaves, and each of them answers.

class Hub;
struct Spoke {
  Address<Hub> hub;
};
struct Back {};
struct Go {
  int64_t rounds;
  Finished* done;
};
class Leaf : public Actor<Leaf> {
 public:
  void Handle(Spoke spoke, Context&);
};
class Hub : public Actor<Hub> {
 public:
  explicit Hub(std::vector<Address<Leaf>> leaves) : leaves_(std::move(leaves)) {}
  void Handle(Go spread, Context& context) {
    spread_ = spread;
    FanOut(context);
  }
  void Handle(Back, Context& context) {
    ++back_;
    if (--waits_ > 0) return;
    if (--spread_.rounds > 0) return FanOut(context);
    spread_.done->set_value();
  }
  int64_t Handle(Total, Context&) { return back_; }

 private:
  void FanOut(Context& context) {
    waits_ = static_cast<int64_t>(leaves_.size());
    for (const auto& leaf : leaves_) leaf.Tell(Spoke{context.self()});
  }

  const std::vector<Address<Leaf>> leaves_;
  Go spread_ = {};
  int64_t waits_ = 0;
  int64_t back_ = 0;
};
void Leaf::Handle(Spoke spoke, Context&) { spoke.hub.Tell(Back{}); }

absl::StatusOr<double> FanOutFanIn(const BenchSetting& setting) {
  constexpr int64_t kLeaves = 1000;
  constexpr int64_t kRounds = 50;
  System s(setting);
  std::vector<Address<Leaf>> leaves;
  for (int64_t i = 0; i < kLeaves; ++i) leaves.push_back(s.system.Spawn<Leaf>());
  Address<Hub> hub = s.system.Spawn<Hub>(leaves);
  int64_t rounds = 0;
  const double each = TimeEach(setting.seconds, 2 * kLeaves * kRounds, [&] {
    Await([&](Finished* done) { hub.Tell(Go{kRounds, done}); });
    rounds += kRounds;
  });
  if (absl::Status counted = CheckTotal(hub, rounds * kLeaves); !counted.ok()) return counted;
  return 1 / each;
}

}  // namespace

std::vector<Program> SavinaPrograms() {
  return {
      {.name = "actors.fork_join_create.per_s", .unit = "1/s", .run = ForkJoinCreate, .less_is_better = false},
      {.name = "actors.skynet.ms", .unit = "ms", .run = Skynet},
      {.name = "actors.fan_out_in.per_s", .unit = "1/s", .run = FanOutFanIn, .less_is_better = false},
  };
}

}  // namespace troupe::bench
