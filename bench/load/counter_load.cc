#include "bench/load/counter_load.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <numeric>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "bench/harness/report.h"

namespace troupe::bench {
namespace {

constexpr absl::Duration kLoadCallTimeout = absl::Seconds(5);
// For the calls before and after the timed run.
constexpr absl::Duration kSetupCallTimeout = absl::Seconds(15);
constexpr int kSetupCallsInFlight = 512;
constexpr size_t kActorsPerProgress = 4096;
constexpr absl::Duration kLongestPoll = absl::Milliseconds(50);
constexpr absl::Duration kDeleteAfterStop = absl::Seconds(5);
constexpr size_t kCheckedCounters = 1000;
constexpr int kMaxIntervals = 600;

double SecondsBetween(SteadyTime begin, SteadyTime end) { return std::chrono::duration<double>(end - begin).count(); }

// Sums up the results of a timed run, in total and by interval.
class LoadRecorder {
 public:
  LoadRecorder(SteadyTime start, absl::Duration duration, const CounterLoad::OnInterval& on_interval)
      : start_(start),
        length_(absl::ToChronoSeconds(absl::Ceil(duration / kMaxIntervals, absl::Seconds(1)))),
        last_close_(start + absl::ToChronoNanoseconds(duration) - length_ / 2),
        on_interval_(on_interval),
        opened_(start),
        next_close_(start + length_) {}

  void Record(const std::vector<CounterResult>& results) {
    const SteadyTime now = std::chrono::steady_clock::now();
    for (const CounterResult& result : results) Record(result, now);
    if (now >= next_close_ && next_close_ <= last_close_) CloseInterval(now);
  }

  LoadMeasurement Finish() {
    const SteadyTime now = std::chrono::steady_clock::now();
    CloseInterval(now);
    total_.seconds = SecondsBetween(start_, now);
    return std::move(total_);
  }

 private:
  void Record(const CounterResult& result, SteadyTime now) {
    if (result.failure.has_value()) {
      const std::string& reason = actor::v1::CallError::Reason_Name(result.failure->error().reason());
      FailedCalls& failed = total_.errors[reason.empty() ? "REASON_UNSPECIFIED" : reason];
      if (++failed.count == 1) failed.first_message = result.failure->message();
      ++errors_;
      return;
    }
    const auto nanos = static_cast<uint64_t>((now - result.request.scheduled) / std::chrono::nanoseconds(1));
    (result.request.op == CounterOp::kTellAdd ? total_.tells : total_.asks).Record(nanos);
    latency_.Record(nanos);
    if (result.forwarded) ++total_.forwarded;
  }

  void CloseInterval(SteadyTime now) {
    const double seconds = std::max(SecondsBetween(opened_, now), 1e-6);
    total_.timeline.push_back({.end_s = SecondsBetween(start_, now),
                               .calls_per_s = static_cast<double>(latency_.count()) / seconds,
                               .errors_per_s = static_cast<double>(errors_) / seconds,
                               .p50_ms = PercentileMs(latency_, 50),
                               .p99_ms = PercentileMs(latency_, 99)});
    if (on_interval_) on_interval_(total_.timeline.back());
    latency_ = Histogram();
    errors_ = 0;
    opened_ = now;
    while (next_close_ <= now) next_close_ += length_;
  }

  const SteadyTime start_;
  const std::chrono::nanoseconds length_;
  // A short remainder of the run belongs to the last interval.
  const SteadyTime last_close_;
  const CounterLoad::OnInterval& on_interval_;
  LoadMeasurement total_;

