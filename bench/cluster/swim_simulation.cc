#include "bench/cluster/swim_simulation.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "bench/cluster/swim_model.h"
#include "bench/cluster/swim_translation.h"
#include "cluster/membership/swim_wire.h"
#include "cluster/swim/swim.h"

namespace troupe {
namespace {

// Also the delay of every message.
constexpr Duration kSimulationStep = absl::Milliseconds(1);
constexpr Duration kIdleTime = absl::Seconds(10);
constexpr size_t kCrashes = 5;

// A core that knows all members, and has finished spreading the news of them.
swim::Swim SettledCore(const swim::Config& config, MemberId self, const swim::Message& full_table, Instant start) {
  swim::Swim core(config, kSimulatedClusterId, SimulatedNode(self), Random(self));
  const auto neighbor = static_cast<MemberId>(self == 0 ? 1 : 0);
  swim::Message introduction = full_table;
  introduction.from = SimulatedNode(neighbor);
  swim::Effects effects;
  core.Receive(start, introduction, effects);
  const swim::Message ping = FromModel({.kind = ModelMessage::Kind::kPing, .to = self, .from = neighbor});
  // Each ack takes updates off the gossip queue. Once that is empty, an ack has only its two random entries.
  do {
    effects.messages.clear();
    core.Receive(start, ping, effects);
  } while (effects.messages.back().message.gossip.size() > 2);
  return core;
}

// The real members have the lowest numbers.
class SwimSimulation {
 public:
  SwimSimulation(const SwimScenario& scenario, const std::atomic<bool>& stop);

  SwimOutcome Run();

 private:
  struct Traffic {
    void Add(const swim::Message& message) {
      ++messages;
      bytes += static_cast<double>(EncodeSwimMessage(message).size());
    }

    double messages = 0;
    double bytes = 0;
  };
  struct Crash {
    Instant time;
    std::map<MemberId, double> detected_after_s;
  };

  void AddCore(MemberId member, const swim::Message& full_table);
  void MeasureIdleTraffic();
  void MeasureDetection();
  void RunFor(Duration duration);
  void DeliverMessages();
  void TickMembers();
  void CollectFromCore(MemberId member, swim::Effects effects);
  void CollectFromModel(MemberId member);
  void RecordDeath(MemberId observer, MemberId dead);
  bool Arrives(MemberId to) {
    return !crashes_.contains(to) && !(lossy_ && random_.PerMille(scenario_.loss_per_mille));
  }

