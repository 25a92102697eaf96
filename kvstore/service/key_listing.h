// The walk over the shards behind every listing and prefix delete. It gives keys or system rows, a page at a time.
//
// Each round asks all shards that the page may need in parallel, so most pages take one or two rounds, whatever the
// number of shards. Start one with Router::List. Read next: page_merger.h.
//
// The first round reads this node's own replicas, and asks the leaders only for the shards that the node lacks or lags
// in. Each node gets one request for all of its shards (node_scan.h).
//
// Page tokens in shard order name a shard and a position in it, which every release understands. A token keeps naming a
// shard that has split until all of its range is listed.
#ifndef TROUPE_KVSTORE_SERVICE_KEY_LISTING_H_
#define TROUPE_KVSTORE_SERVICE_KEY_LISTING_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/message/future.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/service/consistency.h"
#include "kvstore/service/page_merger.h"
#include "kvstore/store/node_scan.h"

namespace troupe {

class Router;

struct PageRequest {
  std::string prefix;
  std::optional<std::string> after;
  size_t max_entries = 0;
  bool keys_only = false;
  // Whether all pages are of one moment of each shard. Such a listing ends with kAborted when a moment is not held any
  // more.
  bool holds_views = false;
  // Not for a listing that holds views: those are the leaders'.
  ReadConsistency consistency = {};
  ScanRange range = {};
  // The views of a snapshot, in slot order; empty for none.
  std::vector<uint64_t> pinned_views = {};
  SystemKind kind = SystemKind::kNone;
  // Empty for all shards in key order. Otherwise these, in slot order, are listed one after the other, and `after` is
  // in the first. They may be retired, or be claimed by a token before this node knows them. Such a page also ends when
  // half of its time is used, so it may be short or empty.
  std::vector<ShardId> shards = {};
  // Runs on any thread, also after the deadline. The rows that it rejects take no room in the page.
  RowFilter filter = nullptr;
  // Describes rows that the filter rejects, so that the shards need not send them.
  SkipHint skip = {};
  // Counts the values that were left out, too.
  size_t max_bytes = kMaxPageBytes;
  // Larger values are left out of the chunks, so the filter does not see them. Otherwise each of 64 shards would send a
  // mebibyte for a page that takes two.
  size_t max_chunk_value_bytes = 4 << 10;
  // Whether those that the page has room for are then read, in one more round.
  bool reads_large_values = true;
  // With 64 shards, about one page of 20 keys in 50 needs more than this from some shard. Raise it if the filter
  // rejects most rows.
  size_t min_chunk_entries = 4;
  // For a listing that holds views: each page has no entries, but the count of one round over all unfinished shards.
  bool count_only = false;
};
struct Page {
  std::vector<PageEntry> entries;
  // If keys remain: the one after which the next page begins. It may have been removed meanwhile.
  std::optional<std::string> next_after;
  // In shard order, the next page begins in this one of the request's shards, and at its start if `next_after` is the
  // empty string.
  ShardId next_shard = 0;
  uint64_t count = 0;  // with PageRequest::count_only
};

// For PageRequest::shards: this shard, which must be valid, and those with the later slots.
std::vector<ShardId> ShardsFrom(uint32_t first, const ShardMap& map);

// Answers of shards come on many threads; the mutex lets them in one at a time.
class KeyListing : public std::enable_shared_from_this<KeyListing> {
 public:
  // `charge` is given back when the listing ends: when nobody holds it and the last shard has answered.
  KeyListing(Router& router, PageRequest request, std::shared_ptr<void> charge);

  // Gives the next page. Must not be called before the last one has come.
  void Next(Instant deadline, Reply<Page> reply);
  // The views that the shards hold for this listing; 0 for none.
  std::map<ShardId, uint64_t> views();

 private:
  // One pass of the first page (replan.h). Later pages read only views, which outlast a split.
  Future<Page> FirstPage(const ShardMap& map);
  void BeginPage(Reply<Page> reply);
  // Gets the first chunks of `shards` with one request to each node. Advance asks the shards that this leaves out.
  enum class ReadFrom { kLocalReplicas, kLeaders };
  void AskNodes(const std::vector<ShardId>& shards, ReadFrom from);
  // `followed` has the shards whose local followers were asked.
  void TakeScans(ShardScans scans, std::set<ShardId> followed);
  // Whether this node has a replica of the shard that follows a leader elsewhere.
  bool HasLocalFollower(ShardId shard) const;
  std::vector<ShardId> WantedShards();
  // Asks every shard that the page waits for, or answers when there is none.
  void Advance();
  void Take(ShardId shard, absl::StatusOr<ScanResult> chunk);
  bool in_shard_order() const { return !request_.shards.empty(); }
  // `round` has all shards that are asked together. In shard order, those of its first listed shard come first.
  bool ComesFirst(ShardId shard, const std::vector<ShardId>& round) const TROUPE_REQUIRES(mutex_);
  ScanShard QuestionTo(ShardId shard, const std::vector<ShardId>& round) const TROUPE_REQUIRES(mutex_);
  // Reads the values of the page that were left out, and answers.
  void ReadLargeValues();
  void ReadLargeValuesLater();
  void TakeValues(KeyReadings values);
  // The same from the views, with one scan for each shard.
  void RescanLargeValues(const std::vector<size_t>& missing);
  void TakeRescans(std::vector<absl::StatusOr<ScanResult>> scans);
  // Whether the error is from a busy shard, and there is time to ask it again.
  bool MayRetry(const absl::Status& error) const;
  void Answer(const absl::Status& status = absl::OkStatus());

  Router& router_;
  const PageRequest request_;
  const std::shared_ptr<void> charge_;
  // Whether nothing is read outside the views.
  const bool only_views_;
  const uint32_t own_node_;  // its number in the cluster map; 0 if it has none yet
  Instant started_;
  Instant deadline_;
  bool begun_ = false;

  Mutex mutex_;
  std::optional<PageMerger> merger_ TROUPE_GUARDED_BY(mutex_);
  std::map<ShardId, uint64_t> views_ TROUPE_GUARDED_BY(mutex_);
  size_t outstanding_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool shard_was_busy_ TROUPE_GUARDED_BY(mutex_) = false;
  absl::Status failure_ TROUPE_GUARDED_BY(mutex_);
  Reply<Page> reply_ TROUPE_GUARDED_BY(mutex_);
  Page page_;  // as it is merged; one thread at a time fills it
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_KEY_LISTING_H_
