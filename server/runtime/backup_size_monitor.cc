#include "server/runtime/backup_size_monitor.h"

#include "kvstore/service/kv_service.h"
#include "kvstore/store/store.h"
#include "server/node/node.h"

namespace troupe {

void BackupSizeMonitor::Tick(TroupeNode& node) {
  constexpr int kSecondsPerEstimate = 60;
  if (++ticks_ % kSecondsPerEstimate != 0) return;
  const ClusterMap map = node.map();
  const ClusterMap::Node* const self = map.Find(node.identity().id);
  const absl::StatusOr<Address<Store>> store = node.system().Lookup<Store>(StoreName(node.identity().name));
  if (self == nullptr || !store.ok()) return;
  GetStorageStats led;
  for (const auto& [shard, group] : map.groups) {
    if (shard != kMapShard && NodeOf(node.kv().router().routes().LeaderOf(shard)) == self->number)
      led.shards.insert(shard);
  }
  if (led.shards.empty()) return bytes_->store(0);
  store->Ask(led, absl::Seconds(kSecondsPerEstimate)).Then([bytes = bytes_](const absl::StatusOr<StateStats>& stats) {
    if (stats.ok()) *bytes = stats->actor_bytes;
  });
}

}  // namespace troupe
