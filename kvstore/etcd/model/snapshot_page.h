// Reads a keyspace at one revision in the order of its changes, which is that of etcd's database.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_SNAPSHOT_PAGE_H_
#define TROUPE_KVSTORE_ETCD_MODEL_SNAPSHOT_PAGE_H_

#include <string_view>

#include "absl/status/statusor.h"
#include "kvstore/etcd/model/row_reader.h"
#include "kvstore/etcd/model/rows.h"

namespace troupe::etcd {

// It has the guarantees and errors of a further page of a range (pages.h).
absl::StatusOr<EtcdSnapshotPage> ReadSnapshotPage(const RowSource& source, std::string_view cluster_id,
                                                  const EtcdSnapshotQuery& query);

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_SNAPSHOT_PAGE_H_
