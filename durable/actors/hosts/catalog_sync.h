// The two actors that read and write the rows of a node's TypeCatalog. Each handles one message at a time.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_CATALOG_SYNC_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_CATALOG_SYNC_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "actor/actor.h"
#include "cluster/cluster.h"
#include "durable/actors/hosts/type_catalog.h"
#include "durable/actors/hosts/worker_table.h"

namespace troupe {

class Router;

namespace durable {

class HostDirectory;
class TypeClaim;

pb::TypeDeclaration DeclarationOf(const WorkerType& type);
// Deletes the type's row, and tells the reachable nodes. Gives false if there was none.
Task<bool> ForgetDeclaration(Cluster& cluster, Router& router, std::string type, Instant deadline);

struct FirstCatalogLoad {};
struct LoadCatalog {
  uint64_t request = 0;
};

class CatalogLoader : public Actor<CatalogLoader> {
 public:
  CatalogLoader(Router* router, HostDirectory* hosts) : router_(*router), hosts_(*hosts) {}

  // Repeats until it has succeeded.
  Task<> Handle(FirstCatalogLoad, Context& context);
  Task<> Handle(LoadCatalog load, Reply<void> loaded, Context& context);

 private:
  Task<absl::Status> Load();

  Router& router_;
  HostDirectory& hosts_;
  std::map<std::string, uint64_t> versions_;  // the cached rows', by type
  // The last read, and the requests that were made before it began.
  absl::Status outcome_;
  uint64_t answered_ = 0;
};

struct SaveCatalog {};
struct RetryCatalogSave {};
struct CheckBuiltInTypes {};

class CatalogSaver : public Actor<CatalogSaver> {
 public:
  CatalogSaver(Cluster* cluster, Router* router, HostDirectory* hosts)
      : cluster_(*cluster), router_(*router), hosts_(*hosts) {}

  void Started(Context& context);
  Task<> Handle(SaveCatalog, Reply<void> saved, Context& context);
  void Handle(RetryCatalogSave, Context& context);
  // A type that is built into every node cannot lack a host. So it is declared only once some node does not have it.
  void Handle(CheckBuiltInTypes, Context& context);

 private:
  Task<absl::Status> Save(TypeCatalog::Declarations unsaved, TypeCatalog::Names noted);
  void ClaimUnsaved(Context& context);
  bool IsMissingOnSomeNode(const std::string& type) const;

  Cluster& cluster_;
  Router& router_;
  HostDirectory& hosts_;
  std::map<std::string, Address<TypeClaim>> claims_;
  // The undeclared ones, and whether the last check has missed each on some node. Gossip may only have been late.
  std::map<std::string, bool> built_in_;
  bool retrying_ = false;
};

}  // namespace durable

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_CATALOG_SYNC_H_
