// Merges the keys that the shards give for a listing into one page, in byte order or its reverse. It is pure.
//
// Each shard gives its keys in order, a chunk at a time. The page may take an entry only when no shard can still give a
// smaller key, that is while each shard that has more on its disk has an entry here to compare with.
#ifndef TROUPE_KVSTORE_SERVICE_PAGE_MERGER_H_
#define TROUPE_KVSTORE_SERVICE_PAGE_MERGER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "kvstore/keyspace/ids.h"
#include "kvstore/keyspace/record.h"

namespace troupe {

struct PageEntry {
  std::string key;
  Record record;
  ShardId shard = 0;
  uint64_t revision = 0;
  // As in KeyRecord: such a value must still be read.
  size_t left_out_bytes = 0;
  uint64_t ttl_ms = 0;  // the time that the key has left; 0 if it has no end
};

class PageMerger {
 public:
  // The page ends at max_entries, or before the entry with which its keys and values would exceed max_bytes; it has at
  // least one entry if there is any.
  PageMerger(int shards, size_t max_entries, size_t max_bytes, bool reverse = false);

  // Says that no other shard has keys to list.
  void RestrictTo(ShardId shard);

  // Begins the next page, with what is left over.
  void BeginPage();

  // Returns the shards whose next chunk is needed before the page can grow; none when the page is done.
  std::vector<ShardId> Wanted() const;

  // The key after which a wanted shard's next chunk begins; none when it begins where the listing does.
  const std::optional<std::string>& After(ShardId shard) const { return sources_[shard].after; }

  // Takes the next chunk of a shard that is wanted, and moves into the page what may go there.
  void Add(ShardId shard, ScanResult chunk);

  const std::vector<PageEntry>& page() const { return page_; }
  // Whether keys remain after the page's last one. May be asked only when nothing is wanted.
  bool more() const;

 private:
  struct Source {
    std::deque<KeyRecord> entries;
    uint64_t revision = 0;
    uint64_t clock = 0;
    bool more = true;  // whether the shard has more keys after `entries`
    std::optional<std::string> after;
  };

  void Merge();

  const size_t max_entries_;
  const size_t max_bytes_;
  const bool reverse_;
  std::vector<Source> sources_;
  std::vector<PageEntry> page_;
  size_t bytes_ = 0;
  bool full_ = false;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_PAGE_MERGER_H_
