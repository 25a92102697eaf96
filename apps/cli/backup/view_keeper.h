// Renews the views of shards in the background, so that they last however slow the disk or the pipe is.
#ifndef TROUPE_APPS_CLI_BACKUP_VIEW_KEEPER_H_
#define TROUPE_APPS_CLI_BACKUP_VIEW_KEEPER_H_

#include <atomic>
#include <cstdint>
#include <stop_token>
#include <thread>
#include <vector>

#include "clients/cpp/backup_api.h"

namespace troupe {

// It ignores errors: whoever reads a view that is lost finds that out.
class ViewKeeper {
 public:
  // `views` has one for each shard.
  ViewKeeper(BackupApi& api, const std::vector<BackupApi::HeldShard>& views);

  // Lets a view expire. Thread-safe.
  void Drop(uint32_t shard) { moments_[shard] = 0; }

 private:
  void Renew(const std::stop_token& stop);

  BackupApi& api_;
  const bool continuous_;
  std::vector<std::atomic<uint64_t>> moments_;
  std::jthread thread_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_VIEW_KEEPER_H_
