#include "kvstore/leases/lease_listing.h"

#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/lease_rows.h"
#include "kvstore/service/router.h"

namespace troupe::leases {
namespace {

struct ListPosition {
  uint32_t shard = 0;
  uint64_t after = 0;
};

absl::StatusOr<ListPosition> ParsePosition(const std::string& token, const ShardMap& map) {
  ListPosition position{.shard = map.ShardAt(0)};
  if (token.empty()) return position;
  const std::pair<std::string, std::string> parts = absl::StrSplit(token, absl::MaxSplits('.', 1));
  if (absl::SimpleAtoi(parts.first, &position.shard) && absl::SimpleAtoi(parts.second, &position.after) &&
      map.IsValid(position.shard)) {
    return position;
  }
  return absl::InvalidArgumentError("the page token is not one that a listing of leases returned; start without one");
}

RowFilter LiveLeasesOf(std::string cluster_id, std::string owner) {
  return [cluster_id = std::move(cluster_id), owner = std::move(owner)](ShardId, const KeyRecord& row) {
    const std::optional<LeaseRowName> name = ParseLeaseRowKey(row.key);
    return name.has_value() && name->type == LeaseRowName::Type::kLease &&
           DecodeLease(row.record.value).IsLiveFor(cluster_id, owner);
  };
}

}  // namespace

void FillInfo(uint64_t id, const StoredLease& lease, uint64_t clock, kv::v1::LeaseInfo& info) {
  info.set_lease(id);
  info.set_ttl_ms(lease.terms.ttl_ms);
  info.set_remaining_ms(lease.RemainingMs(clock));
  info.set_owner(lease.terms.owner);
}

Task<kv::v1::ListLeasesResponse> ListLeases(Router& router, std::string cluster_id, kv::v1::ListLeasesRequest request,
                                            Instant deadline) {
  const absl::StatusOr<ListPosition> start = ParsePosition(request.page_token(), router.map());
  if (!start.ok()) co_return start.status();
  PageRequest rows{.prefix = kHomeRowsPrefix,
                   .after = LeaseRowKey(start->after),
                   .max_entries = kMaxPageEntries,
                   .kind = SystemKind::kLease,
                   .shards = ShardsFrom(start->shard, router.map()),
                   .filter = LiveLeasesOf(std::move(cluster_id), request.owner())};
  absl::StatusOr<Page> page;
  // A token cannot name another owner's lease, so an empty page must get beyond its first shard.
  do {
    Future<Page> pending = router.List(rows, deadline - router.executor().Now());
    page = co_await std::move(pending);
    if (!page.ok()) co_return page.status();
    rows.after = page->next_after;
  } while (page->entries.empty() && page->next_after.has_value() && page->next_shard == start->shard);
  kv::v1::ListLeasesResponse response;
  uint64_t after = 0;
  for (const PageEntry& row : page->entries) {
    const uint64_t lease = ParseLeaseRowKey(row.key)->lease;
    FillInfo(lease, DecodeLease(row.record.value), row.clock, *response.add_leases());
    if (row.listed_shard == page->next_shard) after = lease;
  }
  if (page->next_after.has_value()) response.set_next_page_token(absl::StrCat(page->next_shard, ".", after));
  co_return std::move(response);
}

std::string PageTokenAfter(uint64_t lease, const std::string& page_token, const ShardMap& map) {
  const uint16_t slot = SlotOf(LeaseRowKey(lease));
  const absl::StatusOr<ListPosition> start = ParsePosition(page_token, map);
  const bool in_first = start.ok() && map.RangeOf(static_cast<ShardId>(start->shard)).Contains(slot);
  return absl::StrCat(in_first ? start->shard : map.ShardOfSlot(slot), ".", lease);
}

}  // namespace troupe::leases
