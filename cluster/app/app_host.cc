#include "cluster/app/app_host.h"

#include <algorithm>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "cluster/app/gateway.h"
#include "cluster/app/payload_codec.h"

namespace troupe {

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

void AppHost::HandOver() {
  const std::string self = registry_.node();
  for (const App::NamedActor& actor : app_.named()) {
    const auto replaces = [&](const std::string& node) {
      return node != self && registry_.Resolve(node, actor.name).ok();
    };
    const std::shared_ptr<LocalCell> cell = registry_.FindLocal(actor.name);
    if (cell != nullptr && std::ranges::any_of(registry_.Nodes(), replaces)) cell->Stop();
  }
}

void AppHost::Describe(actor::v1::ActorInfo& info) const {
  const std::shared_ptr<LocalCell> cell = registry_.FindLocal(info.name());
  if (cell == nullptr) return;
  for (const ExposedMessage& message : app_.catalog().MessagesOf(cell->actor_type())) {
    *info.add_messages() = DescribeMessage(message);
  }
}

}  // namespace troupe
