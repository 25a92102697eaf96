#include "server/node/quarantine.h"

#include <glog/logging.h>

#include "absl/strings/str_cat.h"
#include "cluster/membership/swim_wire.h"
#include "cluster/swim/well_formed.h"
#include "proto/rpc_status.h"
#include "server/node/await_join.h"
#include "troupe/internal/v1/raft.pb.h"

namespace troupe {
namespace {

Problem QuarantineProblem(const NodeIdentity& self, const Probation& probation) {
  return {.summary = absl::StrCat("node ", self.name, " is quarantined and serves no data: it has bootstrapped a new ",
                                  "cluster, but another cluster takes this node for a member"),
          .remedy = absl::StrCat("restart it as `troupe-node --join=", probation.claimed_by, " --data-dir=DIRECTORY`",
                                 probation.elected ? " and without --bootstrap-expect" : "",
                                 " to rejoin, on its original directory or an empty one; ",
                                 "or as `troupe-node --keep-cluster=", self.cluster_id,
                                 "` to keep the new cluster; leave its other flags as they are. ",
                                 "If its directory is lost and the other nodes have no quorum without it, ",
                                 "as after the loss of the first of two nodes, it cannot rejoin yet: stop the others, ",
                                 "run `troupe-node recover DATA_DIR...` on their directories, and start them again")};
}

}  // namespace

// Counts the minutes, and keeps the saved probation up to date. A save that fails is retried a minute later.
class Quarantine::Keeper : public Actor<Keeper> {
 public:
  struct MinutePassed {};
  struct Changed {};

  Keeper(Quarantine* quarantine, Probation saved, SaveProbation save)
      : quarantine_(*quarantine), saved_(std::move(saved)), save_(std::move(save)) {}

  void Started(Context& context) { context.Every(absl::Minutes(1), MinutePassed{}); }
  void Handle(Changed, Context& context) { Save(context); }
  void Handle(MinutePassed, Context& context) {
    quarantine_.Update([](Probation& probation) { probation.OnMinute(); });
    Save(context);
  }

 private:
  void Save(Context& context) {
    if (saved_.established()) return context.Stop();
    const Probation latest = quarantine_.probation();
    if (latest == saved_ || std::exchange(saving_, true)) return;
    context.RunBlocking([save = save_, latest] { return save(latest); },
                        [this, context, latest](const absl::Status& status) mutable {
                          saving_ = false;
                          LOG_IF(WARNING, !status.ok()) << status.message();
                          if (!status.ok()) return;
                          saved_ = latest;
                          Save(context);
                        });
  }

  Quarantine& quarantine_;
  Probation saved_;
  const SaveProbation save_;
  bool saving_ = false;
};

void Quarantine::Attach(Cluster& cluster, const Probation& saved, SaveProbation save) {
  cluster_ = &cluster;
  if (saved.established()) return;
  keeper_ = cluster.system().Spawn<Keeper>(SpawnOptions{}, this, saved, std::move(save));
  Update([&](Probation& probation) { probation = saved; });
}

absl::Status Quarantine::Check() const {
  if (!active_) return absl::OkStatus();
  const NodeIdentity self = cluster_->self();
  const Problem problem = QuarantineProblem(self, probation());
  return AsRefusal(WaitingError(DescribeSelf(*cluster_, facts_), self.cluster_id, problem));
}

void Quarantine::Start(FrameReceiver& receiver) {
  receiver_ = &receiver;
  transport_.Start(*this);
}

void Quarantine::OnFrame(const std::string& peer, Lane lane, std::string frame) {
  if (!established_ && lane == Lane::kControl) OnGossip(frame);
  if (!established_ && lane == Lane::kBeats) OnHeartbeat(peer, frame);
  if (!active_) receiver_->OnFrame(peer, lane, std::move(frame));
}

void Quarantine::OnGossip(const std::string& frame) {
  const absl::StatusOr<swim::Message> message = DecodeSwimMessage(frame);
  if (!message.ok() || !swim::IsWellFormed(*message)) return;
  const NodeIdentity self = cluster_->self();
  Update([&](Probation& probation) { probation.OnGossip(self, *message); });
  if (!active_) return;
  if (const std::optional<swim::Message> reply = ReplyFromQuarantine(self, *message)) {
    transport_.Send(message->from.address, Lane::kControl, EncodeSwimMessage(*reply)).IgnoreError();
  }
}

void Quarantine::OnHeartbeat(const std::string& peer, const std::string& frame) {
  constexpr size_t kClockBytes = sizeof(uint64_t);  // see Beats::Encode
  internal::v1::LeaderBeat beat;
  if (frame.size() < kClockBytes || !beat.ParseFromString(frame.substr(kClockBytes))) return;
  const NodeIdentity self = cluster_->self();
  Update([&](Probation& probation) { probation.OnHeartbeat(self, beat.cluster_id(), peer); });
}

void Quarantine::Update(absl::FunctionRef<void(Probation&)> change) {
  Probation changed;
  {
    const MutexLock lock(mutex_);
    changed = probation_;
    change(changed);
    if (std::exchange(probation_, changed) == changed) return;
    established_ = changed.established();
    active_ = changed.quarantined();
  }
  keeper_.Tell(Keeper::Changed{});
  if (!changed.quarantined()) return;
  cluster_->health().Report(cluster_->system().executor().Now(), kSubject,
                            QuarantineProblem(cluster_->self(), changed));
}

Probation Quarantine::probation() const {
  const MutexLock lock(mutex_);
  return probation_;
}

}  // namespace troupe