  SteadyTime opened_;
  SteadyTime next_close_;
  Histogram latency_;
  uint64_t errors_ = 0;
};

}  // namespace

CounterLoad::CounterLoad(const CounterTargets& targets, const std::atomic<bool>& stop)
    : stop_(stop), calls_(targets), additions_(targets.actors) {}

absl::Status CounterLoad::Activate() { return CallEach(AllActors(), CounterOp::kGet, "activating"); }

absl::Status CounterLoad::Create() { return CallEach(AllActors(), CounterOp::kAskAdd, "creating"); }

absl::Status CounterLoad::Add(const std::vector<uint32_t>& actors, const OnReply& on_reply) {
  return CallEach(actors, CounterOp::kAskAdd, "writing", on_reply);
}

absl::Status CounterLoad::Delete() {
  return CallEach(WrittenActors(), CounterOp::kReset, "deleting", nullptr, kDeleteAfterStop);
}

std::vector<uint32_t> CounterLoad::OwnedBy(size_t node, size_t at_most) const {
  std::vector<uint32_t> actors;
  for (uint32_t actor = 0; actor < additions_.size() && actors.size() < at_most; ++actor) {
    if (calls_.IsOwnedBy(actor, node)) actors.push_back(actor);
  }
  return actors;
}

LoadMeasurement CounterLoad::Run(const LoadPlan& plan, const OnInterval& on_interval) {
  const SteadyTime start = std::chrono::steady_clock::now();
  const SteadyTime end = start + absl::ToChronoNanoseconds(plan.duration);
  const bool open_loop = plan.rate > 0;
  const auto planned = static_cast<uint64_t>(std::ceil(plan.rate * absl::ToDoubleSeconds(plan.duration)));
  LoadRecorder recorder(start, plan.duration, on_interval);
  uint64_t begun = 0;
  while (!stop_) {
    const SteadyTime now = std::chrono::steady_clock::now();
    absl::Duration wait = std::min(kLongestPoll, absl::FromChrono(end - now));
    for (; calls_.in_flight() < plan.workers && (open_loop ? begun < planned : now < end); ++begun) {
      const SteadyTime scheduled =
          open_loop ? start + absl::ToChronoNanoseconds(absl::Seconds(static_cast<double>(begun) / plan.rate)) : now;
      if (scheduled > now) {
        wait = std::min(wait, absl::FromChrono(scheduled - now));
        break;
      }
      const bool tell = std::cmp_less(random_.Below(100), plan.tell_percent);
      calls_.Begin({.actor = static_cast<uint32_t>(random_.Below(additions_.size())),
                    .op = tell ? CounterOp::kTellAdd : CounterOp::kAskAdd,
                    .scheduled = scheduled},
                   kLoadCallTimeout);
    }
    if (now >= end) break;
    recorder.Record(Poll(wait));
  }
  while (calls_.in_flight() > 0) recorder.Record(Poll(kLongestPoll));
  LoadMeasurement measurement = recorder.Finish();
  if (open_loop) measurement.unsent = planned - begun;
  return measurement;
}

absl::StatusOr<CounterCheck> CounterLoad::Check() {
  std::vector<uint32_t> sample = additions_.size() <= kCheckedCounters ? AllActors() : WrittenActors();
  std::shuffle(sample.begin(), sample.end(), random_);
  sample.resize(std::min(sample.size(), kCheckedCounters));
  CounterCheck check{.checked = sample.size()};
  absl::Status status = CallEach(sample, CounterOp::kGet, "checking", [&](const CounterResult& result) {
    const Additions& added = additions_[result.request.actor];
    if (result.value >= added.acknowledged && result.value - added.acknowledged <= added.unknown) return;
    if (++check.wrong > 1) return;
    check.first_wrong =
        absl::StrCat(calls_.NameOf(result.request.actor), " is ", result.value, " after ", added.acknowledged,
                     " acknowledged additions and ", added.unknown, " of unknown outcome");
  });
  if (!status.ok()) return status;
  return check;
}

std::vector<uint32_t> CounterLoad::AllActors() const {
  std::vector<uint32_t> actors(additions_.size());
  std::iota(actors.begin(), actors.end(), 0);
  return actors;
}

std::vector<uint32_t> CounterLoad::WrittenActors() const {
  std::vector<uint32_t> actors = AllActors();
  std::erase_if(actors,
                [&](uint32_t actor) { return additions_[actor].acknowledged + additions_[actor].unknown == 0; });
  return actors;
}

std::vector<CounterResult> CounterLoad::Poll(absl::Duration timeout) {
  std::vector<CounterResult> results = calls_.Poll(timeout);
  for (const CounterResult& result : results) {
    if (result.request.op != CounterOp::kAskAdd && result.request.op != CounterOp::kTellAdd) continue;
    Additions& added = additions_[result.request.actor];
    if (!result.failure.has_value()) {
      ++added.acknowledged;
    } else if (result.failure->error().delivery() != actor::v1::CallError::NOT_DELIVERED) {
      ++added.unknown;
    }
  }
  return results;
}

absl::Status CounterLoad::CallEach(const std::vector<uint32_t>& actors, CounterOp op, const char* progress,
                                   const OnReply& on_reply, absl::Duration after_stop) {
  absl::Status status;
  absl::Time give_up = absl::InfiniteFuture();
  for (size_t next = 0; calls_.in_flight() > 0 || (status.ok() && next < actors.size());) {
    if (stop_) give_up = std::min(give_up, absl::Now() + after_stop);
    if (absl::Now() >= give_up) status.Update(absl::CancelledError("interrupted"));
    for (; status.ok() && next < actors.size() && calls_.in_flight() < kSetupCallsInFlight; ++next) {
      if (next % kActorsPerProgress == 0) {
        ShowProgress(absl::StrCat(progress, " counters: ", next, " of ", actors.size()));
      }
      calls_.Begin({.actor = actors[next], .op = op}, kSetupCallTimeout);
    }
    for (const CounterResult& result : Poll(kLongestPoll)) {
      if (result.failure.has_value()) {
        status.Update(absl::UnavailableError(
            absl::StrCat(progress, " ", calls_.NameOf(result.request.actor), ": ", result.failure->message())));
      } else if (on_reply) {
        on_reply(result);
      }
    }
  }
  ShowProgress("");
  return status;
}

}  // namespace troupe::bench
