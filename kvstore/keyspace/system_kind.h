// System rows hold the cluster's own data. Each is in the shard of its key's tag, shares that shard's revisions, counts
// towards its bucket's hash, and has no TTL. Listings and exports omit them. A reserved prefix could not serve, because
// every byte string is a legal user key.
#ifndef TROUPE_KVSTORE_KEYSPACE_SYSTEM_KIND_H_
#define TROUPE_KVSTORE_KEYSPACE_SYSTEM_KIND_H_

#include <cstdint>

namespace troupe {

// Whose a system row is. The numbers are stored, so they never change.
enum class SystemKind : uint8_t {
  kNone = 0,      // a user's key
  kAuth = 1,      // users, roles and tokens (kvstore/auth/auth_rows.h)
  kActor = 2,     // durable actors (durable/actors/rows/actor_rows.h)
  kActorDue = 3,  // when each of them has work to do
  kEtcd = 4,      // the keyspaces of etcd's API (kvstore/etcd/model/rows.h)
  // Transient kinds have a meaning only in their own cluster. They sort last, and backups leave them out.
  kLease = 128,       // kvstore/leases/lease_rows.h
  kHistory = 129,     // {TAG} position(8): a ShardChange, with its version (replica/commands/history.h)
  kTxn = 130,         // transactions across shards (replica/commands/txn_rows.h)
  kActorType = 131,   // {types}TYPE: a TypeDeclaration (durable/actors/hosts/type_catalog.h)
  kChangeNote = 132,  // {TAG} offset(8): a ShardChangeNote, for backups (replica/commands/change_notes.h)
};

// Like the history, these rows belong to a whole shard, so a split does not go by their tag (split/division.h).
inline constexpr char kIntentRowPrefix[] = "i/";       // in kTxn
inline constexpr char kParticipantRowPrefix[] = "p/";  // in kLease

constexpr bool IsTransient(SystemKind kind) { return kind >= SystemKind::kLease; }

// For kinds that come from another process.
constexpr bool IsKnownKind(uint32_t kind) {
  return kind <= static_cast<uint32_t>(SystemKind::kEtcd) ||
         (kind >= static_cast<uint32_t>(SystemKind::kLease) && kind <= static_cast<uint32_t>(SystemKind::kChangeNote));
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_SYSTEM_KIND_H_
