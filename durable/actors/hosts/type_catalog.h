// The durable types that the cluster knows, whether or not anything hosts them now.
//
// Each has a row of SystemKind::kActorType in one shard, which is written when its declaration changes. Every node
// caches the rows. It reads them when it starts, when another node reports a change, and when a call names an unknown
// type. Until a worker's declaration is stored, its node claims `declared/TYPE@NODE`.
//
// Backups leave the rows out, so that workers may connect to a cluster before it is restored. A type that has stored
// actors but no row gets one without messages.
//
// Read next: catalog_sync.h.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_TYPE_CATALOG_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_TYPE_CATALOG_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "actor/actor.h"
#include "actor/base/mutex.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class CatalogLoader;
class CatalogSaver;

inline constexpr size_t kMaxDurableTypes = 512;

// A worker of release 0.7 declares a workflow as an ordinary type. That must not take the mark from a type that has
// runs.
inline bool MayReplace(const pb::TypeDeclaration& later, const pb::TypeDeclaration& earlier) {
  return later.workflow_keep_ms() != 0 || earlier.workflow_keep_ms() == 0;
}

// Thread-safe after Start.
class TypeCatalog {
 public:
  using Declarations = std::map<std::string, pb::TypeDeclaration, std::less<>>;
  using Names = std::set<std::string, std::less<>>;

  void Start(Address<CatalogLoader> loader, Address<CatalogSaver> saver);

  // These include this node's unsaved declarations.
  bool Contains(std::string_view type) const;
  bool RunsInWorkers(std::string_view type) const;
  uint32_t InboxCapacityOf(std::string_view type) const;
  // 0 unless the type is marked as a workflow.
  uint64_t WorkflowKeepOf(std::string_view type) const;
  std::optional<pb::TypeDeclaration> Get(std::string_view type) const;
  size_t size() const;
  Declarations All() const;
  // Whether the rows have been read since the node started.
  bool loaded() const { return loaded_; }

  // Succeeds once the cache has all changes that were stored before this call. Concurrent calls share a read.
  Future<void> Reload(Duration timeout) const;
  // It is stored in the background, with retries.
  void Declare(const std::string& type, pb::TypeDeclaration declaration);
  // Succeeds once the earlier declarations are stored, and the reachable nodes know them.
  Future<void> AwaitSaved(Duration timeout) const;
  // A shard has the head of such an actor.
  void NoteStored(std::string_view type);

  // The rest is for catalog_sync.h.
  uint64_t reloads_requested() const { return reloads_requested_; }
  Declarations Stored() const;
  void SetStored(Declarations stored);
  Declarations Unsaved() const;
  void OnSaved(const std::string& type, const pb::TypeDeclaration& declaration);
  Names TakeNoted();

 private:
  const pb::TypeDeclaration* Find(std::string_view type) const TROUPE_REQUIRES(mutex_);

  Address<CatalogLoader> loader_;
  Address<CatalogSaver> saver_;
  mutable std::atomic<uint64_t> reloads_requested_ = 0;
  std::atomic<bool> loaded_ = false;

  mutable Mutex mutex_;
  Declarations stored_ TROUPE_GUARDED_BY(mutex_);
  Declarations unsaved_ TROUPE_GUARDED_BY(mutex_);
  Names noted_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_TYPE_CATALOG_H_
