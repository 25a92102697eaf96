#include "durable/actors/owner/census_taker.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/owner/shard_owner.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/shard_scan.h"
#include "kvstore/service/router.h"

namespace troupe::durable {
namespace {

constexpr Duration kCensusTickInterval = absl::Seconds(1);
// For a shard whose writes do not pause, or that has too many rows to count.
constexpr Duration kBusyRecountInterval = absl::Seconds(30);
constexpr size_t kMaxCountedRowsOfType = 20'000;
constexpr size_t kSearchedRowsPerTick = 250;
// Once so many rows of an inbox have been read, its head gives their number. With the small pages, a large inbox thus
// takes little of kMaxCountedRowsOfType, and one stuck actor cannot hide the backlog of the others.
constexpr size_t kRowsOfLargeInbox = 50;
constexpr size_t kQueueRowsPerPage = 200;

bool HasInboxRows(const ShardCensus::Rows& rows) {
  return std::ranges::any_of(rows.by_type, [](const auto& type) { return type.second.inbox > 0; });
}

}  // namespace

void CensusTaker::Handle(CensusInexact, Context& context) {
  if (!std::exchange(ticking_, true)) context.After(kCensusTickInterval, CensusTick{});
}

Task<> CensusTaker::Handle(CensusTick, Context& context) {
  ShardCensus::State state = census_->state();
  const bool paused = std::exchange(writes_, state.rows.writes) == state.rows.writes;
  revision_ = state.rows.revision;
  const bool is_time = (paused && !state.rows.capped) || context.Now() - counted_at_ >= kBusyRecountInterval;
  if (!state.counted || (state.inexact && is_time)) {
    (co_await Count()).IgnoreError();
    counted_at_ = context.Now();
    state = census_->state();
  }
  if (state.counted && !state.inexact && !HasInboxRows(state.rows)) search_after_.reset();
  if (state.counted && search_after_.has_value()) (co_await SearchStuck()).IgnoreError();
  ticking_ = !state.counted || state.inexact || search_after_.has_value();
  for (const auto& type : state.rows.by_type) {
    if (type.second.suspended <= 0) continue;
    ticking_ = true;
    const HostsVersion hosts = env_.hosts.VersionOf(type.first);
    Checked& checked = checked_[type.first];
    // A restore adds actors that the current hosts have never seen.
    const bool has_new = type.second.suspended > checked.actors && context.Now() - checked.time >= kBusyRecountInterval;
    if (hosts == kNoHosts || (hosts == checked.hosts && !has_new)) continue;
    const absl::Status woken = co_await WakeSuspended(type.first);
    if (woken.ok()) checked = {hosts, type.second.suspended, context.Now()};
  }
  if (ticking_) context.After(kCensusTickInterval, CensusTick{});
}

Task<absl::Status> CensusTaker::Count() {
  ShardCensus::Rows rows;
  const absl::StatusOr<std::map<std::string, size_t>> heads = co_await CountRows(HeadPrefix(""), /*most=*/1, rows);
  if (!heads.ok()) co_return heads.status();
  for (const auto& type : *heads) env_.hosts.NoteStored(type.first);
  rows.capped = false;
  // By now, a new leader has applied the entries of earlier terms.
  const ShardCensus::Rows before = census_->state().rows;
  revision_ = before.revision;
  const size_t max_rows = kMaxCountedRowsOfType * env_.router.ScaleOf(shard_).requests;
  for (const char* prefix : kCountedRows) {
    if (heads->empty() && before.by_type.empty()) break;
    const absl::StatusOr<std::map<std::string, size_t>> counted = co_await CountRows(prefix, max_rows, rows);
    if (!counted.ok()) co_return counted.status();
  }
  census_->OnCounted(before, rows);
  has_counted_ = true;
  co_return absl::OkStatus();
}

Task<std::map<std::string, size_t>> CensusTaker::CountRows(std::string prefix, size_t most, ShardCensus::Rows& rows) {
  std::map<std::string, size_t> seen;
  const size_t page_rows = prefix == kQueueRows ? kQueueRowsPerPage : std::max(most, kDefaultPageEntries);
  for (std::string after = prefix;;) {
    const absl::StatusOr<ScanResult> page = co_await ScanKeys(prefix, after, page_rows);
    if (!page.ok()) co_return page.status();
    rows.revision = std::max(rows.revision, page->revision);
    for (const KeyRecord& row : page->entries) {
      ++seen[std::string(TypeOfKey(row.key))];
      rows.AddScanned(row);
    }
    if (!page->more || page->entries.empty()) co_return seen;
    const absl::StatusOr<std::string> skipped = co_await SkipLargeInbox(page->entries.back().key, rows);
    if (!skipped.ok()) co_return skipped.status();
    after = *skipped;
    const std::string type(TypeOfKey(after));
    if (seen[type] < most) continue;
    rows.capped = true;
    if (prefix == kQueueRows) rows.by_type[type].inbox_capped = true;
    after = std::max(after, absl::StrCat(prefix, type, ";"));  // the character after the colon
  }
}

Task<std::string> CensusTaker::SkipLargeInbox(std::string last_key, ShardCensus::Rows& rows) {
  const std::optional<std::string> actor = IsInboxKey(last_key) ? ActorOfKey(last_key) : std::nullopt;
  if (!actor.has_value() || rows.rows_of_last_inbox < kRowsOfLargeInbox) co_return last_key;
  const absl::StatusOr<pb::ActorHead> head = co_await ScanHead(*actor, rows.revision);
  if (!head.ok()) co_return head.status();
  if (head->inbox().size() < rows.rows_of_last_inbox) co_return last_key;
  rows.AddRestOfLastInbox(*head);
  co_return ActorKeys(*actor).Outbox(UINT64_MAX);
}

Task<absl::Status> CensusTaker::WakeSuspended(std::string type) {
  const std::string prefix = absl::StrCat(kSuspensionRows, type, ":");
  for (std::string after = prefix;;) {
    const absl::StatusOr<ScanResult> page = co_await ScanKeys(prefix, after, kMaxPageEntries);
    if (!page.ok()) co_return page.status();
    for (const KeyRecord& row : page->entries) {
      after = row.key;
      const absl::Status woken = co_await WakeOrUnmark(row);
      if (!woken.ok()) co_return woken;
    }
    if (!page->more) co_return absl::OkStatus();
  }
}

Task<absl::Status> CensusTaker::WakeOrUnmark(KeyRecord row) {
  const std::optional<std::string> actor = ActorOfKey(row.key);
  if (!actor.has_value()) co_return absl::OkStatus();
  const absl::StatusOr<StoredHead> stored =
      co_await ReadHead(env_.router, *actor, env_.router.executor().Now() + kDefaultTimeout);
  if (!stored.ok()) co_return absl::IsDataLoss(stored.status()) ? absl::OkStatus() : stored.status();
  if (stored->head.has_suspension()) {
    Future<void> wake = owner_.Ask(WakeActor{*actor}, kDefaultTimeout);
    co_return co_await std::move(wake);
  }
  // The actor has ended its suspension before a restore wrote the row.
  const WriteKeys removal =
      OneWrite({.key = row.key, .condition = Condition::IfVersion(row.record.version), .kind = SystemKind::kActor});
  const absl::StatusOr<std::vector<WriteOutcome>> removed =
      co_await env_.router.WriteLocally(shard_, removal, kDefaultTimeout);
  co_return removed.status();
}

Task<absl::Status> CensusTaker::SearchStuck() {
  const std::string prefix = kQueueRows;
  std::string after = search_after_.value_or(prefix);
  const absl::StatusOr<ScanResult> page = co_await ScanKeys(prefix, after, kSearchedRowsPerTick);
  if (!page.ok()) co_return page.status();
  for (const KeyRecord& row : page->entries) {
    if (row.key <= after) continue;
    after = row.key;
    const std::optional<std::string> actor = ActorOfKey(row.key);
    if (!actor.has_value() || !IsInboxKey(row.key)) continue;
    const absl::Status woken = co_await WakeIfStuck(*actor, page->revision);
    if (!woken.ok()) co_return woken;
    after = ActorKeys(*actor).Outbox(UINT64_MAX);  // skips the actor's other rows
  }
  search_after_ = page->more ? std::optional(after) : std::nullopt;
  co_return absl::OkStatus();
}

// Only the owner tells the census, because the head that is read here may be outdated already.
Task<absl::Status> CensusTaker::WakeIfStuck(std::string actor, uint64_t min_revision) {
  const absl::StatusOr<pb::ActorHead> head = co_await ScanHead(actor, min_revision);
  if (!head.ok()) co_return head.status();
  // An actor that is due is woken anyway, and must keep its place in the backlog.
  const bool is_due = head->due_ms() <= absl::ToUnixMillis(env_.router.executor().WallTime());
  if (is_due || StuckMessages(*head) == 0) co_return absl::OkStatus();
  Future<void> wake = owner_.Ask(WakeActor{actor}, kDefaultTimeout);
  // The owner repeats a load that fails, and a damaged actor must not hold up the search.
  (co_await std::move(wake)).IgnoreError();
  co_return absl::OkStatus();
}

// Unlike a read of one key, this scan leaves a quiescent shard as it is.
Task<pb::ActorHead> CensusTaker::ScanHead(std::string actor, uint64_t min_revision) const {
  ScanShard scan = ScanOfActorRows(ActorKeys(actor).Head(), /*after=*/std::nullopt, /*limit=*/1);
  scan.freshness.min_revision = min_revision;
  const absl::StatusOr<ScanResult> found =
      co_await ScanWithRetry(env_.router, shard_, scan, env_.router.executor().Now() + kDefaultTimeout);
  if (!found.ok()) co_return found.status();
  pb::ActorHead head;
  if (!found->entries.empty() && !head.ParseFromString(found->entries.front().record.value)) head.Clear();
  co_return head;
}

// After the first count, any replica with the last counted write will do, which leaves a quiescent shard as it is.
Task<ScanResult> CensusTaker::ScanKeys(const std::string& prefix, const std::string& after, size_t limit) const {
  ScanShard scan = ScanOfActorRows(prefix, after, limit);
  scan.request.max_value_bytes = 1;  // Unlike a scan of keys only, this gives the sizes of the values.
  if (has_counted_) scan.freshness.min_revision = revision_;
  return ScanWithRetry(env_.router, shard_, std::move(scan), env_.router.executor().Now() + kDefaultTimeout);
}

}  // namespace troupe::durable
