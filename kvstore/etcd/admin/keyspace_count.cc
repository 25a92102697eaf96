#include "kvstore/etcd/admin/keyspace_count.h"

#include <memory>
#include <string>
#include <string_view>

#include "kvstore/etcd/model/rows.h"

namespace troupe::etcd {

uint64_t CountKeyspaceKeys(StateStore& store, const std::vector<StateId>& states) {
  // Unlike OpenView, this does not wait for a disk that takes no writes, which would delay `status`.
  const absl::StatusOr<std::vector<std::unique_ptr<StateView>>> views = store.OpenViews(states);
  if (!views.ok()) return 0;
  uint64_t keys = 0;
  const auto add = [&keys](std::string_view, std::string_view row) {
    EtcdHead head;
    if (head.ParseFromString(std::string(row)) && head.closed() == EtcdHead::OPEN) keys += head.keys();
    return true;
  };
  const std::string first_head(1, RowKeys::kHead), after_heads(1, RowKeys::kHead + 1);
  for (const std::unique_ptr<StateView>& view : *views) {
    view->VisitSystemRows(SystemKind::kEtcd, first_head, after_heads, add).IgnoreError();
  }
  return keys;
}

}  // namespace troupe::etcd
