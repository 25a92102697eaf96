// etcd's database, which `etcdctl snapshot save` downloads. The main header of this module.
//
// It is a bbolt file (bolt_format.h). A snapshot adds the SHA-256 of that file, which a member's own copy lacks. These
// buckets matter here:
//
//   key                    ChangeKey -> KeyValue: each key's changes since the last compaction, and the one before
//   lease                  ID(8) -> EtcdLease
//   meta                   each of kCompactionKeys -> ChangeKey
//   auth                   authEnabled -> one byte
//   authUsers, authRoles   name -> EtcdStoredUser, EtcdStoredRole
//
// Read next: snapshot_reader.h, snapshot_writer.h.
#ifndef TROUPE_KVSTORE_ETCD_SNAPSHOT_SNAPSHOT_FORMAT_H_
#define TROUPE_KVSTORE_ETCD_SNAPSHOT_SNAPSHOT_FORMAT_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::etcd {

inline constexpr std::string_view kKeyBucket = "key", kLeaseBucket = "lease", kMetaBucket = "meta";
inline constexpr std::string_view kAuthBucket = "auth", kUsersBucket = "authUsers", kRolesBucket = "authRoles";
inline constexpr std::string_view kCompactionKeys[] = {"finishedCompactRev", "scheduledCompactRev"};

// In seconds, by the lease's ID. That is unsigned here, which gives the bucket's order.
using LeaseTtls = std::map<uint64_t, int64_t>;

std::string EncodeLeaseKey(uint64_t id);

// Stored as `revision(8) _ index(8)` in big-endian order, with a `t` after a deletion.
struct ChangeKey {
  int64_t revision = 0;
  uint64_t index = 0;
  bool deletes = false;

  // None if it is malformed.
  static std::optional<ChangeKey> Decode(std::string_view bytes);
  std::string Encode() const;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_SNAPSHOT_SNAPSHOT_FORMAT_H_
