// Reads one page of a range or of events. The caller has confirmed that the state is current.
//
// A page needs no snapshot: what precedes a position changes only by a purge or the keyspace's deletion, and both show
// in the head first. So the head is read before the rows, and checked again after them. ReadFrom::kMemory omits
// that check, so it is only for the replica's own turn, in which nothing changes.
//
// A missing `default` keyspace reads as EmptyHead(). Errors, besides those of the store:
//   kNoKeyspace        any other keyspace is missing
//   kKeyspaceClosed    it is closed, or its owner has yet to adopt it after a recovery
//   kKeyspaceReplaced  it is not the query's incarnation
#ifndef TROUPE_KVSTORE_ETCD_MODEL_PAGES_H_
#define TROUPE_KVSTORE_ETCD_MODEL_PAGES_H_

#include <string_view>

#include "absl/status/statusor.h"
#include "kvstore/etcd/model/row_reader.h"
#include "kvstore/etcd/model/rows.h"

namespace troupe::etcd {

// Also fails with kCompacted and kFutureRevision. The latest value of a single key takes only point reads.
// A caller that knows the stored head saves one of those. Unless the query has no key, the page's head has only `id`,
// `incarnation` and `revision`.
absl::StatusOr<EtcdRangePage> ReadRangePage(const RowSource& source, std::string_view cluster_id,
                                            const EtcdRangeQuery& query, const EtcdHead* stored_head = nullptr);

// Never reads beyond the head's revision.
absl::StatusOr<EtcdEventPage> ReadEventPage(const RowSource& source, std::string_view cluster_id,
                                            const EtcdEventQuery& query);

// For an EtcdRangeQuery or a RangeRequest.
template <typename Query>
bool PassesFilters(const Query& query, const KeyMetadata& metadata) {
  const auto within = [](int64_t revision, int64_t min, int64_t max) {
    return revision >= min && (max == 0 || revision <= max);
  };
  return within(metadata.position.revision, query.min_mod_revision(), query.max_mod_revision()) &&
         within(metadata.create_revision, query.min_create_revision(), query.max_create_revision());
}

void FillItem(std::string_view key, const KeyMetadata& metadata, std::string value, etcdserverpb::KeyValue& item);

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_PAGES_H_
