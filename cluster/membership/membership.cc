#include "cluster/membership/membership.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/membership/event_text.h"

namespace troupe {
namespace {

constexpr Duration kHousekeeping = absl::Seconds(1);

}  // namespace

Membership::Membership(MembershipOptions options, Directory* directory, Transport* transport, RemoteActors* actors,
                       JunkCounter* junk, NodeMemory* memory, Health* health)
    : options_(std::move(options)),
      transport_(*transport),
      actors_(*actors),
      junk_(*junk),
      health_(*health),
      swim_(options_, *directory, *transport, *actors, *memory,
            [this](const std::vector<swim::Event>& events, Context& context) { OnEvents(events, context); }),
      names_(*directory, *transport, *actors, options_.random.Split("membership")),
      news_(*health),
      gate_(/*was_in_cluster=*/!options_.self.cluster_id.empty(), /*asks_seeds=*/!options_.seeds.empty()) {}

void Membership::Started(Context& context) {
  context.Every(kHousekeeping, HousekeepingDue{});
  gate_.Start(context.Now());
  swim_.Start(context.Now());
}

void Membership::Restarting(const absl::Status& failure, Context&) {
  options_.refused(absl::Status(failure.code(), absl::StrCat("the membership failed: ", failure.message())));
}

void Membership::Handle(BeginToJoin, Context& context) { swim_.Join(context); }
void Membership::Handle(SwimDue, Context& context) { swim_.Tick(context); }
void Membership::Handle(PersistAgain, Context& context) { swim_.Persist(context); }

void Membership::Handle(ControlFrame frame, Context& context) {
  const absl::Status read = swim_.Receive(frame.bytes, context);
  if (!read.ok()) junk_.Count(frame.peer, std::string(read.message()));
}

void Membership::Handle(RegistryFrame in, Context& context) {
  const std::string& cluster_id = swim_.core().cluster_id();
  if (cluster_id.empty() || in.frame.cluster_id() != cluster_id) {
    return junk_.Count(in.peer, "names of another cluster");
  }
  names_.Receive(in.peer, in.frame, swim_.core().self());
  if (!in.frame.has_registry_deltas()) return;
  gate_.Heard(in.frame.from_id());
  gate_.AnswerIfOpen(context.Now());
}

void Membership::Handle(HousekeepingDue, Context& context) {
  health_.Look(context.Now());
  actors_.Tick();
  names_.SendDigestToOne(swim_.live());
  gate_.AnswerIfOpen(context.Now());
  swim_.SavePeers(context);
  swim_.TickLineage(context);
  names_.Collect(context.Now(), swim_.live());
}

void Membership::Handle(AwaitJoined, Reply<void> reply, Context& context) {
  gate_.Wait(std::move(reply));
  gate_.AnswerIfOpen(context.Now());
}

void Membership::Handle(ForgetMember forget, Reply<void> reply, Context& context) {
  const std::optional<swim::Member> member = swim_.core().Find(forget.name);
  if (!member) return reply(absl::NotFoundError(absl::StrCat("there is no node ", forget.name)));
  if (member->state == swim::State::kLeft || swim_.LetGo(forget.name, context)) return reply(absl::OkStatus());
  reply(absl::FailedPreconditionError(absl::StrCat("node ", forget.name, " is not dead; stop it first")));
}

void Membership::Handle(LeaveCluster, Reply<void> reply, Context& context) {
  swim_.Leave(context);
  leaving_.push_back(std::move(reply));
  // Nobody acknowledges gossip. In this time the announcement is sent, and repeated once.
  context.After(1.5 * options_.swim.gossip_period, LeaveAnnounced{});
}

void Membership::Handle(LeaveAnnounced, Context&) {
  for (Reply<void>& reply : std::exchange(leaving_, {})) reply(absl::OkStatus());
}

void Membership::Handle(RequireClusterVersion required, Context&) { swim_.RequireVersion(required.version); }

void Membership::Handle(NameClaimed claimed, Context& context) {
  const std::shared_ptr<Cell> actor = claimed.actor;
  if (names_.Claimed(std::move(claimed), swim_.live())) context.Watch(Address<ActorBase>(actor));
}

void Membership::Handle(Terminated terminated, Context& context) {
  names_.Terminated(terminated.id, context.Now(), swim_.live());
}

// Tells the other parts of this room what SWIM has found out.

void Membership::OnEvents(const std::vector<swim::Event>& events, Context& context) {
  for (const swim::Event& event : events) OnEvent(event, context);
  names_.TellLost();
  gate_.AnswerIfOpen(context.Now());
}

void Membership::OnEvent(const swim::Event& event, Context& context) {
  using Kind = swim::Event::Kind;
  const swim::Node& node = event.member.node;
  const std::string& cluster_id = swim_.core().cluster_id();
  if (event.kind == Kind::kRefused) return options_.refused(absl::FailedPreconditionError(TextOf(event, cluster_id)));
  news_.Tell(context.Now(), event, cluster_id);
  switch (event.kind) {
    case Kind::kJoined:
    case Kind::kUpdated:
    case Kind::kRefuted:
      return OnAlive(event);
    case Kind::kDied:
    case Kind::kLeft:
      return OnGone(node);
    case Kind::kForgotten:
      gate_.Gone(node);
      names_.Forgotten(node, context.Now());
      return actors_.OnForgotten(node.name);
    case Kind::kAdmitted:
      return OnAdmitted();
    default:
      return;
  }
}

void Membership::OnAlive(const swim::Event& event) {
  const swim::Node& node = event.member.node;
  if (event.kind == swim::Event::Kind::kJoined) names_.Joined(node);
  gate_.Alive(node);
  actors_.OnAlive(node);
  names_.SendDigest(node.address, /*answer_with_digest=*/true);
}

void Membership::OnGone(const swim::Node& node) {
  actors_.OnDead(node);
  transport_.Disconnect(node.address);
  gate_.Gone(node);
  names_.Gone(node);
}

void Membership::OnAdmitted() {
  gate_.Admitted(swim_.live());
  for (const swim::Node& peer : swim_.live()) names_.SendDigest(peer.address, /*answer_with_digest=*/true);
}

}  // namespace troupe
