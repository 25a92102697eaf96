#include "kvstore/etcd/admin/keyspace_warnings.h"

#include "absl/strings/str_cat.h"
#include "kvstore/etcd/etcd_service.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/owner/keyspace_host.h"
#include "support/text.h"

namespace troupe::etcd {

std::vector<Problem> KeyspaceWarnings(const EtcdService& service) {
  constexpr size_t kMaxWarnings = 20;
  std::vector<Problem> warnings;
  for (const auto& [name, shard, head] : service.host().Owned()) {
    if (head.closed() == EtcdHead::DELETING || warnings.size() == kMaxWarnings) continue;
    if (head.closed() != EtcdHead::OPEN) {
      const char* const effect = name == kDefaultKeyspace ? " and let its clients see an empty store" : "";
      warnings.push_back(
          {.summary = absl::StrCat("keyspace ", name, " is closed, because its restore or import is unfinished"),
           .remedy = absl::StrCat("unless that is still running, repeat it, or give it up", effect,
                                  ": troupe keyspace delete ", name)});
    } else if (head.bytes() >= head.quota_bytes() - head.quota_bytes() / 5) {
      warnings.push_back(
          {.summary = absl::StrCat("keyspace ", name, " holds ", SizeText(head.bytes()),
                                   ", and rejects puts beyond its quota of ", SizeText(head.quota_bytes())),
           .remedy = absl::StrCat("run `troupe keyspace set ", name, " --quota=", (head.bytes() >> 19) + 1,
                                  "MiB` to raise the quota, or delete keys and compact with etcdctl")});
    }
  }
  for (const SnapshotProgress& snapshot : service.snapshots()) {
    if (warnings.size() == kMaxWarnings) break;
    warnings.push_back({.summary = snapshot.Text(), .remedy = "keep the node running until the snapshot is saved"});
  }
  return warnings;
}

}  // namespace troupe::etcd
