#include "cluster/membership/swim_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/membership/lineage.h"
#include "cluster/membership/membership.h"
#include "cluster/membership/swim_wire.h"
#include "cluster/swim/well_formed.h"

namespace troupe {
namespace {

constexpr size_t kMaxSavedPeers = 64;
constexpr size_t kMaxHeldEffects = 1024;
constexpr Duration kPersistAgain = absl::Milliseconds(100);

}  // namespace

SwimDriver::SwimDriver(const MembershipOptions& options, Directory& directory, Transport& transport,
                       RemoteActors& actors, NodeMemory& memory, Told told)
    : options_(options),
      directory_(directory),
      transport_(transport),
      actors_(actors),
      memory_(memory),
      told_(std::move(told)),
      core_(options.swim, options.self.cluster_id, swim::Node{options.self.run(), options.self.address},
            options.random.Split("swim")) {}

SwimDriver::~SwimDriver() = default;

void SwimDriver::Start(Instant now) {
  ShowMembers();
  if (const std::optional<std::string> saved = memory_.SavedLineage()) {
    lineage_ = std::make_unique<Lineage>(core_, options_.seeds, options_.random.Split("lineage").Next(), *saved, now,
                                         options_.swim.probe_period, options_.is_storage_node);
  }
}

void SwimDriver::Join(Context& context) {
  swim::Effects effects;
  // A node without seeds and without a cluster has nobody to ask. The core is called all the same, since it reports
  // that.
  if (!options_.seeds.empty() || core_.cluster_id().empty()) core_.Join(context.Now(), options_.seeds, effects);
  CarryOut(std::move(effects), context);
}

absl::Status SwimDriver::Receive(const std::string& bytes, Context& context) {
  std::optional<Lineage::Stamp> stamp;
  absl::StatusOr<swim::Message> message = DecodeSwimMessage(bytes, &stamp);
  if (!message.ok()) return message.status();
  if (absl::Status compatible = CheckRelease(*message, stamp.has_value() ? stamp->supported_version() : 0);
      !compatible.ok()) {
    options_.refused(std::move(compatible));
    return absl::OkStatus();
  }
  if (after_persisting_.size() >= kMaxHeldEffects) return absl::OkStatus();
  if (lineage_ == nullptr) {
    Deliver(*message, context);
  } else {
    CarryOut(lineage_->Receive(context.Now(), *std::move(message), stamp), context);
  }
  return absl::OkStatus();
}

absl::Status SwimDriver::CheckRelease(const swim::Message& message, uint32_t supported_version) const {
  if (options_.check_earlier_release == nullptr || supported_version >= options_.swim.version) return absl::OkStatus();
  // A node that is still joining hears only from its seeds.
  const bool own_cluster = core_.cluster_id().empty() || message.cluster_id == core_.cluster_id();
  if (!own_cluster || message.cluster_id.empty() || !swim::IsWellFormed(message.from)) return absl::OkStatus();
  return options_.check_earlier_release(message.from.name);
}

void SwimDriver::Deliver(const swim::Message& message, Context& context) {
  swim::Effects effects;
  core_.Receive(context.Now(), message, effects);
  if (effects.round_trip.has_value()) directory_.NoteRoundTrip(effects.round_trip->first, effects.round_trip->second);
  CarryOut(std::move(effects), context);
}

void SwimDriver::TickLineage(Context& context) {
  if (lineage_ != nullptr) CarryOut(lineage_->Tick(context.Now()), context);
}

void SwimDriver::CarryOut(LineageEffects effects, Context& context) {
  if (effects.raft_peers.has_value()) directory_.SetRaftPeers(*std::move(effects.raft_peers));
  // Nothing may leave under an identity that is not saved yet. The next tick makes up for it.
  if (persisting_) effects.send.clear();
  for (const auto& [out, stamp] : effects.send) {
    transport_.Send(out.address, Lane::kControl, EncodeSwimMessage(out.message, &stamp)).IgnoreError();
  }
  if (effects.save.has_value()) {
    context.RunBlocking([memory = &memory_, bytes = *std::move(effects.save)] { return memory->SaveLineage(bytes); },
                        [this](const absl::Status& saved) {
                          lineage_->OnSaved(saved.ok());
                          LOG_IF(WARNING, !saved.ok() && unsaved_log_.NextWithoutTimer() > 0) << saved.message();
                        });
  }
  if (!effects.events.empty()) told_(effects.events, context);
  if (effects.generation_reused) {
    swim::Effects raised;
    core_.SkipGeneration(context.Now(), raised);
    CarryOut(std::move(raised), context);
  }
  for (const swim::Message& message : effects.accepted) Deliver(message, context);
}

bool SwimDriver::LetGo(const std::string& name, Context& context) {
  swim::Effects effects;
  const bool done = core_.LetGo(context.Now(), name, effects);
  CarryOut(std::move(effects), context);
  return done;
}

void SwimDriver::Leave(Context& context) {
  swim::Effects effects;
  core_.Leave(context.Now(), effects);
  CarryOut(std::move(effects), context);
  ShowMembers();
}

void SwimDriver::Tick(Context& context) {
  timer_.reset();
  // Saved arms the timer again when the disk has answered.
  if (after_persisting_.size() >= kMaxHeldEffects) return;
  swim::Effects effects;
  core_.Tick(context.Now(), effects);
  CarryOut(std::move(effects), context);
}

void SwimDriver::CarryOut(swim::Effects effects, Context& context) {
  ArmTimer(context);
  if (persisting_) {
    after_persisting_.push_back(std::move(effects));
    return;
  }
  if (!effects.generation.has_value() && !effects.cluster_id.has_value()) {
    return SendAndTell(std::move(effects), context);
  }
  persisting_ = true;
  after_persisting_.push_back(std::move(effects));
  Persist(context);
}

void SwimDriver::Persist(Context& context) {
  // The newest id and generation are saved, since effects that wait may have raised them again.
  const std::string cluster_id = core_.cluster_id();
  const uint64_t generation = core_.self().generation;
  // Whether the save was begun. The status code cannot tell: it is the same for a full disk and for too much work
  // waiting.
  auto tried = std::make_shared<bool>(false);
  context.RunBlocking(
      [memory = &memory_, cluster_id, generation, tried] {
        *tried = true;
        return memory->SaveIdentity(cluster_id, generation);
      },
      [this, context, cluster_id, generation, tried](absl::Status saved) mutable {
        if (saved.ok()) return Saved(cluster_id, generation, context);
        if (*tried || !absl::IsResourceExhausted(saved)) return options_.refused(saved);
        if (const uint64_t times = unsaved_log_.NextWithoutTimer()) {
          LOG(WARNING) << "this node's identity is not saved yet, tried " << times << " times: " << saved.message();
        }
        context.After(kPersistAgain, PersistAgain{});
      });
}

void SwimDriver::Saved(const std::string& cluster_id, uint64_t generation, Context& context) {
  persisting_ = false;
  directory_.SetSelf(cluster_id, generation);
  actors_.SetSelf(directory_.self());
  std::deque<swim::Effects> waiting = std::exchange(after_persisting_, {});
  SendAndTell(std::move(waiting.front()), context);
  waiting.pop_front();
  for (swim::Effects& later : waiting) CarryOut(std::move(later), context);
  ArmTimer(context);
}

void SwimDriver::SendAndTell(swim::Effects effects, Context& context) {
  for (const swim::Outgoing& out : effects.messages) {
    const Lineage::Stamp stamp = lineage_ == nullptr ? Lineage::Stamp() : lineage_->StampFor(out.address);
    std::string bytes = EncodeSwimMessage(out.message, lineage_ == nullptr ? nullptr : &stamp);
    absl::Status sent = transport_.Send(out.address, Lane::kControl, std::move(bytes)).status();
    if (!sent.ok()) VLOG(1) << "a message to " << out.address << " was not sent: " << sent.message();
  }
  if (effects.events.empty()) return;
  for (swim::Event& event : effects.events) AddReasons(event);
  for (const swim::Event& event : effects.events) {
    live_.Apply(event);
    if (lineage_ == nullptr) continue;
    if (event.kind == swim::Event::Kind::kLeft) lineage_->Forget(event.member.node.name);
    if (event.kind == swim::Event::Kind::kForgotten) lineage_->EndSessions(event.member.node.name);
  }
  ShowMembers();
  peers_changed_ = true;
  told_(effects.events, context);
  SavePeers(context);
  TickLineage(context);
}

// The core knows only that nobody answers. The transport often knows why.
void SwimDriver::AddReasons(swim::Event& event) const {
  for (const std::string& seed : event.seeds) {
    const std::string why = transport_.WhyUnreached(seed);
    if (!why.empty()) absl::StrAppend(&event.words, event.words.empty() ? "" : "; ", why);
  }
  if (event.accuser == core_.self().name) event.words = transport_.WhyUnreached(event.member.node.address);
}

void SwimDriver::ShowMembers() {
  directory_.SetMembers([this](absl::FunctionRef<void(const swim::Member&)> visit) { core_.VisitMembers(visit); });
}

void SwimDriver::ArmTimer(Context& context) {
  const Instant due = core_.NextDeadline();
  if (timer_.has_value() && timer_due_ == due) return;
  if (timer_.has_value()) context.Cancel(*timer_);
  timer_due_ = due;
  timer_ = context.After(std::max(due - context.Now(), absl::ZeroDuration()), SwimDue{});
}

std::vector<std::string> SwimDriver::PeersToSave() const {
  std::vector<std::string> peers;
  auto has_room = [&peers] { return peers.size() < kMaxSavedPeers; };
  // Live peers come first, since there may not be room for all.
  for (const swim::Node& node : live()) {
    if (has_room()) peers.push_back(node.address);
  }
  if (!has_room()) return peers;
  core_.VisitMembers([&](const swim::Member& member) {
    if (member.state == swim::State::kDead && has_room()) peers.push_back(member.node.address);
  });
  return peers;
}

void SwimDriver::SavePeers(Context& context) {
  if (!peers_changed_ || saving_peers_) return;
  peers_changed_ = false;
  std::vector<std::string> peers = PeersToSave();
  if (peers.empty() || peers == saved_peers_) return;
  saving_peers_ = true;
  context.RunBlocking([memory = &memory_, peers] { return memory->SavePeers(peers); },
                      [this, context, peers](absl::Status saved) mutable {
                        saving_peers_ = false;
                        if (saved.ok()) {
                          saved_peers_ = peers;
                          // What was saved may lack most peers, and --reinitialize counts them.
                          SavePeers(context);
                        } else {
                          peers_changed_ = true;
                          if (unsaved_log_.NextWithoutTimer() > 0) LOG(WARNING) << saved.message();
                        }
                      });
}

}  // namespace troupe