  const SwimScenario scenario_;
  const std::atomic<bool>& stop_;
  const swim::Config config_;
  Random random_{1};
  Instant now_;
  size_t steps_ = 0;
  bool lossy_ = false;
  ModelEffects model_effects_;
  std::vector<swim::Swim> cores_;
  std::vector<Instant> core_deadlines_;
  std::vector<ModelMember> models_;
  std::vector<std::pair<MemberId, swim::Message>> to_cores_;
  std::vector<ModelMessage> to_models_;
  std::map<MemberId, Crash> crashes_;
  Traffic probes_;
  Traffic tables_;
  SwimOutcome outcome_;
};

SwimSimulation::SwimSimulation(const SwimScenario& scenario, const std::atomic<bool>& stop)
    : scenario_(scenario), stop_(stop) {
  ModelMessage everybody{.kind = ModelMessage::Kind::kSyncAnswer};
  for (size_t i = 0; i < scenario.members; ++i) everybody.updates.push_back({static_cast<MemberId>(i)});
  const swim::Message full_table = FromModel(everybody);
  cores_.reserve(scenario.real_members);
  for (size_t i = 0; i < scenario.members && !stop; ++i) {
    const auto member = static_cast<MemberId>(i);
    if (i < scenario.real_members) {
      AddCore(member, full_table);
    } else {
      models_.emplace_back(config_, member, scenario.members, Random(random_.Next()), model_effects_);
    }
  }
}

// A core sends its first table within the base period, and the next one a much longer period later. Cores that started
// together would therefore exchange no tables while messages are lost, and exchanges cause most false deaths: a
// suspicion in a table counts as a confirmation. So the cores start at different times before the simulation does,
// which spreads their exchanges over the period like those of the models. Until then, all their pings are answered.
void SwimSimulation::AddCore(MemberId member, const swim::Message& full_table) {
  const Duration period = swim::SyncPeriod(config_.sync_period, scenario_.members);
  const Duration age = config_.sync_period + period * member / static_cast<int64_t>(scenario_.real_members);
  swim::Swim& core = cores_.emplace_back(SettledCore(config_, member, full_table, now_ + -age));
  for (Instant time = core.NextDeadline(); time <= now_; time = core.NextDeadline()) {
    swim::Effects effects;
    core.Tick(time, effects);
    for (const auto& [address, message] : effects.messages) {
      if (std::holds_alternative<swim::Sync>(message.body)) tables_.Add(message);
      const auto* ping = std::get_if<swim::Ping>(&message.body);
      if (ping == nullptr) continue;
      const ModelMessage ack{
          .kind = ModelMessage::Kind::kAck, .to = member, .seq = ping->seq, .from = SimulatedMemberId(address)};
      swim::Effects ignored;
      core.Receive(time, FromModel(ack), ignored);
    }
  }
  core_deadlines_.push_back(core.NextDeadline());
}

SwimOutcome SwimSimulation::Run() {
  MeasureIdleTraffic();
  MeasureDetection();
  return outcome_;
}

// Table exchanges are too rare to sample in a large cluster. But every core has sent a table in AddCore, and the rate
// is known: per period, a member starts one exchange and on average answers one.
void SwimSimulation::MeasureIdleTraffic() {
  RunFor(kIdleTime);
  const double core_seconds = static_cast<double>(scenario_.real_members) * absl::ToDoubleSeconds(kIdleTime);
  const double tables_per_s = 2 / absl::ToDoubleSeconds(swim::SyncPeriod(config_.sync_period, scenario_.members));
  outcome_.idle_messages_per_s = probes_.messages / core_seconds + tables_per_s;
  outcome_.idle_bytes_per_s = probes_.bytes / core_seconds + tables_per_s * tables_.bytes / tables_.messages;
}

void SwimSimulation::MeasureDetection() {
  lossy_ = true;
  for (size_t i = 1; i <= kCrashes; ++i) {
    RunFor(scenario_.lossy_time / (2 * kCrashes));
    crashes_[static_cast<MemberId>(scenario_.members - i)].time = now_;
  }
  RunFor(scenario_.lossy_time / 2);
  std::vector<double> times;
  for (const auto& [crashed, crash] : crashes_) {
    for (const auto& [observer, seconds] : crash.detected_after_s) {
      if (!crashes_.contains(observer)) times.push_back(seconds);
    }
  }
  outcome_.undetected = kCrashes * (scenario_.members - kCrashes) - times.size();
  outcome_.detection_s = SpreadOf(std::move(times));
  for (const swim::Swim& core : cores_) outcome_.refutations += core.counters().refutations;
  for (const ModelMember& model : models_) outcome_.refutations += model.refutations();
}

void SwimSimulation::RunFor(Duration duration) {
  for (const Instant end = now_ + duration; now_ < end && !stop_; ++steps_) {
    now_ = now_ + kSimulationStep;
    DeliverMessages();
    TickMembers();
  }
}

void SwimSimulation::DeliverMessages() {
  const auto for_cores = std::exchange(to_cores_, {});
  const auto for_models = std::exchange(to_models_, {});
  for (const auto& [member, message] : for_cores) {
    if (!Arrives(member)) continue;
    swim::Effects effects;
    cores_[member].Receive(now_, message, effects);
    CollectFromCore(member, std::move(effects));
  }
  for (const ModelMessage& message : for_models) {
    if (!Arrives(message.to)) continue;
    models_[message.to - cores_.size()].Receive(now_, message);
    CollectFromModel(message.to);
  }
}

void SwimSimulation::TickMembers() {
  for (size_t i = 0; i < cores_.size(); ++i) {
    const auto member = static_cast<MemberId>(i);
    if (now_ < core_deadlines_[i] || crashes_.contains(member)) continue;
    swim::Effects effects;
    cores_[i].Tick(now_, effects);
    CollectFromCore(member, std::move(effects));
  }
  const auto steps_per_tick = static_cast<size_t>(ModelMember::kTickInterval / kSimulationStep);
  for (size_t i = steps_ % steps_per_tick; i < models_.size(); i += steps_per_tick) {
    const auto member = static_cast<MemberId>(cores_.size() + i);
    if (crashes_.contains(member)) continue;
    models_[i].Tick(now_);
    CollectFromModel(member);
  }
}

void SwimSimulation::CollectFromCore(MemberId member, swim::Effects effects) {
  core_deadlines_[member] = cores_[member].NextDeadline();
  for (const swim::Event& event : effects.events) {
    if (event.kind == swim::Event::Kind::kDied) RecordDeath(member, SimulatedMemberId(event.member.node.name));
  }
  for (auto& [address, message] : effects.messages) {
    if (!lossy_) (std::holds_alternative<swim::Sync>(message.body) ? tables_ : probes_).Add(message);
    if (const MemberId to = SimulatedMemberId(address); to < cores_.size()) {
      to_cores_.emplace_back(to, std::move(message));
    } else {
      to_models_.push_back(ToModel(message, to));
    }
  }
}

void SwimSimulation::CollectFromModel(MemberId member) {
  for (const MemberId dead : model_effects_.deaths) RecordDeath(member, dead);
  for (ModelMessage& message : model_effects_.messages) {
    if (message.to < cores_.size()) {
      to_cores_.emplace_back(message.to, FromModel(message));
    } else {
      to_models_.push_back(std::move(message));
    }
  }
  model_effects_.deaths.clear();
  model_effects_.messages.clear();
}

void SwimSimulation::RecordDeath(MemberId observer, MemberId dead) {
  if (const auto crash = crashes_.find(dead); crash != crashes_.end()) {
    crash->second.detected_after_s.try_emplace(observer, absl::ToDoubleSeconds(now_ - crash->second.time));
  } else {
    ++outcome_.false_deaths;
  }
}

}  // namespace

SwimOutcome SimulateSwim(const SwimScenario& scenario, const std::atomic<bool>& stop) {
  return SwimSimulation(scenario, stop).Run();
}

}  // namespace troupe
