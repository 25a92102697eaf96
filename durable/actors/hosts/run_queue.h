// The one queue from which the hosts on a node take their work. A job is bound to a host only when that has a free
// place. Jobs with equal needs share a lane, and lanes take turns. Pure.
//
// docs/internals/durable-actors.md explains the priorities, lent places and the isolation of suspects.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_RUN_QUEUE_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_RUN_QUEUE_H_

#include <glog/logging.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "actor/base/time.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

// The ID of a worker's actor, or one of these.
using HostProcess = uint64_t;
inline constexpr HostProcess kThisProcess = UINT64_MAX;
// Topics and state pools run no user's code, so they do not make way for a suspect.
inline constexpr HostProcess kReservedTypes = UINT64_MAX - 1;
inline constexpr HostProcess kAnotherNode = UINT64_MAX - 2;
using HostProcesses = absl::InlinedVector<HostProcess, 4>;

// After these numbers of crashes, a message runs beside few other such messages, beside none, and beside no other at
// all.
inline constexpr uint32_t kCrashesToGroup = 2;
inline constexpr uint32_t kCrashesToIsolate = 3;
inline constexpr uint32_t kCrashesToRunAlone = 4;

struct HostPlace {
  HostProcess host = 0;  // 0 for no place
  uint32_t crashes = 0;
};

// `Work` points to something that says whether it has ended().
template <typename Work>
class RunQueue {
 public:
  struct Job {
    Work work;
    HostProcess preferred = 0;  // the one that has the instance; kAnotherNode for a request for places
    size_t bytes = 0;
    HostPlace place = {};
  };

  explicit RunQueue(std::function<HostProcesses(const pb::BatchNeeds&)> capable) : capable_(std::move(capable)) {
    for (const HostProcess process : {kThisProcess, kReservedTypes}) hosts_.try_emplace(process);
  }

  // A worker ends with no capacity.
  void SetWorker(HostProcess id, std::optional<size_t> capacity, bool draining, Instant now) {
    Host& host = hosts_[id];
    host.capacity = capacity.value_or(0);
    host.draining = draining;
    if (!capacity.has_value() && host.alone.has_value()) placed_.push_back(*std::move(host.alone));
    if (!capacity.has_value()) hosts_.erase(id);
    for (auto& [key, lane] : lanes_) lane.hosts = HostsFor(lane.needs);
    FillAll(now);
  }

  // The hosts for which such a job may wait. A client's ask is better refused than left with a draining worker.
  HostProcesses HostsFor(const pb::BatchNeeds& needs) const {
    if (needs.type().empty()) return {needs.bound_to()};
    const bool skips_draining = needs.priority() == kAskPriority || needs.bound_to() != 0;
    HostProcesses usable;
    for (const HostProcess id : capable_(needs)) {
      if (hosts_.contains(id) && !(skips_draining && hosts_.at(id).draining)) usable.push_back(id);
    }
    return usable;
  }

  // Takes a free place, if there is one. No waiting job could have used it.
  HostPlace Take(const pb::BatchNeeds& needs, const HostProcesses& hosts, HostProcess preferred, std::string_view actor,
                 Instant now) {
    std::tuple<bool, bool, uint64_t, HostProcess> best;
    for (const HostProcess id : hosts) {
      const Host& host = hosts_.at(id);
      if (needs.crashes() >= kCrashesToRunAlone || !host.Admits(needs, now)) continue;
      best =
          std::max(best, {!host.draining, id == preferred, XXH3_64bits_withSeed(actor.data(), actor.size(), id), id});
    }
    return std::get<3>(best) == 0 ? HostPlace() : Occupy(std::get<3>(best), needs);
  }

  size_t percent_used_by_asks() const { return 100 * bytes_[1] / kMaxQueuedBytes; }
  bool full(const pb::BatchNeeds& needs) const {
    return bytes_[needs.priority() != 0] >= kMaxQueuedBytes * (needs.priority() > kAskPriority ? 2 : 1);
  }

  void Push(const pb::BatchNeeds& needs, const HostProcesses& hosts, Job job, Duration waited, Instant now) {
    const auto [lane, is_new] = lanes_.try_emplace(needs.SerializeAsString());
    if (is_new) lane->second = Lane{needs, hosts, ++turns_, now};
    bytes_[needs.priority() != 0] += job.bytes;
    lane->second.jobs.emplace(Instant::FromNanos(now.nanos() - absl::ToInt64Nanoseconds(waited)), std::move(job));
    for (const HostProcess id : lane->second.hosts) Fill(id, now);
  }

