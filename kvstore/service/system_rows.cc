#include "kvstore/service/system_rows.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/replan.h"
#include "kvstore/service/router.h"
#include "kvstore/service/snapshot_keeper.h"

namespace troupe {
namespace {

constexpr size_t kMaxSystemListBytes = 64 << 20;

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

Future<bool> WriteSystemRowsAtomically(Router& router, std::vector<WriteKey> writes, Duration timeout) {
  const auto has_other_tag = [&](const WriteKey& write) { return TagOf(write.key) != TagOf(writes.front().key); };
  if (std::ranges::any_of(writes, has_other_tag)) {
    return ResolvedFuture<bool>(
        absl::InvalidArgumentError("system rows that are written together must have the same hash tag"));
  }
  if (absl::Status valid = CheckSystemWrites(writes); !valid.ok()) return ResolvedFuture<bool>(std::move(valid));
  auto [held, reply] = MakeFuture<bool>();
  router.Write({.writes = std::move(writes), .all_or_none = true}, timeout)
      .Then([reply = std::move(reply)](const absl::StatusOr<std::vector<WriteOutcome>>& outcomes) mutable {
        if (!outcomes.ok()) return reply(outcomes.status());
        reply(std::ranges::all_of(*outcomes, &WriteOutcome::condition_held));
      });
  return std::move(held);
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
  auto [row, reply] = MakeFuture<Row>();
  router_.Read({.key = std::move(key), .kind = kind}, timeout)
      .Then([reply = std::move(reply)](absl::StatusOr<KeyReading> reading) mutable {
        if (!reading.ok()) return reply(reading.status());
        reply(std::move(reading->record));
      });
  return std::move(row);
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
  const Instant deadline = router_.executor().Now() + timeout;
  auto pass = [&router = router_, scan = std::move(scan), deadline](const ShardMap& map, Duration) {
    auto [rows, listed] = MakeFuture<Rows>();
    ListNextSystemPage(router, {map.ShardOf(scan.request.prefix), scan, deadline, std::move(listed)});
    return std::move(rows);
  };
  return Replan<Rows>(router_, deadline, std::move(pass));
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
  if (absl::Status valid = CheckSystemWrites(writes); !valid.ok()) return ResolvedFuture<Rows>(std::move(valid));
  auto [others, reply] = MakeFuture<Rows>();
  router_.WriteEach({.writes = std::move(writes)}, timeout)
      .Then([rows = std::move(rows), reply = std::move(reply)](const absl::StatusOr<Router::Ends>& ends) mutable {
        if (!ends.ok()) return reply(ends.status());
        reply(RowsWithOtherVersions(std::move(rows), *ends));
      });
  return std::move(others);
}

}  // namespace troupe
