#ifndef TROUPE_KVSTORE_ETCD_MODEL_ROW_BATCH_H_
#define TROUPE_KVSTORE_ETCD_MODEL_ROW_BATCH_H_

#include <cstddef>

#include "kvstore/etcd/model/row_reader.h"
#include "kvstore/etcd/model/rows.h"

namespace troupe::etcd {

// What one commit writes. The next batch begins as `{.head = previous.head}`.
struct RowBatch {
  EtcdHead head;
  RowWrites rows = {};     // without the head; see IsStampedRow
  size_t bytes = 0;        // at least the RequestBytes of `rows`
  bool changed = false;    // whether the rows or the head need a commit
  bool adds_data = false;  // whether it has a put, a grant, loaded rows, or too many tombstones for a full disk
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_ROW_BATCH_H_
