#include "kvstore/service/system_rows.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/replan.h"
#include "kvstore/service/router.h"
#include "kvstore/service/snapshot_keeper.h"

namespace troupe {
namespace {

constexpr size_t kMaxSystemListBytes = 64 << 20;

bool IsActorKind(SystemKind kind) { return kind == SystemKind::kActor || kind == SystemKind::kActorDue; }

// Calls `then` with the cluster version. This node's map may be behind, so a version below `needed` is confirmed by a
// linearizable read.
template <typename Then>
void WithClusterVersion(Router& router, uint32_t needed, Duration timeout, Then then) {
  const uint32_t known = router.routes().shared_map()->version;
  if (known >= needed) return then(absl::StatusOr<uint32_t>(known));
  const absl::Status no_map = absl::UnavailableError("this node has not received the cluster map yet; try again");
  if (!router.routes().knows_shards()) return then(absl::StatusOr<uint32_t>(no_map));
  router.ReadMapRow(timeout).Then([no_map, then = std::move(then)](const absl::StatusOr<KeyReading>& row) mutable {
    if (!row.ok()) return then(absl::StatusOr<uint32_t>(row.status()));
    if (!row->record.has_value()) return then(absl::StatusOr<uint32_t>(no_map));
    const absl::StatusOr<ClusterMap> map = DecodeClusterMap(row->record->value, row->record->version);
    then(map.ok() ? absl::StatusOr<uint32_t>(map->version) : absl::StatusOr<uint32_t>(map.status()));
  });
}

// Calls `read(deadline, reply)` if the cluster can have system rows, and gives an empty result otherwise.
template <typename Result, typename Read>
Future<Result> ReadIfSupported(Router& router, Duration timeout, Read read) {
  const Instant deadline = router.executor().Now() + timeout;
  auto [result, reply] = MakeFuture<Result>(router.executor(), deadline);
  WithClusterVersion(
      router, kSystemRowsVersion, timeout,
      [deadline, read = std::move(read), reply = std::move(reply)](const absl::StatusOr<uint32_t>& version) mutable {
        if (!version.ok()) return reply(version.status());
        if (*version < kSystemRowsVersion) return reply(Result());
        read(deadline, std::move(reply));
      });
  return std::move(result);
}

struct SystemListing {
  ShardId shard = 0;
  ScanShard scan;
  Instant deadline;
  Reply<std::vector<KeyRecord>> reply;
  std::vector<KeyRecord> rows = {};
  size_t bytes = 0;
};

// All pages come from the view that the first one holds.
void ListNextSystemPage(Router& router, SystemListing listing) {
  Future<ScanResult> next = router.Scan(listing.shard, listing.scan, listing.deadline - router.executor().Now());
  std::move(next).Then([&router, listing = std::move(listing)](absl::StatusOr<ScanResult> page) mutable {
    if (!page.ok()) return listing.reply(page.status());
    for (KeyRecord& row : page->entries) {
      listing.bytes += row.key.size() + row.record.value.size();
      listing.rows.push_back(std::move(row));
    }
    if (!page->more || listing.bytes > kMaxSystemListBytes) DropHeldView(router, listing.shard, page->view);
    if (!page->more) return listing.reply(std::move(listing.rows));
    if (listing.bytes > kMaxSystemListBytes) {
      return listing.reply(
          absl::OutOfRangeError(absl::StrCat("the system rows exceed ", kMaxSystemListBytes, " bytes")));
    }
    if (page->view == 0 || page->entries.empty()) {
      return listing.reply(absl::ResourceExhaustedError("the shard has too many open scans; try again"));
    }
    listing.scan.view = page->view;
    listing.scan.request.after = listing.rows.back().key;
    ListNextSystemPage(router, std::move(listing));
  });
}

absl::Status CheckSystemKind(SystemKind kind) {
  if (kind != SystemKind::kNone && IsKnownKind(static_cast<uint32_t>(kind))) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("unknown kind of system row: ", static_cast<int>(kind)));
}

absl::Status CheckSystemWrites(const std::vector<WriteKey>& writes) {
  size_t bytes = 0;
  for (const WriteKey& write : writes) {
    absl::Status valid = CheckSystemKind(write.kind);
    valid.Update(CheckKey(write.key));
    if (write.value.has_value()) valid.Update(CheckValue(*write.value));
    if (!valid.ok()) return valid;
    bytes += write.key.size() + (write.value.has_value() ? write.value->size() : 0) + write.condition.value.size();
  }
  if (!writes.empty() && writes.size() <= kMaxBatchKeys && bytes <= kMaxPageBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("one write takes 1 to ", kMaxBatchKeys, " system rows, with at most ", kMaxPageBytes, " bytes"));
}

// Calls `write(writes, timeout, reply)` if the writes are valid and the cluster version allows them.
template <typename Result, typename Write>
Future<Result> WriteIfSupported(Router& router, std::vector<WriteKey> writes, Duration timeout, Write write) {
  if (absl::Status valid = CheckSystemWrites(writes); !valid.ok()) return ResolvedFuture<Result>(std::move(valid));
  const bool actors = std::ranges::any_of(writes, IsActorKind, &WriteKey::kind);
  const uint32_t needed = actors ? kActorsVersion : kSystemRowsVersion;
  const char* const what = actors ? "storing durable actors" : "storing users and roles";
  const Instant deadline = router.executor().Now() + timeout;
  auto [result, reply] = MakeFuture<Result>(router.executor(), deadline);
  WithClusterVersion(router, needed, timeout,
                     [&router, needed, what, deadline, write = std::move(write), writes = std::move(writes),
                      reply = std::move(reply)](const absl::StatusOr<uint32_t>& version) mutable {
                       if (!version.ok()) return reply(version.status());
                       absl::Status supported = RequireVersion(*version, needed, what);
                       if (!supported.ok()) return reply(std::move(supported));
                       write(std::move(writes), deadline - router.executor().Now(), std::move(reply));
                     });
  return std::move(result);
}

Future<bool> WriteSystemRowsAtomically(Router& router, std::vector<WriteKey> writes, Duration timeout) {
  const auto has_other_tag = [&](const WriteKey& write) { return TagOf(write.key) != TagOf(writes.front().key); };
  if (std::ranges::any_of(writes, has_other_tag)) {
    return ResolvedFuture<bool>(
        absl::InvalidArgumentError("system rows that are written together must have the same hash tag"));
  }
  const auto write = [&router](std::vector<WriteKey> valid, Duration left, Reply<bool> reply) {
    router.Write({.writes = std::move(valid), .all_or_none = true}, left)
        .Then([reply = std::move(reply)](const absl::StatusOr<std::vector<WriteOutcome>>& outcomes) mutable {
          if (!outcomes.ok()) return reply(outcomes.status());
          reply(std::ranges::all_of(*outcomes, &WriteOutcome::condition_held));
        });
  };
  return WriteIfSupported<bool>(router, std::move(writes), timeout, write);
}

// Takes the values out of the rows.
std::vector<WriteKey> RestoringWrites(std::vector<KeyRecord>& rows) {
  std::vector<WriteKey> writes;
  writes.reserve(rows.size());
  for (KeyRecord& row : rows) {
    writes.push_back({.key = row.key,
                      .value = std::exchange(row.record.value, {}),
                      .condition = Condition::IfAbsent(),
                      .restored_version = row.record.version,
                      .kind = row.kind});
  }
  return writes;
}

absl::StatusOr<std::vector<KeyRecord>> RowsWithOtherVersions(std::vector<KeyRecord> rows, const Router::Ends& ends) {
  std::vector<KeyRecord> others;
  for (size_t i = 0; i < ends.size(); ++i) {
    if (!ends[i].ok()) return ends[i].status();
    const std::optional<Record>& before = ends[i]->before;
    if (before.has_value() && before->version != rows[i].record.version) others.push_back(std::move(rows[i]));
  }
  return others;
}

}  // namespace

