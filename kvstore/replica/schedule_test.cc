// Three replicas under load, while machines crash, links are cut, actors are restarted and logs are cut. Afterwards
// each answer must fit into one order of all operations, and all copies must be equal. The same checks must find each
// bug of tests/mutants/replica.h when that is planted.
#include <algorithm>
#include <iostream>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/raft/broken.h"
#include "kvstore/replica/test_replicas.h"
#include "tools/test_seeds.h"

#ifdef TROUPE_MUTANTS
#include "tests/mutants/replica.h"
#endif

namespace troupe {
namespace {

constexpr Duration kLength = absl::Seconds(10);
constexpr int kReplicas = 3;

// One answer. The shard's revision places it among all others.
struct Answer {
  Instant called, returned;
  bool wrote = false;
  std::string key, value;  // for a read without a key the value is empty
  uint64_t revision = 0, version = 0;
};

// Why no order of the operations explains the answers; empty if one does.
std::string CheckAnswers(std::vector<Answer> answers) {
  std::sort(answers.begin(), answers.end(), [](const Answer& a, const Answer& b) { return a.returned < b.returned; });
  std::vector<std::pair<Instant, uint64_t>> reached;  // the highest revision that was told by then
  std::map<std::string, std::map<uint64_t, std::string>> writes;
  std::set<uint64_t> versions;
  for (const Answer& answer : answers) {
    reached.emplace_back(answer.returned, std::max(answer.revision, reached.empty() ? 0 : reached.back().second));
    if (!answer.wrote) continue;
    if (!versions.insert(answer.version).second) return absl::StrCat("version twice: ", answer.version);
    writes[answer.key][answer.version] = answer.value;
  }
  for (const Answer& answer : answers) {
    const auto after = std::lower_bound(reached.begin(), reached.end(), std::pair(answer.called, uint64_t{0}));
    if (after != reached.begin() && std::prev(after)->second + answer.wrote > answer.revision) {
      return absl::StrCat("back in time: revision ", answer.revision, " after ", std::prev(after)->second);
    }
    if (answer.wrote) continue;
    const std::map<uint64_t, std::string>& of_key = writes[answer.key];
    const auto next = of_key.upper_bound(answer.revision);
    if (next != of_key.begin() && std::prev(next)->first > answer.version) {
      return absl::StrCat("stale: ", answer.key, " at version ", answer.version, " and revision ", answer.revision);
    }
    const auto same = of_key.find(answer.version);
    if (same != of_key.end() && same->second != answer.value) return absl::StrCat("changed: ", answer.key);
  }
  return "";
}

class Schedule {
 public:
  explicit Schedule(uint64_t seed) : cluster_(kReplicas, seed), chance_(Random(seed).Split("schedule")) {}

