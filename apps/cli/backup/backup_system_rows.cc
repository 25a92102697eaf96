#include "apps/cli/backup/backup_system_rows.h"

#include <cstddef>
#include <map>
#include <string>
#include <utility>

#include "apps/cli/backup/shard_walk.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/keyspace/system_kind.h"

namespace troupe {
namespace {

using RowsByKindAndKey = std::map<std::pair<uint32_t, std::string>, BackupApi::SystemRow>;
using RowsByTag = std::map<std::string, RowsByKindAndKey, std::less<>>;

absl::Status DropRowsThatShardHas(BackupApi& api, uint32_t shard, const BackupApi::HeldShard& held, RowsByTag& missing,
                                  Patience& patience) {
  const absl::StatusOr<ShardUsers> users = ReadUserRows(api, shard, held, patience);
  if (!users.ok()) return users.status();
  for (const BackupApi::SystemRow& row : users->rows) {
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
  std::vector<BackupApi::SystemRow> all;
  all.reserve(rows.size());
  for (const auto& [key, row] : rows) all.push_back(row);
  for (const std::span<const BackupApi::SystemRow> batch : SplitIntoBatches(all)) {
    const absl::StatusOr<bool> written = api.RestoreSystemRows({batch.begin(), batch.end()}, patience.left());
    if (!written.ok()) return written.status();
    // Another client wrote, or an attempt of this one whose response was lost.
    if (!*written) return absl::AbortedError("the cluster's system rows changed during the restore");
    patience.Renew();
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status HoldEachShard(BackupApi& api, Patience& patience,
                           const std::function<absl::Status(uint32_t, const BackupApi::HeldShard&)>& visit) {
  for (ShardWalk walk; !walk.done();) {
    const uint32_t shard = walk.position();
    const auto held = api.HoldShard(shard, patience.left());
    if (!held.ok()) return held.status();
    const absl::StatusOr<bool> is_next = walk.Advance(held->first_bucket, held->last_bucket);
    absl::Status visited = is_next.value_or(false) ? visit(shard, *held) : is_next.status();
    if (!visited.ok()) return visited;
    patience.Renew();
  }
  return absl::OkStatus();
}

absl::StatusOr<ShardUsers> ReadUserRows(BackupApi& api, uint32_t shard, const BackupApi::HeldShard& held,
                                        Patience& patience) {
  std::vector<BackupApi::SystemRow> users;
  const auto take = [&](const std::vector<BackupApi::SystemRow>& rows) {
    users.insert(users.end(), rows.begin(), rows.end());
    return absl::OkStatus();
  };
  const absl::StatusOr<bool> others = ReadRowsBetween(api, shard, held, "", {"", SystemKind::kActor}, patience, take);
  if (!others.ok()) return others.status();
  return ShardUsers{std::move(users), *others};
}

absl::StatusOr<bool> ReadRowsBetween(BackupApi& api, uint32_t shard, const BackupApi::HeldShard& held,
                                     const RowKey& after, const RowKey& before, Patience& patience,
                                     const std::function<absl::Status(std::vector<BackupApi::SystemRow>)>& take) {
  BackupApi::SystemQuery query{.shard = shard,
                               .moment = held.moment,
                               .after_kind = static_cast<uint32_t>(after.kind),
                               .after_key = after.key,
                               .with_keyspaces = true,
                               .continuous = held.continuous};
  const auto is_beyond = [&](const BackupApi::SystemRow& row) {
    const auto kind = static_cast<SystemKind>(row.kind);
    return kind == before.kind ? row.key >= before.key : kind > before.kind;
  };
  bool ended = false;
  for (bool more = held.has_system_rows; more && !ended;) {
    auto part = patience.ReadView([&](absl::Duration timeout) { return api.ReadSystemRows(query, timeout); });
    if (!part.ok()) return part.status();
    if (part->rows.empty()) break;
    query.after_kind = part->rows.back().kind;
    query.after_key = part->rows.back().key;
    more = part->more;
    ended = std::erase_if(part->rows, is_beyond) != 0;
    if (absl::Status taken = take(std::move(part->rows)); !taken.ok()) return taken;
  }
  return ended;
}

std::vector<std::span<const BackupApi::SystemRow>> SplitIntoBatches(std::span<const BackupApi::SystemRow> rows) {
  std::vector<std::span<const BackupApi::SystemRow>> batches;
  while (!rows.empty()) {
    size_t count = 0;
    for (size_t bytes = 0; count < rows.size() && count < kMaxBatchKeys; ++count) {
      bytes += rows[count].key.size() + rows[count].value.size();
      if (bytes > kMaxPageBytes && count != 0) break;
    }
    batches.push_back(rows.first(count));
    rows = rows.subspan(count);
  }
  return batches;
}

absl::Status RestoreSystemRows(BackupApi& api, const std::vector<BackupApi::SystemRow>& rows, Patience& patience) {
  RowsByTag missing;
  for (const BackupApi::SystemRow& row : rows) missing[std::string(TagOf(row.key))][{row.kind, row.key}] = row;
  absl::Status compared = HoldEachShard(api, patience, [&](uint32_t shard, const BackupApi::HeldShard& held) {
    return DropRowsThatShardHas(api, shard, held, missing, patience);
  });
  if (!compared.ok()) return compared;
  for (const auto& [tag, rows_of_tag] : missing) {
    if (absl::Status written = WriteRowsOfTag(api, rows_of_tag, patience); !written.ok()) return written;
  }
  return absl::OkStatus();
}

}  // namespace troupe
