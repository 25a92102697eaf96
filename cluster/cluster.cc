#include "cluster/cluster.h"

#include <glog/logging.h>

#include "actor/base/type_name.h"
#include "cluster/tracing/tracer.h"

namespace troupe {
namespace {

// The most frames that may wait for the membership's actor, and the most of them that may be the registry's: those are
// large and are told again, so they must not push out the others.
constexpr size_t kMailbox = 1024;
constexpr int kMaxRegistryFrames = 128;

}  // namespace

Cluster::Cluster(ClusterOptions options, ActorSystem& system, Transport& transport, NodeMemory& memory)
    : system_(system),
      transport_(transport),
      memory_(memory),
      options_(std::move(options)),
      directory_(options_.self),
      tracer_(std::make_shared<Tracer>(system.executor(), options_.self.name)),
      actors_(system, messages_, transport, junk_, options_.self) {}

void Cluster::Start() {
  if (memory_.SavedLineage().has_value()) directory_.SetRaftPeers({});
  membership_ = system_.Spawn<Membership>(
      // It has its own thread, since a node that answers late would be taken for dead.
      SpawnOptions{
          .mailbox_capacity = kMailbox, .overflow = Overflow::kDropOldest, .dispatch = Dispatch::Pinned("membership")},
      MembershipOptions{options_.self, options_.seeds, options_.swim, options_.random, options_.refused,
                        options_.is_storage_node, options_.check_earlier_release},
      &directory_, &transport_, &actors_, &junk_, &memory_, &health_);
  // The name is free, since no other actor has a name on this node yet.
  (void)system_.Register("membership", membership_);
  transport_.Start(*this);
  membership_.Tell(BeginToJoin{});
}

absl::Status Cluster::Claim(const std::string& name, const std::shared_ptr<Cell>& actor, const std::string& type,
                            absl::FunctionRef<bool()> has_name, std::function<void(NameLost)> on_lost) {
  absl::Status claimed = directory_.Claim(name, actor->id().value, type, system_.executor().Now(), has_name);
  if (!claimed.ok()) return claimed;
  membership_.Tell(NameClaimed{name, actor, std::move(on_lost)});
  return absl::OkStatus();
}

absl::Status Cluster::CheckHolder(std::string_view name, const Directory::Holder& holder, const std::type_info& type) {
  const absl::string_view text(name.data(), name.size());
  if (!holder.reachable) {
    return absl::UnavailableError(absl::StrCat(text, " lives on node ", holder.node.name,
                                               holder.restarted ? ", which is starting again" : ", which is dead"));
  }
  if (holder.type != TypeName(type)) {
    return absl::FailedPreconditionError(
        absl::StrCat("the actor ", text, " is a ", holder.type, ", not a ", TypeName(type)));
  }
  return absl::OkStatus();
}

void Cluster::Serve(Lane lane, FrameReceiver& receiver) {
  CHECK(lane != Lane::kControl && lane != Lane::kActors) << "the cluster itself uses lane " << static_cast<int>(lane);
  FrameReceiver* nobody = nullptr;
  CHECK(served_[static_cast<size_t>(lane)].compare_exchange_strong(nobody, &receiver))
      << "lane " << static_cast<int>(lane) << " is served already";
}

void Cluster::OnFrame(const std::string& peer, Lane lane, std::string bytes) {
  if (lane == Lane::kControl) {
    membership_.Tell(ControlFrame{peer, std::move(bytes)});
    return;
  }
  if (lane == Lane::kRaft && !directory_.IsRaftPeer(peer)) return;
  if (lane != Lane::kActors) {
    FrameReceiver* receiver = served_[static_cast<size_t>(lane)].load();
    if (receiver == nullptr) return junk_.Count(peer, "a frame on a lane that nobody serves");
    return receiver->OnFrame(peer, lane, std::move(bytes));
  }
  thread_local internal::v1::ActorFrame reused;
  internal::v1::ActorFrame large;
  internal::v1::ActorFrame& frame = bytes.size() > kMaxReusedFrameBytes ? large : reused;
  if (!frame.ParseFromString(bytes) || frame.more_size() > kMaxAppendedToFrame) {
    frame = {};  // frees the entries
    return junk_.Count(peer, absl::StrCat(bytes.size(), " bytes that are not a valid frame"));
  }
  if (frame.has_registry_digest() || frame.has_registry_deltas()) {
    actors_.NoteSender(peer, frame);
    std::shared_ptr<void> place(nullptr, [waiting = registry_frames_](void*) { waiting->fetch_sub(1); });
    if (registry_frames_->fetch_add(1) >= kMaxRegistryFrames) return;
    membership_.Tell(RegistryFrame{peer, std::move(frame), std::move(place)});
    return;
  }
  actors_.OnReusedFrame(peer, frame);
}

void Cluster::OnLost(const std::string& peer, Lane lane, const FrameLoss& loss) {
  if (lane == Lane::kActors) return actors_.OnLost(peer, loss);
  if (FrameReceiver* receiver = served_[static_cast<size_t>(lane)].load()) receiver->OnLost(peer, lane, loss);
}

}  // namespace troupe
