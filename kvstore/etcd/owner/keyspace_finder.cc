#include "kvstore/etcd/owner/keyspace_finder.h"

#include <map>
#include <memory>
#include <utility>

#include "kvstore/etcd/model/rows.h"

namespace troupe::etcd {
namespace {

constexpr Duration kRescanDelay = absl::Seconds(1);

absl::StatusOr<ScanResult> ScanHeads(const Disk& disk, ShardId shard) {
  const std::map<ShardId, Copy> replicas = disk.logs.Copies();
  if (!replicas.contains(shard)) return ScanResult();
  const absl::StatusOr<std::unique_ptr<StateView>> view = disk.states.OpenView(replicas.at(shard).state);
  if (!view.ok()) return view.status();
  return (*view)->Scan({0, kSlots - 1}, {.prefix = std::string(1, RowKeys::kHead),
                                         .max_entries = SIZE_MAX,
                                         .max_bytes = SIZE_MAX,
                                         .kind = SystemKind::kEtcd});
}

bool IsDeletedHead(const KeyRecord& row) {
  EtcdHead head;
  return head.ParseFromString(row.record.value) && head.closed() == EtcdHead::DELETED;
}

}  // namespace

void KeyspaceFinder::Handle(FindKeyspaces find, Context& context) {
  if (!find.wanted()) return context.Stop();
  auto scan = [disk = disk_, shard = find.shard] { return ScanHeads(disk, shard); };
  context.RunBlocking(scan, [context, find = std::move(find)](const absl::StatusOr<ScanResult>& heads) mutable {
    if (heads.ok()) {
      for (const KeyRecord& head : heads->entries) {
        if (!IsDeletedHead(head)) find.found(std::string(KeyspaceOfRow(head.key)));
      }
      context.Stop();
    } else {
      context.After(kRescanDelay, std::move(find));
    }
  });
}

}  // namespace troupe::etcd