Future<std::optional<Record>> SystemRows::Read(SystemKind kind, std::string key, Duration timeout) {
  using Row = std::optional<Record>;
  absl::Status valid = CheckSystemKind(kind);
  valid.Update(CheckKey(key));
  if (!valid.ok()) return ResolvedFuture<Row>(std::move(valid));
  auto read = [&router = router_, kind, key = std::move(key)](Instant deadline, Reply<Row> reply) mutable {
    router.Read({.key = std::move(key), .kind = kind}, deadline - router.executor().Now())
        .Then([reply = std::move(reply)](absl::StatusOr<KeyReading> reading) mutable {
          if (!reading.ok()) return reply(reading.status());
          reply(std::move(reading->record));
        });
  };
  return ReadIfSupported<Row>(router_, timeout, std::move(read));
}

Future<std::vector<KeyRecord>> SystemRows::List(SystemKind kind, std::string prefix, Duration timeout) {
  using Rows = std::vector<KeyRecord>;
  absl::Status valid = CheckSystemKind(kind);
  if (TagOf(prefix) == prefix) valid.Update(absl::InvalidArgumentError("the prefix of system rows needs a hash tag"));
  if (!valid.ok()) return ResolvedFuture<Rows>(std::move(valid));
  ScanShard scan{.request = {.prefix = std::move(prefix),
                             .max_entries = kMaxPageEntries,
                             .max_bytes = kMaxPageBytes,
                             .kind = kind},
                 .hold_view = true};
  auto list = [&router = router_, scan = std::move(scan)](Instant deadline, Reply<Rows> reply) mutable {
    auto pass = [&router, scan = std::move(scan), deadline](const ShardMap& map, Duration) {
      auto [rows, listed] = MakeFuture<Rows>();
      ListNextSystemPage(router, {map.ShardOf(scan.request.prefix), scan, deadline, std::move(listed)});
      return std::move(rows);
    };
    Replan<Rows>(router, deadline, std::move(pass)).Then(std::move(reply));
  };
  return ReadIfSupported<Rows>(router_, timeout, std::move(list));
}

