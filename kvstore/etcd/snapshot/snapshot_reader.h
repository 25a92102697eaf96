// Reads the current keys, the leases and the users of etcd's database, in bounded memory. Errors are those of
// bolt_reader.h, and OUT_OF_RANGE for more leases than a keyspace takes.
#ifndef TROUPE_KVSTORE_ETCD_SNAPSHOT_SNAPSHOT_READER_H_
#define TROUPE_KVSTORE_ETCD_SNAPSHOT_SNAPSHOT_READER_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/etcd/snapshot/bolt_reader.h"
#include "kvstore/etcd/snapshot/snapshot_format.h"
#include "troupe/etcd/v3/etcd.pb.h"
#include "troupe/internal/v1/etcd_rows.pb.h"

namespace troupe::etcd {

struct SnapshotSummary {
  struct Names {
    uint64_t count = 0;
    std::vector<std::string> first;  // at most 100, ascending
  };

  bool has_checksum = false;
  int64_t revision = 1;
  uint64_t changes = 0;
  LeaseTtls leases;
  bool auth_enabled = false;
  Names users;
  Names roles;
  // The entries themselves, as far as they fit 2 MiB, which is more than a cluster takes.
  std::vector<internal::v1::EtcdStoredUser> stored_users;
  std::vector<internal::v1::EtcdStoredRole> stored_roles;

  bool has_all_users_and_roles() const {
    return stored_users.size() == users.count && stored_roles.size() == roles.count;
  }
};

class SnapshotReader {
 public:
  // Their hashes take 46 MiB.
  static constexpr size_t kKeysPerPass = 1'200'000;

  // Checks the whole file, so that a caller learns of damage before it acts on any key.
  static absl::StatusOr<SnapshotReader> Open(const bolt::Input& input);

  const SnapshotSummary& summary() const { return summary_; }

  // Visits each key once, in no particular order. It has to remember the keys that it has seen, so it reads a large
  // file in several passes, each for a share of them.
  absl::Status VisitKeys(absl::FunctionRef<absl::Status(etcdserverpb::KeyValue&)> visit,
                         size_t keys_per_pass = kKeysPerPass) const;

 private:
  using ChangeVisitor = absl::FunctionRef<absl::Status(const ChangeKey&, etcdserverpb::KeyValue&)>;

  explicit SnapshotReader(bolt::Reader file) : file_(std::move(file)) {}

  // The newest comes first.
  absl::Status VisitChanges(ChangeVisitor visit) const;
  absl::Status ReadRevision();
  absl::Status ReadLeases();
  absl::Status ReadAuth();

  bolt::Reader file_;
  SnapshotSummary summary_;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_SNAPSHOT_SNAPSHOT_READER_H_