  // What to request from another node, if anything. OnPlaces takes its answer.
  std::optional<pb::PlaceRequest> RequestFrom(const std::string& node, const pb::BatchNeeds& needs, Instant now) {
    const auto lane = lanes_.find(needs.SerializeAsString());
    if (lane == lanes_.end() || needs.crashes() >= kCrashesToRunAlone) return std::nullopt;
    const auto oldest = std::ranges::find_if(lane->second.jobs, kIsOwn);
    if (oldest == lane->second.jobs.end() || HasRefused(needs.refused_by(), node, 0)) return std::nullopt;
    if (!requests_.emplace(lane->first, node).second) return std::nullopt;
    pb::PlaceRequest request;
    *request.mutable_needs() = needs;
    request.set_batches(static_cast<uint32_t>(lane->second.jobs.size()));
    request.set_waited_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(now - oldest->first)));
    return request;
  }

  // Removes the work that moves to that node.
  std::vector<Work> OnPlaces(const std::string& node, const pb::BatchNeeds& needs, int places) {
    const std::string key = needs.SerializeAsString();
    requests_.erase({key, node});
    std::vector<Work> moved;
    for (const auto lane = lanes_.find(key); lane != lanes_.end() && places > 0; --places) {
      const auto oldest = std::ranges::find_if(lane->second.jobs, kIsOwn);
      if (oldest != lane->second.jobs.end()) moved.push_back(Remove(lane->second, oldest).work);
    }
    return moved;
  }

  void Release(HostPlace place, const std::string& actor, Instant now) {
    const auto found = hosts_.find(place.host);
    if (found == hosts_.end()) return;
    Host& host = found->second;
    --host.occupied;
    host.lenders.erase(actor);
    if (place.crashes != 0) --host.suspects;
    if (place.crashes >= kCrashesToIsolate) {
      host.has_isolated = false;
      host.closed_until = now;
    }
    Fill(place.host, now);
  }

  void OnHandlerAsk(HostProcess id, const pb::HandlerAsk& ask, Instant now) {
    if (!hosts_.contains(id)) return;
    auto& lenders = hosts_.at(id).lenders;
    Lender& lender = lenders.try_emplace(ask.actor(), Lender{kAskPriority + ask.callers(), now}).first->second;
    lender.asks.insert(ask.id());
    if (ask.ended()) lender.asks.erase(ask.id());
    if (lender.asks.empty()) lenders.erase(ask.actor());
    Fill(id, now);
  }

  // Gives the needs of all lanes.
  std::vector<pb::BatchNeeds> Tick(Instant now) {
    std::vector<pb::BatchNeeds> waiting;
    for (auto& [key, lane] : lanes_) {
      for (auto next = lane.jobs.begin(); next != lane.jobs.end();) {
        const auto job = next++;
        if (job->second.work->ended() || (lane.hosts.empty() && kIsOwn(*job))) placed_.push_back(Remove(lane, job));
      }
      if (!lane.jobs.empty()) lane.used = now;
      waiting.push_back(lane.needs);
    }
    std::erase_if(lanes_, [now](const auto& lane) { return now - lane.second.used >= kEmptyLaneLifetime; });
    FillAll(now);
    return waiting;
  }

  // The jobs that have got a place, or never will. The caller removes them.
  std::deque<Job>& placed() { return placed_; }

  // `taken` has the host of each place that the caller has got and not released.
  void CheckInvariants(const std::multiset<HostProcess>& taken) const {
    std::array<size_t, 2> bytes = {};
    for (const auto& [key, lane] : lanes_) {
      for (const auto& [since, job] : lane.jobs) bytes[lane.needs.priority() != 0] += job.bytes;
      for (const HostProcess id : lane.hosts) {
        const Host& host = hosts_.at(id);
        CHECK(lane.jobs.empty() || !host.Admits(lane.needs, host.filled)) << "no place is free beside a runnable job";
      }
    }
    CHECK(bytes == bytes_) << "the counted bytes are those of the waiting jobs";
    for (const auto& [id, host] : hosts_) {
      CHECK_EQ(host.occupied, taken.count(id) + host.alone.has_value()) << "used and reserved places add up";
      CHECK_LE(host.lenders.size(), taken.count(id)) << "only a handler that has a place lends one";
      CHECK_LE(host.suspects, host.has_isolated ? 1 : host.occupied) << "an isolated suspect runs beside no other";
      CHECK(host.has_isolated || !host.alone.has_value()) << "a job that runs alone keeps other suspects out";
    }
  }

 private:
  // For asks, and for stored messages. Nested asks have as much again.
  static constexpr size_t kMaxQueuedBytes = 32 << 20;
  // A job that should run alone waits this long for others to end, and keeps new ones out for as long.
  static constexpr Duration kLongestExclusion = absl::Seconds(30);
  // A group of suspects has this fraction of a worker's places, or this size in a host without a limit.
  static constexpr size_t kSuspectGroups = 4;
  static constexpr size_t kSuspectsInProcess = 16;
  // A handler lends its place to asks that are less deeply nested than its own only after this wait.
  static constexpr Duration kShallowLoanDelay = absl::Milliseconds(250);
  // Among the first jobs of a lane, one that prefers another host counts as this much younger.
  static constexpr Duration kMovePenalty = absl::Milliseconds(100);
  static constexpr size_t kJobsCompared = 16;
  // A lane keeps its turn while another node renews its request.
  static constexpr Duration kEmptyLaneLifetime = absl::Seconds(1);
  // One in so many places ignores the priorities.
  static constexpr uint64_t kFairPlaceInterval = 4;

  static constexpr auto kIsOwn = [](const auto& entry) { return entry.second.preferred != kAnotherNode; };

  struct Lane {
    pb::BatchNeeds needs;
    HostProcesses hosts;
    uint64_t last_turn = 0;
    Instant used = {};
    std::multimap<Instant, Job> jobs = {};
  };
  struct Lender {
    uint32_t priority = 0;
    Instant since;
    std::set<uint64_t> asks = {};
  };
  struct Host {
    bool Admits(const pb::BatchNeeds& needs, Instant now) const {
      if (needs.priority() <= kAskPriority) {
        return occupied < capacity && !draining && !alone.has_value() && now >= closed_until &&
               (needs.crashes() == 0 || AdmitsSuspect(needs.crashes()));
      }
      if (occupied < capacity && !draining) return true;
      const auto lent = static_cast<size_t>(std::ranges::count_if(lenders, [&](const auto& each) {
        return needs.priority() >= each.second.priority || now - each.second.since >= kShallowLoanDelay;
      }));
      return lent > 0 && occupied - lent - alone.has_value() < capacity;
    }
    bool AdmitsSuspect(uint32_t crashes) const {
      if (suspects == 0) return true;
      const size_t group = capacity == SIZE_MAX ? kSuspectsInProcess : capacity / kSuspectGroups;
      return crashes < kCrashesToIsolate && !has_isolated && suspects < group;
    }

    size_t capacity = SIZE_MAX;
    size_t occupied = 0;
    size_t suspects = 0;      // among `occupied`, from kCrashesToGroup on
    uint64_t jobs_taken = 0;  // without lent places
    bool draining = false;
    bool has_isolated = false;
    Instant closed_until;
    Instant filled;            // when it last looked for jobs
    std::optional<Job> alone;  // it has a place, and waits for the other jobs to end
    std::map<std::string, Lender> lenders;
  };

  Job Remove(Lane& lane, typename std::multimap<Instant, Job>::iterator job) {
    bytes_[lane.needs.priority() != 0] -= job->second.bytes;
    return std::move(lane.jobs.extract(job).mapped());
  }

  HostPlace Occupy(HostProcess id, const pb::BatchNeeds& needs) {
    Host& host = hosts_.at(id);
    ++host.occupied;
    if (needs.crashes() != 0) ++host.suspects;
    host.has_isolated |= needs.crashes() >= kCrashesToIsolate;
    return {id, needs.crashes()};
  }

  Lane* NextLane(HostProcess id, const Host& host, Instant now) {
    const bool fair = (host.jobs_taken + 1) % kFairPlaceInterval == 0;
    const auto rank = [fair](const Lane& lane) { return std::pair(fair ? 0 : lane.needs.priority(), ~lane.last_turn); };
    Lane* next = nullptr;
    for (auto& [key, lane] : lanes_) {
      if (lane.jobs.empty() || (next != nullptr && rank(lane) < rank(*next))) continue;
      if (host.Admits(lane.needs, now) && std::ranges::count(lane.hosts, id) > 0) next = &lane;
    }
    return next;
  }

  void FillAll(Instant now) {
    for (const auto& [id, host] : hosts_) Fill(id, now);
  }

  void Fill(HostProcess id, Instant now) {
    Host& host = hosts_.at(id);
    host.filled = now;
    const auto due = [id](const auto& entry) {
      return entry.second.preferred == 0 || entry.second.preferred == id ? entry.first : entry.first + kMovePenalty;
    };
    while (Lane* const lane = NextLane(id, host, now)) {
      const auto end = std::ranges::next(lane->jobs.begin(), kJobsCompared, lane->jobs.end());
      Job job = Remove(*lane, std::ranges::min_element(lane->jobs.begin(), end, {}, due));
      job.place = Occupy(id, lane->needs);
      lane->last_turn = ++turns_;
      if (host.occupied <= host.capacity) ++host.jobs_taken;
      if (lane->needs.crashes() < kCrashesToRunAlone) {
        placed_.push_back(std::move(job));
      } else {
        host.alone.emplace(std::move(job));
        host.closed_until = now + kLongestExclusion;
      }
    }
    if (!host.alone.has_value() || (host.occupied > 1 && now < host.closed_until)) return;
    placed_.push_back(*std::move(host.alone));
    host.alone.reset();
    host.closed_until = now + kLongestExclusion;
  }

  const std::function<HostProcesses(const pb::BatchNeeds&)> capable_;
  std::map<HostProcess, Host> hosts_;
  std::map<std::string, Lane> lanes_;                       // by their serialized needs
  std::set<std::pair<std::string, std::string>> requests_;  // in flight: lane and node
  std::array<size_t, 2> bytes_ = {};
  std::deque<Job> placed_;
  uint64_t turns_ = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_RUN_QUEUE_H_
