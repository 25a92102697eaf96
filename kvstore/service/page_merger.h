// Merges the keys that the shards give for a listing into one page, and says which shards to ask next. It is pure.
//
// Each shard gives its keys in order, a chunk at a time. The page may take an entry only when no shard can still give
// an earlier one. All shards that the page may still need are asked together, so that it takes few rounds.
#ifndef TROUPE_KVSTORE_SERVICE_PAGE_MERGER_H_
#define TROUPE_KVSTORE_SERVICE_PAGE_MERGER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/keyspace/ids.h"
#include "kvstore/keyspace/record.h"
#include "kvstore/keyspace/shard_map.h"

namespace troupe {

struct PageEntry {
  std::string key;
  Record record;
  ShardId shard = 0;
  uint64_t revision = 0;
  // As in KeyRecord: such a value must still be read.
  size_t left_out_bytes = 0;
  uint64_t ttl_ms = 0;       // the time that the key has left; 0 if it has no end
  uint64_t clock = 0;        // the shard's, when the key was listed
  ShardId listed_shard = 0;  // the one that the listing names: `shard`, or an ancestor
};

// Says whether a row belongs in a listing. It may shrink the row, or raise its key to skip the keys up to that. The
// shard is PageEntry::listed_shard.
using RowFilter = std::function<bool(ShardId, KeyRecord&)>;

class PageMerger {
 public:
  // The page ends at max_entries, or before the entry with which its keys and values would exceed max_bytes; it has at
  // least one entry if there is any.
  PageMerger(const ShardMap& map, size_t max_entries, size_t max_bytes, bool reverse = false);

  // Lists only these shards, which are in slot order, one after the other. A retired one stands for its descendants,
  // whose keys are interleaved, so they come in the same order as before the split.
  void OrderByShard(const std::vector<ShardId>& shards);

  const ShardMap& map() const { return map_; }
  // The shard in OrderByShard that a live one belongs to; in key order, itself.
  ShardId ListedShardOf(ShardId shard) const { return SourceOf(shard).listed; }

  // Begins the next page, with what is left over.
  void BeginPage();

  // Returns the live shards whose next chunk the page may need, in slot order; none when the page is done.
  std::vector<ShardId> Wanted() const;

  // The key after which a wanted shard's next chunk begins; none when it begins where the listing does.
  const std::optional<std::string>& After(ShardId shard) const { return SourceOf(shard).after; }
  // For the listed shard that the page waits for: the key up to which all of its rows are in the page or rejected.
  std::optional<std::string> DoneThrough(ShardId listed) const;

  // Takes the next chunk of a shard that is wanted, and moves into the page what may go there.
  void Add(ShardId shard, ScanResult chunk, const RowFilter& filter = nullptr);

  const std::vector<PageEntry>& page() const { return page_; }
  // Call BeginPage next.
  std::vector<PageEntry> TakePage() { return std::move(page_); }
  // Whether keys may remain after the page's last one. In key order and without a filter, they do.
  bool more() const;

 private:
  struct Source {
    bool RanOut() const { return entries.empty() && more; }

    ShardId listed = 0;
    std::deque<PageEntry> entries;
    bool more = true;  // whether the shard has more keys after `entries`
    std::optional<std::string> after;
  };

  size_t PositionOf(ShardId shard) const { return static_cast<size_t>(map_.PositionOf(shard)); }
  const Source& SourceOf(ShardId shard) const { return sources_[PositionOf(shard)]; }
  // The position after the last source whose keys are interleaved with those of this one.
  size_t EndOfGroup(size_t position) const;
  // The position of the source with the earliest entry, apart from the first `skipped[position]` of each.
  std::optional<size_t> Earliest(const std::vector<size_t>& skipped) const;
  // In shard order: whether a chunk that is still to come may have a key before the first entry of this source.
  bool MayBePreceded(size_t position) const;
  void Merge();

  const ShardMap map_;
  const size_t max_entries_;
  const size_t max_bytes_;
  const bool reverse_;
  bool by_shard_ = false;
  std::vector<Source> sources_;  // in slot order
  size_t buffered_bytes_ = 0;
  std::vector<PageEntry> page_;
  size_t bytes_ = 0;
  bool full_ = false;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_PAGE_MERGER_H_
