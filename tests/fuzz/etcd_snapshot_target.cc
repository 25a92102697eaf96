#include <glog/logging.h>

#include <set>

#include "kvstore/etcd/snapshot/snapshot_reader.h"
#include "kvstore/etcd/snapshot/snapshot_writer.h"
#include "tests/fuzz/targets.h"

namespace troupe::fuzz {
namespace {

// A file that opens must be readable to its end, or an import would leave a keyspace behind.
bool RunEtcdSnapshot(const std::string& input) {
  const auto read = [&](uint64_t offset, size_t bytes) {
    CHECK(offset <= input.size() && bytes <= input.size() - offset);
    return input.substr(offset, bytes);
  };
  const auto reader = etcd::SnapshotReader::Open({input.size(), read});
  if (!reader.ok()) return false;
  std::set<std::string> keys;
  const auto check = [&](const etcdserverpb::KeyValue& item) {
    CHECK(keys.insert(item.key()).second);
    CHECK_LE(item.mod_revision(), reader->summary().revision);
    return absl::OkStatus();
  };
  CHECK(reader->VisitKeys(check, /*keys_per_pass=*/8).ok());
  return true;
}

// With the smallest pages, a file with a branch fits the fuzzer's 8 KiB.
std::vector<std::string> EtcdSnapshotSeeds() {
  const auto write = [](etcd::SnapshotWriter& writer) {
    for (int revision = 2; revision < 14; ++revision) {
      etcdserverpb::KeyValue change;
      change.set_key(std::to_string(revision % 5));
      change.set_value(std::string(160, 'v'));
      change.set_create_revision(2);
      change.set_mod_revision(revision);
      change.set_version(revision % 4);
      change.set_lease(revision % 2);
      writer.Add(change);
    }
    return writer.Finish(20, {{1, 60}});
  };
  etcd::SnapshotWriter first({.page_bytes = etcd::bolt::kMinPageBytes});
  etcd::SnapshotWriter second(write(first));
  write(second);
  // Without the checksum, mutations reach the pages.
  const std::string pages = second.TakeOutput();
  return {pages, pages + second.TakeChecksum()};
}

}  // namespace

Target EtcdSnapshotTarget() {
  return {.name = "etcd_snapshot", .run = RunEtcdSnapshot, .seeds = EtcdSnapshotSeeds, .protobuf = false};
}

}  // namespace troupe::fuzz
