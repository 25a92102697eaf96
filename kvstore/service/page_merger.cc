#include "kvstore/service/page_merger.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace troupe {

PageMerger::PageMerger(int shards, size_t max_entries, size_t max_bytes, bool reverse)
    : max_entries_(max_entries), max_bytes_(max_bytes), reverse_(reverse), sources_(static_cast<size_t>(shards)) {}

void PageMerger::RestrictTo(ShardId shard) {
  for (size_t other = 0; other < sources_.size(); ++other) sources_[other].more = other == shard;
}

void PageMerger::BeginPage() {
  page_.clear();
  bytes_ = 0;
  full_ = false;
  Merge();
}

std::vector<ShardId> PageMerger::Wanted() const {
  std::vector<ShardId> wanted;
  for (size_t shard = 0; shard < sources_.size() && !full_; ++shard) {
    if (sources_[shard].entries.empty() && sources_[shard].more) wanted.push_back(static_cast<ShardId>(shard));
  }
  return wanted;
}

void PageMerger::Add(ShardId shard, ScanResult chunk) {
  Source& source = sources_[shard];
  source.revision = chunk.revision;
  source.clock = chunk.clock;
  source.more = chunk.more;
  if (!chunk.entries.empty()) source.after = chunk.entries.back().key;
  std::move(chunk.entries.begin(), chunk.entries.end(), std::back_inserter(source.entries));
  Merge();
}

void PageMerger::Merge() {
  const auto wanted = [](const Source& source) { return source.entries.empty() && source.more; };
  // Chunks tend to come in the order of their shards, so a wanted one is soonest found from the end.
  while (!full_ && std::none_of(sources_.rbegin(), sources_.rend(), wanted)) {
    auto smallest = sources_.end();
    for (auto source = sources_.begin(); source != sources_.end(); ++source) {
      if (source->entries.empty()) continue;
      if (smallest == sources_.end() || (source->entries.front().key < smallest->entries.front().key) != reverse_) {
        smallest = source;
      }
    }
    if (smallest == sources_.end()) return;  // every entry is in the page
    KeyRecord& entry = smallest->entries.front();
    const size_t bytes = entry.key.size() + entry.record.value.size() + entry.left_out_bytes;
    if (page_.size() == max_entries_ || (!page_.empty() && bytes_ + bytes > max_bytes_)) {
      full_ = true;
      return;
    }
    bytes_ += bytes;
    const uint64_t ttl_ms = entry.record.TtlAt(smallest->clock);
    page_.push_back(PageEntry{std::move(entry.key), std::move(entry.record),
                              static_cast<ShardId>(smallest - sources_.begin()), smallest->revision,
                              entry.left_out_bytes, ttl_ms});
    smallest->entries.pop_front();
  }
}

bool PageMerger::more() const {
  return std::any_of(sources_.begin(), sources_.end(), [](const Source& s) { return s.more || !s.entries.empty(); });
}

}  // namespace troupe
