// An application: the actors that a program runs on its node, and exposes to other nodes and to clients.
//
//   int main(int argc, char** argv) {
//     troupe::App app;
//     app.Named<Calculator, Add, Subtract, GetValue>("calculator");
//     return troupe::NodeMain(argc, argv, std::move(app));
//   }
//
// An App only describes. AppHost runs it on a node. Actors and programs then call each other through the ActorRegistry.
// A client's call goes from the CallRouter of any node to the Gateway of the actor's host, which decodes it.
//
// Read next: messages.h (Ref and TROUPE_REPLY), actor_registry.h, app_host.h, call_router.h, gateway.h.
#ifndef TROUPE_CLUSTER_APP_APP_H_
#define TROUPE_CLUSTER_APP_APP_H_

#include <concepts>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "cluster/app/actor_catalog.h"
#include "cluster/app/actor_registry.h"
#include "cluster/app/messages.h"
#include "cluster/app/virtual_calls.h"

namespace troupe {

struct VirtualType;

class App {
 public:
  struct NamedActor {
    std::string name;
    std::function<absl::Status(ActorRegistry&)> spawn;
  };
  struct VirtualSpec {
    std::string name;
    VirtualOptions options;
    std::shared_ptr<const VirtualType> type;
    bool durable = true;
  };
  struct FlagSpec {
    std::string name;
    std::string* value;
    std::string help;
  };
  struct MetricSpec {
    std::string name;
    std::string help;
    bool counter;
    std::function<double()> read;
  };
  using StartHook = std::function<absl::Status(ActorRegistry&)>;

  // Spawns an A when the node starts, registers it as `name`, and lets it receive these messages from anywhere. The
  // arguments go to A's constructor, after an ActorRegistry* if the constructor takes one.
  template <typename A, ProtoMessage... Ms, typename... Args>
  App& Named(std::string name, SpawnOptions options, Args... args) {
    auto spawn = [name, options, args...](ActorRegistry& registry) {
      if constexpr (std::constructible_from<A, ActorRegistry*, Args...>) {
        return registry.Register(name, registry.system().Spawn<A>(options, &registry, args...));
      } else {
        return registry.Register(name, registry.system().Spawn<A>(options, args...));
      }
    };
    named_.push_back({std::move(name), std::move(spawn)});
    return Expose<A, Ms...>();
  }
  template <typename A, ProtoMessage... Ms, typename... Args>
  App& Named(std::string name, Args... args) {
    return Named<A, Ms...>(std::move(name), SpawnOptions{}, std::move(args)...);
  }

  // Hosts the virtual actors `type:ID` (durable/actors/virtual_actor.h), which accept these messages. The arguments go
  // to the constructor of each activation.
  template <typename A, typename... Ms, typename... Args>
  App& Virtual(std::string type, VirtualOptions options, Args... args) {
    virtual_types_.push_back({std::move(type), options, A::template DeclareType<A, Ms...>(std::move(args)...),
                              A::template kIsDurableClass<A>});
    return *this;
  }
  template <typename A, typename... Ms, typename... Args>
  App& Virtual(std::string type, Args... args) {
    return Virtual<A, Ms...>(std::move(type), VirtualOptions{}, std::move(args)...);
  }

  // Declares the messages of actors that are spawned later and named by ActorRegistry::Register.
  template <typename A, ProtoMessage... Ms>
  App& Expose() {
    static_assert(sizeof...(Ms) > 0, "list the messages that the actor accepts: app.Named<Calculator, Add>(...)");
    (catalog_.Add<A, Ms>(), ...);
    return *this;
  }

  // Runs once the node has joined its cluster and the named actors exist. An error fails the node's start.
  // The node serves no client until the hook has returned, so it must not wait for a Client of this node.
  App& OnStart(StartHook hook);

  // Makes NodeMain accept --NAME=VALUE and store it in `value`, whose present content is the default. Flags are parsed
  // before any actor is spawned, so pass actors the pointer. If the node has a flag of this name, the program's flag
  // wins, and the node reads its setting only from the environment or the config file.
  App& Flag(std::string name, std::string* value, std::string help);

  // Adds a series to /metrics. `read` is called on the HTTP server's thread, so it must be thread-safe and quick.
  App& Gauge(std::string name, std::string help, std::function<double()> read);
  App& Counter(std::string name, std::string help, std::function<double()> read);

  // kInvalidArgument names an actor, type or metric whose name is invalid or used twice.
  absl::Status Validate() const;

  const ActorCatalog& catalog() const { return catalog_; }
  const std::vector<NamedActor>& named() const { return named_; }
  const std::vector<VirtualSpec>& virtual_types() const { return virtual_types_; }
  const std::vector<StartHook>& start_hooks() const { return start_hooks_; }
  const std::vector<FlagSpec>& flags() const { return flags_; }
  const std::vector<MetricSpec>& metrics() const { return metrics_; }

 private:
  ActorCatalog catalog_;
  std::vector<NamedActor> named_;
  std::vector<VirtualSpec> virtual_types_;
  std::vector<StartHook> start_hooks_;
  std::vector<FlagSpec> flags_;
  std::vector<MetricSpec> metrics_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_APP_H_
