#include "kvstore/service/page_merger.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

// Beyond this, a shard is asked again only when its last chunk is used up.
constexpr size_t kMaxBufferedBytes = 2 << 20;

size_t BytesInMemory(const PageEntry& entry) { return entry.key.size() + entry.record.value.size(); }
size_t BytesInPage(const PageEntry& entry) { return BytesInMemory(entry) + entry.left_out_bytes; }

}  // namespace

PageMerger::PageMerger(int shards, size_t max_entries, size_t max_bytes, bool reverse)
    : max_entries_(max_entries), max_bytes_(max_bytes), reverse_(reverse), sources_(static_cast<size_t>(shards)) {}

void PageMerger::OrderByShard(const std::vector<ShardId>& shards) {
  by_shard_ = true;
  for (Source& source : sources_) source.more = false;
  for (const ShardId shard : shards) sources_[shard].more = true;
}

void PageMerger::BeginPage() {
  page_.clear();
  bytes_ = 0;
  full_ = false;
  Merge();
}

std::optional<ShardId> PageMerger::Earliest(const std::vector<size_t>& skipped) const {
  const PageEntry* earliest = nullptr;
  for (size_t shard = 0; shard < sources_.size(); ++shard) {
    if (skipped[shard] == sources_[shard].entries.size()) continue;
    const PageEntry& entry = sources_[shard].entries[skipped[shard]];
    if (by_shard_) return entry.shard;
    if (earliest == nullptr || (entry.key < earliest->key) != reverse_) earliest = &entry;
  }
  return earliest == nullptr ? std::nullopt : std::optional(earliest->shard);
}

// If the page were filled with the entries that are here, these shards would run out.
std::vector<ShardId> PageMerger::Wanted() const {
  if (full_) return {};
  std::vector<size_t> used(sources_.size());
  size_t entries = page_.size(), bytes = bytes_, end = sources_.size();
  while (const std::optional<ShardId> shard = Earliest(used)) {
    bytes += BytesInPage(sources_[*shard].entries[used[*shard]]);
    if (++entries >= max_entries_ || bytes > max_bytes_) {
      if (by_shard_) end = *shard;
      break;
    }
    ++used[*shard];
  }
  std::vector<ShardId> wanted;
  for (size_t shard = 0; shard < end; ++shard) {
    const bool runs_out = sources_[shard].more && used[shard] == sources_[shard].entries.size();
    const bool has_room = used[shard] == 0 || buffered_bytes_ < kMaxBufferedBytes;
    if (runs_out && has_room) wanted.push_back(static_cast<ShardId>(shard));
  }
  return wanted;
}

void PageMerger::Add(ShardId shard, ScanResult chunk, const RowFilter& filter) {
  Source& source = sources_[shard];
  source.more = chunk.more;
  for (KeyRecord& row : chunk.entries) {
    if (filter != nullptr && !reverse_ && row.key <= source.after) continue;  // skipped
    const bool listed = filter == nullptr || filter(shard, row);
    source.after = row.key;
    if (!listed) continue;
    const uint64_t ttl_ms = row.record.TtlAt(chunk.clock);
    source.entries.push_back(
        {std::move(row.key), std::move(row.record), shard, chunk.revision, row.left_out_bytes, ttl_ms, chunk.clock});
    buffered_bytes_ += BytesInMemory(source.entries.back());
  }
  Merge();
}

void PageMerger::Merge() {
  const auto ran_out = [](const Source& source) { return source.entries.empty() && source.more; };
  // Chunks tend to come in the order of their shards, so a missing one is soonest found from the end.
  if (!by_shard_ && std::any_of(sources_.rbegin(), sources_.rend(), ran_out)) return;
  const std::vector<size_t> none(sources_.size());
  while (!full_) {
    const std::optional<ShardId> shard = Earliest(none);
    if (!shard.has_value() || (by_shard_ && std::any_of(sources_.begin(), sources_.begin() + *shard, ran_out))) return;
    Source& source = sources_[*shard];
    PageEntry& entry = source.entries.front();
    full_ = !page_.empty() && bytes_ + BytesInPage(entry) > max_bytes_;
    if (full_) return;
    bytes_ += BytesInPage(entry);
    buffered_bytes_ -= BytesInMemory(entry);
    page_.push_back(std::move(entry));
    source.entries.pop_front();
    full_ = page_.size() >= max_entries_;
    if (ran_out(source)) return;
  }
}

bool PageMerger::more() const {
  return std::any_of(sources_.begin(), sources_.end(), [](const Source& s) { return s.more || !s.entries.empty(); });
}

}  // namespace troupe