Future<bool> SystemRows::Write(SystemKind kind, std::vector<SystemWrite> writes, Duration timeout) {
  std::vector<WriteKey> rows;
  rows.reserve(writes.size());
  for (SystemWrite& write : writes) {
    rows.push_back({.key = std::move(write.key),
                    .value = std::move(write.value),
                    .condition = std::move(write.condition),
                    .kind = kind});
  }
  return WriteSystemRowsAtomically(router_, std::move(rows), timeout);
}

Future<bool> SystemRows::Restore(std::vector<KeyRecord> rows, Duration timeout) {
  return WriteSystemRowsAtomically(router_, RestoringWrites(rows), timeout);
}

Future<std::vector<KeyRecord>> SystemRows::RestoreEach(std::vector<KeyRecord> rows, Duration timeout) {
  using Rows = std::vector<KeyRecord>;
  std::vector<WriteKey> writes = RestoringWrites(rows);
  auto write = [&router = router_, rows = std::move(rows)](std::vector<WriteKey> valid, Duration left,
                                                           Reply<Rows> reply) mutable {
    router.WriteEach({.writes = std::move(valid)}, left)
        .Then([rows = std::move(rows), reply = std::move(reply)](const absl::StatusOr<Router::Ends>& ends) mutable {
          if (!ends.ok()) return reply(ends.status());
          reply(RowsWithOtherVersions(std::move(rows), *ends));
        });
  };
  return WriteIfSupported<Rows>(router_, std::move(writes), timeout, std::move(write));
}

}  // namespace troupe
