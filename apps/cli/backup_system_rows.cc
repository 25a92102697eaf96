#include "apps/cli/backup_system_rows.h"

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

using RowsByKindAndKey = std::map<std::pair<uint32_t, std::string>, BackupApi::SystemRow>;
using RowsByTag = std::map<std::string, RowsByKindAndKey, std::less<>>;

absl::Status DropRowsThatShardHas(BackupApi& api, uint32_t shard, RowsByTag& missing, Patience& patience) {
  const auto held = api.HoldShard(shard, patience.left());
  if (!held.ok()) return held.status();
  if (!held->has_system_rows) return absl::OkStatus();
  const auto rows = api.ReadSystemRows(shard, held->moment, patience.left());
  if (!rows.ok()) return rows.status();
  for (const BackupApi::SystemRow& row : *rows) {
    const auto tag = missing.find(TagOf(row.key));
    if (tag == missing.end()) continue;
    const auto wanted = tag->second.find({row.kind, row.key});
    if (wanted == tag->second.end() || wanted->second != row) {
      return absl::AlreadyExistsError("the cluster has different system rows");
    }
    tag->second.erase(wanted);
  }
  return absl::OkStatus();
}

absl::Status WriteRowsOfTag(BackupApi& api, const RowsByKindAndKey& rows, Patience& patience) {
  for (auto next = rows.begin(); next != rows.end();) {
    std::vector<BackupApi::SystemRow> batch;
    for (size_t bytes = 0; next != rows.end() && batch.size() < kMaxBatchKeys; ++next) {
      bytes += next->second.key.size() + next->second.value.size();
      if (bytes > kMaxPageBytes && !batch.empty()) break;
      batch.push_back(next->second);
    }
    const absl::StatusOr<bool> written = api.RestoreSystemRows(batch, patience.left());
    if (!written.ok()) return written.status();
    // Another client wrote, or an attempt of this one whose response was lost.
    if (!*written) return absl::AbortedError("the cluster's system rows changed during the restore");
    patience.Renew();
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status RestoreSystemRows(BackupApi& api, uint32_t shards, const std::vector<BackupApi::SystemRow>& rows,
                               Patience& patience) {
  RowsByTag missing;
  for (const BackupApi::SystemRow& row : rows) missing[std::string(TagOf(row.key))][{row.kind, row.key}] = row;
  for (uint32_t shard = 0; shard < shards; ++shard) {
    if (absl::Status compared = DropRowsThatShardHas(api, shard, missing, patience); !compared.ok()) return compared;
  }
  for (const auto& [tag, rows_of_tag] : missing) {
    if (absl::Status written = WriteRowsOfTag(api, rows_of_tag, patience); !written.ok()) return written;
  }
  return absl::OkStatus();
}

}  // namespace troupe
