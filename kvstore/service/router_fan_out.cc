// The router's calls that go to several shards at once.
#include <functional>
#include <map>
#include <memory>
#include <numeric>
#include <utility>
#include <vector>

#include "kvstore/service/replan.h"
#include "kvstore/service/router.h"
#include "kvstore/service/shard_steps.h"
#include "kvstore/store/fan_in.h"

namespace troupe {
namespace {

// One call of Router::WriteEach. Each of its parts has its own positions, so they need no lock.
class SeparateWrites : public std::enable_shared_from_this<SeparateWrites> {
 public:
  SeparateWrites(Router& router, WriteKeys request)
      : router_(router),
        request_(std::move(request)),
        id_(router.AssignId(request_)),
        slots_(SlotsOfSteps(request_)),
        ends_(slots_.size(), WriteOutcome()) {}

  // Each shard's part is planned again by itself, so that it does not wait for another shard that is down.
  void Start(Instant deadline, Reply<Router::Ends> reply) {
    Positions all(slots_.size());
    std::iota(all.begin(), all.end(), size_t{0});
    std::vector<Future<bool>> parts;
    for (auto& [shard, positions] : ByShard(all, router_.map())) {
      const auto pending = std::make_shared<Positions>(std::move(positions));
      parts.push_back(
          Replan<bool>(router_, deadline, std::bind_front(&SeparateWrites::Send, shared_from_this(), pending)));
    }
    AllOf(std::move(parts)).Then([self = shared_from_this(), reply = std::move(reply)](const auto&) mutable {
      reply(std::move(self->ends_));
    });
  }

 private:
  using Positions = std::vector<size_t>;
  using Answer = absl::StatusOr<std::vector<WriteOutcome>>;

  std::map<ShardId, Positions> ByShard(const Positions& positions, const ShardMap& map) const {
    std::map<ShardId, Positions> by_shard;
    for (const size_t i : positions) by_shard[map.ShardOfSlot(slots_[i])].push_back(i);
    return by_shard;
  }

  // Leaves in `pending` the writes that have met a split.
  Future<bool> Send(const std::shared_ptr<Positions>& pending, const ShardMap& map, Duration left) {
    auto [sent, reply] = MakeFuture<bool>();
    const auto joined = std::make_shared<FanIn<absl::StatusOr<bool>>>(true, std::move(reply));
    for (auto& [shard, positions] : ByShard(std::exchange(*pending, {}), map)) {
      WriteKeys part{.id = request_.id};
      part.writes.reserve(positions.size());
      for (const size_t i : positions) part.writes.push_back(request_.writes[i]);
      router_.WritePart(shard, std::move(part), left)
          .Then([self = shared_from_this(), mine = joined, pending, shard = shard,
                 positions = std::move(positions)](Answer answer) mutable {
            const absl::Status status = answer.status();
            self->Take(shard, positions, std::move(answer));
            std::exchange(mine, nullptr)->Update([&](absl::StatusOr<bool>& pass) {
              if (!IsSplit(status)) return;
              pending->insert(pending->end(), positions.begin(), positions.end());
              pass = status;
            });
          });
    }
    return std::move(sent);
  }

  void Take(ShardId shard, const Positions& positions, Answer answer) {
    if (answer.ok()) answer = OutcomesOfPart(*std::move(answer), shard, positions.size(), slots_, router_.map());
    for (size_t i = 0; i < positions.size(); ++i) {
      absl::StatusOr<WriteOutcome>& end = ends_[positions[i]];
      if (answer.ok()) {
        end = std::move((*answer)[i]);
      } else {
        end = KeepUnknownOutcome(end.status(), answer.status());
      }
    }
  }

