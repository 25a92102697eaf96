// Writes a snapshot that etcd 3.4 and later restore. It is compacted to its revision, and has no members or users.
#ifndef TROUPE_KVSTORE_ETCD_SNAPSHOT_SNAPSHOT_WRITER_H_
#define TROUPE_KVSTORE_ETCD_SNAPSHOT_SNAPSHOT_WRITER_H_

#include <cstdint>
#include <string>

#include "kvstore/etcd/snapshot/bolt_writer.h"
#include "kvstore/etcd/snapshot/snapshot_format.h"
#include "support/sha256.h"
#include "troupe/etcd/v3/etcd.pb.h"

namespace troupe::etcd {

class SnapshotWriter {
 public:
  // bolt_writer.h says where the layout comes from.
  explicit SnapshotWriter(const bolt::Layout& layout) : file_(layout) {}

  // In the order of `mod_revision`. Version 0 is a deletion.
  void Add(const etcdserverpb::KeyValue& change);
  bolt::Layout Finish(int64_t revision, const LeaseTtls& leases);

  // The bytes since the previous call.
  std::string TakeOutput();
  // What follows all output.
  std::string TakeChecksum() { return checksum_.Finish(); }

 private:
  bolt::Writer file_;
  Sha256 checksum_;
  ChangeKey last_;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_SNAPSHOT_SNAPSHOT_WRITER_H_