  // Returns what went wrong; empty if nothing did.
  std::string Run() {
    const Instant end = cluster_.simulator().Now() + kLength;
    while (cluster_.simulator().Now() < end) {
      for (uint64_t i = 0; i < 1 + chance_.Below(4); ++i) Request();
      if (chance_.PerMille(300)) Add();
      if (chance_.PerMille(60)) Fault();
      cluster_.simulator().RunFor(absl::Microseconds(chance_.Below(30'000)));
    }
    cluster_.Heal();
    for (int id = 1; id <= kReplicas; ++id) cluster_.Start(id);
    const int leader = cluster_.Leader();
    if (leader == 0) return "nobody serves after all faults have healed";
    if (!cluster_.Write(leader, {"last", "write", {}}).ok()) return "no write after all faults have healed";
    cluster_.simulator().RunUntil([this] { return adding_ == 0; }, absl::Minutes(1));
    cluster_.simulator().RunFor(absl::Seconds(3));
    std::string wrong = CheckAnswers(answers_);
    if (adding_ > 0) wrong = absl::StrCat(adding_, " increments without an answer");
    const std::string sum = cluster_.Get(cluster_.Leader(), "sum");
    if (sum != (sum_ > 0 ? absl::StrCat(sum_) : "none")) wrong = absl::StrCat("the sum is ", sum, ", not ", sum_);
    for (const Answer& answer : answers_) {
      if (!answer.wrote && refused_.contains(answer.value)) wrong = "there, though refused: " + answer.value;
    }
    for (int id = 2; id <= kReplicas && wrong.empty(); ++id) {
      const auto [point, records] = cluster_.StateOf(id);
      const auto [first_point, first_records] = cluster_.StateOf(1);
      if (point == first_point && records == first_records) continue;
      wrong = absl::StrCat("copies differ: 1 at ", first_point.point.index.value(), ": ", first_records, "; ", id,
                           " at ", point.point.index.value(), ": ", records);
    }
    // A state that was lost comes back from another node, but nothing here should lose one.
    if (wrong.empty() && !cluster_.healed().empty()) wrong = "a state " + cluster_.healed();
    return wrong;
  }

 private:
  void Request() {
    const int id = 1 + static_cast<int>(chance_.Below(kReplicas));
    if (!cluster_.up(id)) return;
    const std::string key = absl::StrCat("k", chance_.Below(4));
    Answer answer{.called = cluster_.simulator().Now(), .key = key};
    if (chance_.PerMille(500)) {
      cluster_.replica(id).Ask(ReadKey{key}, absl::Seconds(2)).Then([this, answer](auto reading) mutable {
        if (!reading.ok()) return;
        answer.returned = cluster_.simulator().Now();
        answer.revision = reading->revision;
        if (reading->record.has_value()) {
          answer.version = reading->record->version;
          answer.value = reading->record->value;
        }
        answers_.push_back(answer);
      });
      return;
    }
    answer.wrote = true;
    answer.value = absl::StrCat(++values_);
    cluster_.replica(id)
        .Ask(OneWrite({key, answer.value, {}}), absl::Seconds(2))
        .Then([this, answer](auto written) mutable {
          if (absl::IsUnavailable(written.status())) refused_.insert(answer.value);
          if (!written.ok()) return;
          answer.returned = cluster_.simulator().Now();
          answer.revision = written->front().revision;
          answer.version = written->front().version;
          answers_.push_back(answer);
        });
  }

  // An increment that is sent again, to whatever replica, until it is answered.
  void Add() {
    ++adding_;
    WriteKeys request = OneWrite({.key = "sum", .value = std::nullopt, .add = 1 + chance_.Below(9)});
    request.id = ids_.Next();
    SendAdd(std::move(request));
  }

  void SendAdd(WriteKeys request) {
    const int id = 1 + static_cast<int>(chance_.Below(kReplicas));
    const auto again = [this, request] {
      cluster_.simulator().At(cluster_.simulator().Now() + absl::Milliseconds(50), 0, Simulator::Kind::kEvent,
                              [this, request] { SendAdd(request); });
    };
    if (!cluster_.up(id)) return again();
    cluster_.replica(id).Ask(request, absl::Milliseconds(300)).Then([this, request, again](auto written) {
      if (!written.ok()) return again();
      sum_ += *request.writes.front().add;
      ids_.Done(request.id);
      --adding_;
    });
  }

  void Fault() {
    const int id = 1 + static_cast<int>(chance_.Below(kReplicas));
    switch (chance_.Below(6)) {
      case 0:
        return cluster_.Kill(id);
      case 1:
        for (int each = 1; each <= kReplicas; ++each) cluster_.Start(each);
        return;
      case 2:
        return cluster_.Cut(id);
      case 3:
        return cluster_.Heal();
      case 4:
        if (cluster_.up(id)) cluster_.Restart(id);
        return;
      default:
        if (cluster_.up(id)) cluster_.CutLog(id, /*flush_first=*/chance_.PerMille(500));
    }
  }

  ReplicaCluster cluster_;
  Random chance_;
  std::vector<Answer> answers_;
  std::set<std::string> refused_;  // the values of writes that certainly were not done
  int values_ = 0;
  RequestIds ids_{[this] { return chance_.Next(); }};
  int adding_ = 0;  // increments that are not answered yet
  int64_t sum_ = 0;
};

TEST(ScheduleTest, EveryAnswerFitsAndAllCopiesAreEqual) {
  for (const uint64_t seed : SeedsToRun(300)) ASSERT_EQ(Schedule(seed).Run(), "") << ReplayCommand(seed);
}

#ifdef TROUPE_MUTANTS
std::string broken;

TEST(MutationTest, EachPlantedBugIsFoundWithin500Seeds) {
  // A planted bug may also lead the core to a state that it refuses. The actor then fails.
  raft::SetBrokenHandler([](const char* reason) {
    broken = reason;
    throw std::runtime_error(reason);
  });
  for (int i = 1; i <= static_cast<int>(ReplicaMutant::kForgetsRevision); ++i) {
    planted_replica_mutant = static_cast<ReplicaMutant>(i);
    // Nothing rests here; tests/sim finds this bug.
    if (planted_replica_mutant == ReplicaMutant::kRestsBehind) continue;
    std::string found;
    uint64_t seed = 0;
    while (found.empty() && seed < 500) {
      broken.clear();
      found = Schedule(++seed).Run();
    }
    planted_replica_mutant = ReplicaMutant::kNone;
    std::cout << "bug " << i << ": " << seed << " seeds, " << (found.empty() ? "MISSED" : found)
              << (broken.empty() ? "" : "; the core: " + broken) << "\n";
    EXPECT_FALSE(found.empty()) << "bug " << i;
  }
}
#endif

}  // namespace
}  // namespace troupe
