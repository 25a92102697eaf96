// An event-sourced actor, and helpers that the tests of this directory share.
#ifndef TROUPE_TESTS_PATTERNS_TEST_ACTORS_H_
#define TROUPE_TESTS_PATTERNS_TEST_ACTORS_H_

#include <cstdint>
#include <stdexcept>
#include <string>
#include <utility>

#include "cluster/health/capacity.h"
#include "gmock/gmock.h"
#include "tests/patterns/test_actors.pb.h"
#include "troupe/node.h"
#include "troupe/test_cluster.h"

TROUPE_REPLY(troupe::patterns_test::GetDigest, troupe::patterns_test::Digest);
TROUPE_REPLY(troupe::patterns_test::GetDigests, troupe::patterns_test::Digests);
TROUPE_REPLY(troupe::patterns_test::Job, troupe::SagaStatus);
TROUPE_REPLY(troupe::patterns_test::GetEffects, troupe::patterns_test::Effects);

namespace troupe::patterns_test {

using testing::RunSeeds;
using testing::TestCluster;

inline void Fold(Digest& digest, const Recorded& recorded) {
  digest.set_events(digest.events() + 1);
  digest.set_digest(digest.digest() * 31 + recorded.number());
}

// What a tally has after this many Recorded events, and no others.
inline uint64_t DigestOf(uint64_t events) {
  Digest digest;
  Recorded recorded;
  while (digest.events() < events) {
    recorded.set_number(digest.events() + 1);
    Fold(digest, recorded);
  }
  return digest.digest();
}

inline Record RecordOf(uint32_t count, bool quiet = false) {
  Record record;
  record.set_count(count);
  record.set_quiet(quiet);
  return record;
}

struct TallyOptions {
  JournalOptions journal = {};
  std::string projection = {};
};

class Tally : public EventSourcedActor<Tally, Digest, Recorded, Noted> {
 public:
  static inline int applied = 0;
  static inline int announced = 0;

  explicit Tally(TallyOptions options) : options_(std::move(options)) {}

  static void Apply(Digest& digest, const Recorded& recorded) {
    ++applied;
    Fold(digest, recorded);
  }
  static void Apply(Digest&, const Noted&) {}

  absl::Status Handle(const Record& record, Context& context) {
    quiet_ = record.quiet();
    for (uint32_t i = 0; i < record.count(); ++i) {
      Recorded recorded;
      recorded.set_number(state().events() + 1);
      record.note() ? Emit(context, Noted()) : Emit(context, recorded);
    }
    if (record.throws()) throw std::runtime_error("thrown on request");
    return record.fail() ? absl::FailedPreconditionError("failed on request") : absl::OkStatus();
  }
  Digest Handle(const GetDigest&, Context&) const { return state(); }

 private:
  JournalOptions Journal() const override { return options_.journal; }
  void OnEmitted(const actor::v1::Event& event, Context& context) override {
    ++announced;
    if (!quiet_ && !options_.projection.empty()) Project(options_.projection, event, context);
  }

  const TallyOptions options_;
  bool quiet_ = false;
};

inline App TallyApp(TallyOptions options = {}) {
  App app;
  app.Virtual<Tally, Record, GetDigest>("tally", std::move(options));
  return app;
}

inline absl::Status StatusOf(const absl::Status& status) { return status; }
template <typename T>
absl::Status StatusOf(const absl::StatusOr<T>& result) {
  return result.status();
}

MATCHER(Succeeds, "") {
  *result_listener << StatusOf(arg);
  return StatusOf(arg).ok();
}

MATCHER_P2(FailsWith, code, text, "") {
  const absl::Status status = StatusOf(arg);
  *result_listener << status;
  return status.code() == code && status.message().find(text) != absl::string_view::npos;
}

// The object that a node would now warn of, or nothing.
inline std::string NearLimit(TestCluster& cluster, const std::string& what) {
  CapacityReader reader;
  for (int period = 0; period < 3; ++period) {
    reader.EndPeriod();
    cluster.RunFor(absl::Seconds(2));
  }
  for (const CapacityUse& use : reader.EndPeriod()) {
    if (use.capacity->what == what && use.percent >= Capacity::kWarnFromPercent) return use.name;
  }
  return "";
}

}  // namespace troupe::patterns_test

#endif  // TROUPE_TESTS_PATTERNS_TEST_ACTORS_H_
