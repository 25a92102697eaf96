#include "cluster/app/app_host.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/gateway.h"
#include "cluster/app/payload_codec.h"

namespace troupe {
namespace {

struct DrainActors {
  Address<Gateway> gateway;  // to close first; may be empty
  std::vector<std::shared_ptr<LocalCell>> actors;
};

// Replies when the gateway has no ask in flight and all the actors have terminated.
class Drainer : public Actor<Drainer> {
 public:
  void Handle(const DrainActors& drain, Reply<void> drained, Context& context) {
    drained_ = std::move(drained);
    pending_ = drain.actors.size() + 1;
    for (const std::shared_ptr<LocalCell>& actor : drain.actors) context.Watch(Address<Drainer>(actor));
    // Until the gateway has closed, it could acknowledge a tell that a draining actor would drop.
    Future<void> closed = drain.gateway ? drain.gateway.Ask(GatewayClose{}, drained_.deadline() - context.Now())
                                        : ResolvedFuture<void>(absl::OkStatus());
    context.Then(std::move(closed), [this, actors = drain.actors, context](const absl::Status&) mutable {
      for (const std::shared_ptr<LocalCell>& actor : actors) actor->Drain();
      CountDown(context);
    });
  }
  void Handle(const Terminated&, Context& context) { CountDown(context); }

 private:
  void CountDown(Context& context) {
    if (--pending_ > 0) return;
    drained_(absl::OkStatus());
    context.Stop();
  }

  Reply<void> drained_;
  size_t pending_ = 0;
};

}  // namespace

AppHost::AppHost(Cluster& cluster, App app)
    : cluster_(cluster), app_(std::move(app)), registry_(cluster, app_.catalog()), router_(cluster, registry_) {
  app_.catalog().ExposeTo(cluster);
  Gateway::Expose(cluster);
}

absl::Status AppHost::Start() {
  // The gateway comes first: a node that knows an actor's name then knows its gateway too.
  if (!app_.catalog().empty()) {
    if (absl::Status started = Gateway::Start(cluster_, registry_); !started.ok()) return started;
  }
  for (const App::NamedActor& actor : app_.named()) {
    if (const absl::Status spawned = actor.spawn(registry_); !spawned.ok()) {
      return absl::Status(spawned.code(), absl::StrCat("cannot start the actor ", actor.name, ": ", spawned.message()));
    }
  }
  for (const App::StartHook& hook : app_.start_hooks()) {
    if (absl::Status status = hook(registry_); !status.ok()) return status;
  }
  return absl::OkStatus();
}

Future<void> AppHost::HandOver(Duration timeout) {
  const absl::StatusOr<Address<Gateway>> gateway = Gateway::Find(cluster_, registry_.node());
  if (!gateway.ok()) return ResolvedFuture<void>(absl::OkStatus());
  return cluster_.system().Spawn<Drainer>().Ask(DrainActors{*gateway, ReplaceableActors()}, timeout);
}

Future<void> AppHost::Drain(Duration timeout) {
  ActorSystem& system = cluster_.system();
  std::vector<std::shared_ptr<LocalCell>> exposed;
  for (const ActorInfo& info : system.List()) {
    std::shared_ptr<LocalCell> cell = system.Find(info.id);
    if (cell != nullptr && !app_.catalog().MessagesOf(cell->actor_type()).empty()) exposed.push_back(std::move(cell));
  }
  if (exposed.empty()) return ResolvedFuture<void>(absl::OkStatus());
  return system.Spawn<Drainer>().Ask(DrainActors{{}, std::move(exposed)}, timeout);
}

std::vector<std::shared_ptr<LocalCell>> AppHost::ReplaceableActors() const {
  const std::string self = registry_.node();
  std::vector<std::shared_ptr<LocalCell>> actors;
  for (const App::NamedActor& actor : app_.named()) {
    const auto replaces = [&](const std::string& node) {
      return node != self && registry_.Resolve(node, actor.name).ok();
    };
    std::shared_ptr<LocalCell> cell = registry_.FindLocal(actor.name);
    if (cell != nullptr && std::ranges::any_of(registry_.Nodes(), replaces)) actors.push_back(std::move(cell));
  }
  return actors;
}

void AppHost::Describe(actor::v1::ActorInfo& info) const {
  const std::shared_ptr<LocalCell> cell = registry_.FindLocal(info.name());
  if (cell == nullptr) return;
  for (const ExposedMessage& message : app_.catalog().MessagesOf(cell->actor_type())) {
    *info.add_messages() = DescribeMessage(message);
  }
}

}  // namespace troupe
