// Lists keys over all shards in byte order, a page at a time.
#ifndef TROUPE_KVSTORE_SERVICE_KEY_LISTING_H_
#define TROUPE_KVSTORE_SERVICE_KEY_LISTING_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/message/future.h"
#include "kvstore/replica/requests.h"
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
  // The views of a snapshot, by shard; empty for none.
  std::vector<uint64_t> pinned_views = {};
};
struct Page {
  std::vector<PageEntry> entries;
  // If keys remain: the one after which the next page begins. It may have been removed meanwhile.
  std::optional<std::string> next_after;
};

// Answers of shards come on many threads; the mutex lets them in one at a time.
class KeyListing : public std::enable_shared_from_this<KeyListing> {
 public:
  // `place` is given back when the listing ends: when nobody holds it and the last shard has answered.
  KeyListing(Router& router, PageRequest request, std::shared_ptr<void> place);

  // Gives the next page. Must not be called before the last one has come.
  void Next(Instant deadline, Reply<Page> reply);

 private:
  // Gets the first chunks of a listing with one request to each node. Advance asks the shards that this leaves out.
  void AskNodes();
  void TakeScans(ShardScans scans);
  // Asks every shard that the page waits for, or answers when there is none.
  void Advance();
  void Take(ShardId shard, absl::StatusOr<ScanResult> chunk);
  ScanShard QuestionTo(ShardId shard) const TROUPE_REQUIRES(mutex_);
  // Reads the values of the page that were left out, and answers.
  void ReadLargeValues();
  void TakeValue(size_t entry, absl::StatusOr<KeyReading> reading);
  // The same from a snapshot, with one scan for each shard.
  void RescanLargeValues(const std::vector<size_t>& missing);
  void Answer();

  Router& router_;
  const PageRequest request_;
  const std::shared_ptr<void> place_;
  Instant deadline_;
  bool begun_ = false;

  Mutex mutex_;
  PageMerger merger_ TROUPE_GUARDED_BY(mutex_);
  std::map<ShardId, uint64_t> views_ TROUPE_GUARDED_BY(mutex_);
  size_t outstanding_ TROUPE_GUARDED_BY(mutex_) = 0;
  absl::Status failure_ TROUPE_GUARDED_BY(mutex_);
  Reply<Page> reply_ TROUPE_GUARDED_BY(mutex_);
  Page page_;  // as it is merged; one thread at a time fills it
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_KEY_LISTING_H_
