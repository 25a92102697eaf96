#include "kvstore/etcd/snapshot/snapshot_writer.h"

#include "troupe/internal/v1/etcd_rows.pb.h"

namespace troupe::etcd {
namespace {

constexpr std::string_view kEmptyBuckets[] = {kAuthBucket, kUsersBucket, kRolesBucket,     "alarm",
                                              "cluster",   "members",    "members_removed"};

}  // namespace

void SnapshotWriter::Add(const etcdserverpb::KeyValue& change) {
  last_ = {.revision = change.mod_revision(),
           .index = change.mod_revision() == last_.revision ? last_.index + 1 : 0,
           .deletes = change.version() == 0};
  file_.Add(last_.Encode(), change.SerializeAsString());
}

bolt::Layout SnapshotWriter::Finish(int64_t revision, const LeaseTtls& leases) {
  // etcdutl takes the last change for the revision, also in --bump-revision. No client can see the empty key.
  if (last_.revision < revision) file_.Add(ChangeKey{.revision = revision, .deletes = true}.Encode(), "");
  file_.EndBucket(kKeyBucket);

  for (const auto& [id, ttl_seconds] : leases) {
    internal::v1::EtcdLease lease;
    lease.set_id(static_cast<int64_t>(id));
    lease.set_ttl_seconds(ttl_seconds);
    file_.Add(EncodeLeaseKey(id), lease.SerializeAsString());
  }
  file_.EndBucket(kLeaseBucket);

  for (const std::string_view key : kCompactionKeys) file_.Add(std::string(key), ChangeKey{revision}.Encode());
  file_.EndBucket(kMetaBucket);

  for (const std::string_view bucket : kEmptyBuckets) file_.EndBucket(bucket);
  return file_.Finish();
}

std::string SnapshotWriter::TakeOutput() {
  std::string output = file_.TakeOutput();
  checksum_.Add(output);
  return output;
}

}  // namespace troupe::etcd
