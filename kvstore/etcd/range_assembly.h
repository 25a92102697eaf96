// Builds the result of one range from its pages: it decides what to read next, and sorts, limits and counts.
#ifndef TROUPE_KVSTORE_ETCD_RANGE_ASSEMBLY_H_
#define TROUPE_KVSTORE_ETCD_RANGE_ASSEMBLY_H_

#include <cstddef>
#include <cstdint>

#include "kvstore/etcd/count_cache.h"
#include "kvstore/etcd/model/rows.h"

namespace troupe::etcd {

class RangeAssembly {
 public:
  // The request must be valid. It and the cache must outlive the assembly.
  RangeAssembly(const etcdserverpb::RangeRequest& request, CountCache& counts);

  // Reads at this position instead of the request's revision.
  void Pin(const EtcdPosition& before, uint64_t incarnation);
  // For the next page. The caller sets `max_bytes`.
  const EtcdRangeQuery& query() const { return query_; }
  // Takes the page's items. Returns whether the result is complete.
  bool Add(EtcdRangePage& page);

  // The size of the items collected so far.
  size_t bytes() const { return bytes_; }
  // It has no header.
  etcdserverpb::RangeResponse& result() { return result_; }

 private:
  bool IsFiltered() const;
  bool IsInKeyOrder() const;
  CountCache::List list() const;
  void UseCachedCount();
  void SortAndLimit();
  void Finish();

  const etcdserverpb::RangeRequest& request_;
  CountCache& counts_;
  const int64_t limit_;
  EtcdRangeQuery query_;
  etcdserverpb::RangeResponse result_;
  size_t bytes_ = 0;
  bool subtracts_ = false;  // the query counts the keys that a cached count includes, but the range does not
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_RANGE_ASSEMBLY_H_
