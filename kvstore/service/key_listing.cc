#include "kvstore/service/key_listing.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/kv_wire.h"
#include "kvstore/service/replan.h"
#include "kvstore/service/router.h"
#include "kvstore/service/snapshot_keeper.h"
#include "kvstore/store/fan_in.h"

namespace troupe {
namespace {

// The bytes that one shard reads ahead for a page. Most of what 64 shards read for a page is thrown away, so a chunk is
// small; a shard whose chunk is used up is asked again.
constexpr size_t kChunkBytes = 64 << 10;
// The chunks of all shards for one page.
constexpr size_t kRoundBytes = 64 * kChunkBytes;
// In shard order, nothing that the first shard gives is read in vain.
constexpr size_t kFirstShardChunkBytes = 512 << 10;
// Counting so many keys takes a shard some tens of milliseconds.
constexpr size_t kCountedPerChunk = 250'000;
// For a shard that has kMaxScans others.
constexpr Duration kBusyShardPause = absl::Milliseconds(20);

bool RejectRow(ShardId, const KeyRecord&) { return false; }

absl::Status LeftForNextPage() { return absl::CancelledError("the shard is left for the next page"); }

// How many of a page's entries to ask each shard for, so that a second round is rare. Keys are spread by hash, so a
// shard's share deviates from the mean by about its root. Twice the mean leaves room for a filter.
size_t FirstChunkEntries(size_t page_entries, size_t shards, bool filtered) {
  const double mean = static_cast<double>(page_entries) / static_cast<double>(shards);
  const double margin = std::max(filtered ? mean : 0, 4 * std::sqrt(mean));
  return std::min(page_entries, static_cast<size_t>(std::lround(mean + margin)));
}

}  // namespace

std::vector<ShardId> ShardsFrom(uint32_t first, const ShardMap& map) {
  std::vector<ShardId> shards = {static_cast<ShardId>(first)};
  const ShardMap later = map.WithSize(std::max(map.size(), map.FirstSizeWith(shards.front())));
  const int last = later.PositionOf(later.LiveShardsOf(shards.front()).back());
  for (int position = last + 1; position < later.size(); ++position) shards.push_back(later.ShardAt(position));
  return shards;
}

KeyListing::KeyListing(Router& router, PageRequest request, std::shared_ptr<void> charge)
    : router_(router),
      request_(std::move(request)),
      charge_(std::move(charge)),
      only_views_(!request_.pinned_views.empty() || request_.holds_views),
      own_node_(router.routes().OwnNumber()) {}

void KeyListing::Next(Instant deadline, Reply<Page> reply) {
  deadline_ = deadline;
  if (std::exchange(begun_, true)) {
    BeginPage(std::move(reply));
    return Advance();
  }
  auto pass = [self = shared_from_this()](const ShardMap& map, Duration) { return self->FirstPage(map); };
  RunPasses<Page>(CallPasses(router_, deadline), std::move(pass), std::move(reply));
}

Future<Page> KeyListing::FirstPage(const ShardMap& map) {
  const std::vector<uint64_t>& pinned = request_.pinned_views;
  const ShardMap shards = pinned.empty() ? map : map.WithSize(static_cast<int>(pinned.size()));
  const std::optional<uint16_t> slot = SlotOfPrefix(request_.prefix);
  for (const auto& [shard, view] : views()) {
    if (!IsPinned(view)) DropHeldView(router_, shard, view);  // of an earlier pass
  }
  {
    MutexLock lock(mutex_);
    failure_ = absl::OkStatus();
    views_.clear();
    for (size_t i = 0; i < pinned.size(); ++i) views_[shards.ShardAt(static_cast<int>(i))] = pinned[i];
    merger_.emplace(shards, request_.max_entries, request_.max_bytes, request_.range.reverse);
    if (in_shard_order()) {
      merger_->OrderByShard(request_.shards);
    } else if (slot.has_value()) {
      merger_->OrderByShard({shards.ShardOfSlot(*slot)});
    }
  }
  auto [page, reply] = MakeFuture<Page>();
  BeginPage(std::move(reply));
  // A single leader is asked directly, which saves the turn of its node's store.
  const bool has_one_leader = slot.has_value() && !HasLocalFollower(shards.ShardOfSlot(*slot));
  if (request_.holds_views || has_one_leader) {
    Advance();
  } else {
    AskNodes(WantedShards(), ReadFrom::kLocalReplicas);
  }
  return std::move(page);
}

void KeyListing::BeginPage(Reply<Page> reply) {
  started_ = router_.executor().Now();
  page_ = Page();
  MutexLock lock(mutex_);
  reply_ = std::move(reply);
  merger_->BeginPage();
}

std::map<ShardId, uint64_t> KeyListing::views() {
  MutexLock lock(mutex_);
  return views_;
}

bool KeyListing::HasLocalFollower(ShardId shard) const {
  const Routes& routes = router_.routes();
  return own_node_ != 0 && routes.IsLed(shard) && NodeOf(routes.LeaderOf(shard)) != own_node_;
}

std::vector<ShardId> KeyListing::WantedShards() {
  MutexLock lock(mutex_);
  return merger_->Wanted();
}

void KeyListing::AskNodes(const std::vector<ShardId>& shards, ReadFrom from) {
  std::set<ShardId> followed;
  // In shard order, the first shard has a request of its own.
  std::map<std::pair<uint32_t, bool>, ScanShards> by_node;
  {
    MutexLock lock(mutex_);
    const std::vector<ShardId> wanted = merger_->Wanted();
    for (const ShardId shard : shards) {
      const raft::ReplicaId leader = router_.routes().LeaderOf(shard);
      if (leader == raft::kNobody || !request_.consistency.Of(shard).linearizable()) continue;
      const bool from_follower = from == ReadFrom::kLocalReplicas && HasLocalFollower(shard);
      if (from_follower) followed.insert(shard);
      ScanShards& scan = by_node[{from_follower ? own_node_ : NodeOf(leader), ComesFirst(shard, wanted)}];
      if (scan.shards.empty())
        scan = {.request = QuestionTo(shard, wanted).request, .shards = {}, .skip = request_.skip};
      scan.shards.push_back(shard);
    }
  }
  const auto answers = std::make_shared<FanIn<ShardScans>>(
      ShardScans(), [self = shared_from_this(), followed = std::move(followed)](ShardScans scans) mutable {
        self->TakeScans(std::move(scans), std::move(followed));
      });
  // The local replicas and then the leaders share this time, so that half is left for the shards that neither serves.
  const Instant give_up = started_ + std::min(kNodeScanTimeout, (deadline_ - started_) / 2);
  const Duration timeout = give_up - router_.executor().Now();
  for (auto& [target, scan] : by_node) {
    router_.ScanNode(target.first, std::move(scan), timeout).Then([answers](absl::StatusOr<ShardScans> scans) {
      if (scans.ok()) answers->Update([&](ShardScans& all) { std::ranges::move(*scans, std::back_inserter(all)); });
    });
  }
}

void KeyListing::TakeScans(ShardScans scans, std::set<ShardId> followed) {
  {
    MutexLock lock(mutex_);
    for (auto& [shard, chunk] : scans) {
      if (merger_->map().IsLive(shard)) merger_->Add(shard, std::move(chunk), request_.filter);
      followed.erase(shard);
    }
  }
  if (followed.empty()) return Advance();
  std::vector<ShardId> lagging = WantedShards();
  std::erase_if(lagging, [&followed](ShardId shard) { return !followed.contains(shard); });
  AskNodes(lagging, ReadFrom::kLeaders);
}

bool KeyListing::ComesFirst(ShardId shard, const std::vector<ShardId>& round) const {
  return in_shard_order() && merger_->ListedShardOf(shard) == merger_->ListedShardOf(round.front());
}

ScanShard KeyListing::QuestionTo(ShardId shard, const std::vector<ShardId>& round) const {
  std::optional<std::string> after = merger_->After(shard);
  // What a scan has left over is for its next page.
  size_t entries = request_.max_entries;
  size_t bytes = std::min(kChunkBytes, kRoundBytes / static_cast<size_t>(merger_->map().size()));
  const ShardId listed = merger_->ListedShardOf(shard);
  if (ComesFirst(shard, round)) {
    bytes = std::min(request_.max_bytes, kFirstShardChunkBytes / merger_->map().LiveShardsOf(listed).size());
  } else if (!request_.holds_views && !after.has_value()) {
    // A shard that is asked again has more than its share.
    entries = FirstChunkEntries(entries, round.size(), request_.filter != nullptr);
    // With few shards, a small chunk would end before that share, and every page would take a second round.
    if (!in_shard_order()) bytes = std::max(bytes, request_.max_bytes / round.size());
  }
  entries = std::max(entries, request_.min_chunk_entries);
  if (after.has_value() && request_.filter != nullptr) entries = kMaxPageEntries;
  if (!after.has_value() && (!in_shard_order() || listed == request_.shards.front())) after = request_.after;
  const auto view = views_.find(shard);
  return {.request = {.shard = shard,
                      .prefix = request_.prefix,
                      .after = std::move(after),
                      .max_entries = entries,
                      .max_bytes = bytes,
                      .keys_only = request_.keys_only,
                      .max_value_bytes = request_.max_chunk_value_bytes,
                      .kind = request_.kind,
                      .range = request_.range,
                      .count_first = request_.count_only ? kCountedPerChunk : 0},
          .hold_view = request_.holds_views,
          .view = view == views_.end() ? 0 : view->second,
          .freshness = request_.consistency.Of(shard),
          .bulk = true,
          .skip = request_.skip};
}

void KeyListing::Advance() {
  ReleasableMutexLock lock(mutex_);
  const Duration left = deadline_ - router_.executor().Now();
  // The caller has given up, or is about to. A reply that is dropped without an answer could report another error.
  if (left <= absl::ZeroDuration()) {
    Reply<Page> reply = std::move(reply_);
    lock.Unlock();
    return reply(absl::DeadlineExceededError("the listing did not end before its deadline"));
  }
  std::vector<ShardId> wanted = merger_->Wanted();
  const Duration timeout = deadline_ - started_;
  bool has_advanced = false;
  if (wanted.empty() && merger_->more()) {
    page_.next_shard = merger_->page().back().listed_shard;
    page_.next_after = merger_->page().back().key;
  } else if (!wanted.empty() && page_.count > 0) {
    page_.next_after = "";
    wanted.clear();
  } else if (!wanted.empty() && in_shard_order()) {
    // A filter may reject more rows than one call can read. A token keeps only the progress of the first shard, so the
    // second quarter of the time is for that alone.
    const ShardId first = merger_->ListedShardOf(wanted.front());
    const std::optional<std::string> done_through = merger_->DoneThrough(first);
    has_advanced = first != request_.shards.front() || done_through.has_value();
    if (has_advanced && left < timeout / 2) {
      page_.next_shard = first;
      page_.next_after = done_through.value_or("");
      wanted.clear();
    } else if (done_through.has_value() && left < timeout * 3 / 4) {
      while (!ComesFirst(wanted.back(), wanted)) wanted.pop_back();
    }
  }
  if (wanted.empty()) {
    page_.entries = merger_->TakePage();
    lock.Unlock();
    return request_.reads_large_values ? ReadLargeValues() : Answer();
  }
  outstanding_ = wanted.size();
  std::vector<std::tuple<ShardId, ScanShard, bool>> questions;
  questions.reserve(wanted.size());
  for (const ShardId shard : wanted) {
    // The page can end before such a shard, so that its outage does not hold up the shards before it.
    const bool optional = in_shard_order() && (has_advanced || !ComesFirst(shard, wanted));
    questions.emplace_back(shard, QuestionTo(shard, wanted), optional);
  }
  lock.Unlock();
  for (auto& [shard, question, optional] : questions) {
    const Instant gives_up = optional ? started_ + timeout / 2 : Instant::Never();
    router_.Scan(shard, std::move(question), optional ? left - timeout * 3 / 8 : left)
        .Then([self = shared_from_this(), shard = shard, gives_up](absl::StatusOr<ScanResult> chunk) {
          if (!chunk.ok() && self->router_.executor().Now() > gives_up) chunk = LeftForNextPage();
          self->Take(shard, std::move(chunk));
        });
  }
}

bool KeyListing::MayRetry(const absl::Status& error) const {
  return absl::IsResourceExhausted(error) &&
         router_.executor().Now() + kBusyShardPause < started_ + (deadline_ - started_) * 3 / 4;
}

void KeyListing::Take(ShardId shard, absl::StatusOr<ScanResult> chunk) {
  const Instant retry = router_.executor().Now() + kBusyShardPause;
  if (only_views_ && chunk.ok() && chunk->view == 0 && NeedsView(*chunk)) {
    chunk =
        absl::ResourceExhaustedError(absl::StrCat(ShardName(shard), " has too many open scans; try again in a moment"));
  }
  ReleasableMutexLock lock(mutex_);
  if (chunk.ok()) {
    views_[shard] = chunk->view;
    if (request_.count_only) page_.count += chunk->counted + chunk->entries.size();
    merger_->Add(shard, *std::move(chunk), request_.count_only ? RejectRow : request_.filter);
  } else if (MayRetry(chunk.status())) {
    shard_was_busy_ = true;
  } else if (chunk.status() != LeftForNextPage()) {
    failure_.Update(chunk.status());
  }
  if (--outstanding_ > 0) return;
  const bool failed = !failure_.ok(), pauses = std::exchange(shard_was_busy_, false);
  lock.Unlock();
  if (failed) return Answer();
  if (!pauses) return Advance();
  (void)router_.executor().RunAt(retry, [self = shared_from_this()] { self->Advance(); });
}

void KeyListing::ReadLargeValues() {
  std::vector<size_t> missing;
  for (size_t i = 0; i < page_.entries.size(); ++i) {
    if (page_.entries[i].left_out_bytes > 0) missing.push_back(i);
  }
  if (missing.empty()) return Answer();
  if (only_views_) return RescanLargeValues(missing);
  const Duration left = deadline_ - router_.executor().Now();
  std::vector<ReadKey> reads;
  reads.reserve(missing.size());
  for (const size_t i : missing) {
    reads.push_back({.key = page_.entries[i].key,
                     .freshness = request_.consistency.Of(page_.entries[i].shard),
                     .kind = request_.kind});
  }
  router_.ReadEach(std::move(reads), left).Then([self = shared_from_this()](absl::StatusOr<KeyReadings> values) {
    if (self->MayRetry(values.status())) return self->ReadLargeValuesLater();
    values.ok() ? self->TakeValues(*std::move(values)) : self->Answer(values.status());
  });
}

void KeyListing::TakeValues(KeyReadings values) {
  size_t next = 0;
  for (PageEntry& entry : std::exchange(page_.entries, {})) {
    if (entry.left_out_bytes > 0) {
      KeyReading& reading = values.readings[next++];
      if (!reading.record.has_value()) continue;  // deleted since it was listed
      entry.record = *std::move(reading.record);
      entry.revision = reading.revision;
      entry.ttl_ms = reading.ttl_ms;
      entry.left_out_bytes = reading.left_out_bytes;
    }
    page_.entries.push_back(std::move(entry));
  }
  // Values that have grown since they were listed may not all fit into their shard's answer.
  ReadLargeValues();
}

// The page has all of a shard's keys between two of them, so these scans return no more than the page holds.
void KeyListing::RescanLargeValues(const std::vector<size_t>& missing) {
  std::map<ShardId, ScanRange> ranges;
  for (const size_t i : missing) {
    const PageEntry& entry = page_.entries[i];
    ScanRange& range = ranges.try_emplace(entry.shard, ScanRange{.from = entry.key}).first->second;
    range = {std::min(range.from, entry.key), std::max(range.to, entry.key + '\0')};
  }
  const std::map<ShardId, uint64_t> held = views();
  std::vector<Future<ScanResult>> scans;
  scans.reserve(ranges.size());
  for (const auto& [shard, range] : ranges) {
    ScanShard scan{.request = {.max_entries = kMaxPageEntries, .max_bytes = kMaxPageBytes, .range = range},
                   .view = held.at(shard),
                   .bulk = true};
    scans.push_back(router_.Scan(shard, std::move(scan), deadline_ - router_.executor().Now()));
  }
  AllOf(std::move(scans)).Then([self = shared_from_this()](auto results) { self->TakeRescans(*std::move(results)); });
}

void KeyListing::TakeRescans(std::vector<absl::StatusOr<ScanResult>> scans) {
  bool busy = false, complete = true;
  std::map<std::string, std::string> values;
  for (absl::StatusOr<ScanResult>& scan : scans) {
    if (scan.ok()) {
      for (KeyRecord& row : scan->entries) values[row.key] = std::move(row.record.value);
    } else if (MayRetry(scan.status())) {
      busy = true;
    } else {
      return Answer(scan.status());
    }
  }
  for (PageEntry& entry : page_.entries) {
    if (const auto value = values.find(entry.key); value != values.end()) {
      entry.record.value = std::move(value->second);
      entry.left_out_bytes = 0;
    }
    complete &= entry.left_out_bytes == 0;
  }
  if (!busy) return Answer(complete ? absl::OkStatus() : absl::InternalError("a key has left the snapshot"));
  ReadLargeValuesLater();
}

void KeyListing::ReadLargeValuesLater() {
  (void)router_.executor().RunAt(router_.executor().Now() + kBusyShardPause,
                                 [self = shared_from_this()] { self->ReadLargeValues(); });
}

void KeyListing::Answer(const absl::Status& status) {
  ReleasableMutexLock lock(mutex_);
  failure_.Update(status);
  absl::Status failure = failure_;
  Reply<Page> reply = std::move(reply_);
  lock.Unlock();
  if (!failure.ok()) return reply(AsReadError(failure));
  reply(std::move(page_));
}

}  // namespace troupe