  Router& router_;
  WriteKeys request_;
  const std::shared_ptr<void> id_;
  const std::vector<uint16_t> slots_;
  Router::Ends ends_;
};

}  // namespace

Future<Router::Ends> Router::WriteEach(WriteKeys request, Duration timeout) {
  // Each part has its own deadline, so the whole needs none.
  auto [ends, reply] = MakeFuture<Ends>();
  std::make_shared<SeparateWrites>(*this, std::move(request))->Start(executor().Now() + timeout, std::move(reply));
  return std::move(ends);
}

Future<KeyReadings> Router::ReadEach(std::vector<ReadKey> reads, Duration timeout) {
  return Replan<KeyReadings>(*this, executor().Now() + timeout,
                             std::bind_front(&Router::ReadEachOnce, this, std::move(reads)));
}

Future<KeyReadings> Router::ReadEachOnce(const std::vector<ReadKey>& reads, const ShardMap& shards, Duration timeout) {
  using Answer = absl::StatusOr<KeyReadings>;
  std::map<ShardId, std::vector<size_t>> groups;
  for (size_t i = 0; i < reads.size(); ++i) groups[shards.ShardOf(reads[i].key)].push_back(i);
  // Each message has its own deadline, so the whole needs none.
  auto [all, reply] = MakeFuture<KeyReadings>();
  const auto joined = std::make_shared<FanIn<Answer>>(
      KeyReadings{std::vector<KeyReading>(reads.size()), /*simultaneous=*/groups.size() == 1}, std::move(reply));
  for (const auto& [shard, positions] : groups) {
    auto take = [mine = joined, positions = positions](Answer part) mutable {
      if (part.ok() && part->readings.size() != positions.size())
        part = absl::UnknownError("the shard's answer lacks keys");
      std::exchange(mine, nullptr)->Update([&](Answer& whole) {
        if (whole.ok() && !part.ok()) whole = part.status();
        if (!whole.ok()) return;
        whole->simultaneous &= part->simultaneous || positions.size() == 1;
        for (size_t i = 0; i < positions.size(); ++i) whole->readings[positions[i]] = std::move(part->readings[i]);
      });
    };
    const ReadKey& first = reads[positions.front()];
    ReadKeyBatch batch{.freshness = first.freshness, .traceparent = first.traceparent};
    batch.reads.reserve(positions.size());
    for (const size_t i : positions) batch.reads.push_back({reads[i].key, reads[i].max_value_bytes, {}, reads[i].kind});
    ReadBatch(shard, std::move(batch), timeout).Then(std::move(take));
  }
  return std::move(all);
}

Future<Router::ShardStates> Router::States(Duration timeout) {
  return Replan<ShardStates>(*this, executor().Now() + timeout, [this](const ShardMap& shards, Duration left) {
    return StatesOf(shards.shards(), shards, left);
  });
}

Future<Router::ShardStates> Router::StatesHere(Duration timeout) {
  return Replan<ShardStates>(*this, executor().Now() + timeout, [this](const ShardMap& shards, Duration left) {
    const std::string self = cluster_.self().name;
    std::vector<ShardId> here;
    for (const ShardId shard : shards.shards()) {
      const raft::ReplicaId leader = routes_.LeaderOf(shard);
      if (leader != raft::kNobody && routes_.NodeNameOf(leader) == self) here.push_back(shard);
    }
    return StatesOf(here, shards, left);
  });
}

Future<Router::ShardStates> Router::StatesOf(const std::vector<ShardId>& asked, const ShardMap& shards,
                                             Duration timeout) {
  struct Answers {
    ShardStates states;
    Reply<ShardStates> reply;
  };
  // Each question has its own deadline, so the whole needs none.
  auto [states, reply] = MakeFuture<ShardStates>();
  const auto answers =
      std::make_shared<FanIn<Answers>>(Answers{ShardStates(static_cast<size_t>(shards.size())), std::move(reply)},
                                       [](Answers all) { all.reply(std::move(all.states)); });
  for (const ShardId shard : asked) {
    const auto position = static_cast<size_t>(shards.PositionOf(shard));
    State(shard, timeout).Then([answers, position](const absl::StatusOr<ShardState>& answer) {
      // A split ends the pass at once, since a shard that is down would leave no time for the next.
      Reply<ShardStates> early;
      answers->Update([&](Answers& all) {
        if (answer.ok()) all.states[position] = *answer;
        if (IsSplit(answer.status())) early = std::exchange(all.reply, {});
      });
      if (early.asked()) early(answer.status());
    });
  }
  return std::move(states);
}

}  // namespace troupe
