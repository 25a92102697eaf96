#include "cluster/app/actor_catalog.h"

namespace troupe {

const std::vector<ExposedMessage>& ActorCatalog::MessagesOf(const std::type_info& actor) const {
  static const auto* const none = new std::vector<ExposedMessage>;
  const auto found = messages_.find(actor);
  return found == messages_.end() ? *none : found->second;
}

const ExposedMessage* ActorCatalog::Find(const std::type_info& actor, const std::type_info& message) const {
  for (const ExposedMessage& exposed : MessagesOf(actor)) {
    if (*exposed.type == message) return &exposed;
  }
  return nullptr;
}

void ActorCatalog::ExposeTo(Cluster& cluster) const {
  for (const auto& [actor, messages] : messages_) {
    for (const ExposedMessage& message : messages) message.expose(cluster);
  }
}

}  // namespace troupe
