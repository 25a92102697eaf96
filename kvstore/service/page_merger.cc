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

PageMerger::PageMerger(const ShardMap& map, size_t max_entries, size_t max_bytes, bool reverse)
    : map_(map),
      max_entries_(max_entries),
      max_bytes_(max_bytes),
      reverse_(reverse),
      sources_(static_cast<size_t>(map.size())) {
  for (size_t i = 0; i < sources_.size(); ++i) sources_[i].listed = map.ShardAt(static_cast<int>(i));
}

void PageMerger::OrderByShard(const std::vector<ShardId>& shards) {
  by_shard_ = true;
  for (Source& source : sources_) source.more = false;
  for (const ShardId listed : shards) {
    for (const ShardId shard : map_.LiveShardsOf(listed)) {
      Source& source = sources_[PositionOf(shard)];
      source.listed = listed;
      source.more = true;
    }
  }
}

void PageMerger::BeginPage() {
  page_.clear();
  bytes_ = 0;
  full_ = false;
  Merge();
}

size_t PageMerger::EndOfGroup(size_t position) const {
  if (!by_shard_) return sources_.size();
  size_t end = position + 1;
  while (end < sources_.size() && sources_[end].listed == sources_[position].listed) ++end;
  return end;
}

std::optional<size_t> PageMerger::Earliest(const std::vector<size_t>& skipped) const {
  const PageEntry* earliest = nullptr;
  for (size_t i = 0, end = sources_.size(); i < end; ++i) {
    if (skipped[i] == sources_[i].entries.size()) continue;
    const PageEntry& entry = sources_[i].entries[skipped[i]];
    if (earliest == nullptr) end = EndOfGroup(i);
    if (earliest == nullptr || (entry.key < earliest->key) != reverse_) earliest = &entry;
  }
  return earliest == nullptr ? std::nullopt : std::optional(PositionOf(earliest->shard));
}

bool PageMerger::MayBePreceded(size_t position) const {
  const PageEntry& entry = sources_[position].entries.front();
  for (size_t i = 0, end = EndOfGroup(position); i < end; ++i) {
    const Source& other = sources_[i];
    if (other.RanOut() && (other.listed != entry.listed_shard || reverse_ || other.after < entry.key)) return true;
  }
  return false;
}

std::optional<std::string> PageMerger::DoneThrough(ShardId listed) const {
  const Source* slowest = nullptr;
  for (const Source& source : sources_) {
    if (source.listed != listed || !source.RanOut()) continue;
    if (slowest == nullptr || source.after < slowest->after) slowest = &source;
  }
  return slowest == nullptr ? std::nullopt : slowest->after;
}

// If the page were filled with the entries that are here, these shards would run out.
std::vector<ShardId> PageMerger::Wanted() const {
  if (full_) return {};
  std::vector<size_t> used(sources_.size());
  size_t entries = page_.size(), bytes = bytes_, end = sources_.size();
  while (const std::optional<size_t> position = Earliest(used)) {
    bytes += BytesInPage(sources_[*position].entries[used[*position]]);
    if (++entries >= max_entries_ || bytes > max_bytes_) {
      end = EndOfGroup(*position);
      break;
    }
    ++used[*position];
  }
  std::vector<ShardId> wanted;
  for (size_t i = 0; i < end; ++i) {
    const bool runs_out = sources_[i].more && used[i] == sources_[i].entries.size();
    const bool has_room = used[i] == 0 || buffered_bytes_ < kMaxBufferedBytes;
    if (runs_out && has_room) wanted.push_back(map_.ShardAt(static_cast<int>(i)));
  }
  return wanted;
}

void PageMerger::Add(ShardId shard, ScanResult chunk, const RowFilter& filter) {
  Source& source = sources_[PositionOf(shard)];
  source.more = chunk.more;
  for (KeyRecord& row : chunk.entries) {
    if (filter != nullptr && !reverse_ && row.key <= source.after) continue;  // skipped
    const bool listed = filter == nullptr || filter(source.listed, row);
    source.after = row.key;
    if (!listed) continue;
    const uint64_t ttl_ms = row.record.TtlAt(chunk.clock);
    source.entries.push_back({std::move(row.key), std::move(row.record), shard, chunk.revision, row.left_out_bytes,
                              ttl_ms, chunk.clock, source.listed});
    buffered_bytes_ += BytesInMemory(source.entries.back());
  }
  Merge();
}

void PageMerger::Merge() {
  // Chunks tend to come in the order of their shards, so a missing one is soonest found from the end.
  if (!by_shard_ && std::any_of(sources_.rbegin(), sources_.rend(), std::mem_fn(&Source::RanOut))) return;
  const std::vector<size_t> none(sources_.size());
  while (!full_) {
    const std::optional<size_t> position = Earliest(none);
    if (!position.has_value() || (by_shard_ && MayBePreceded(*position))) return;
    Source& source = sources_[*position];
    PageEntry& entry = source.entries.front();
    full_ = !page_.empty() && bytes_ + BytesInPage(entry) > max_bytes_;
    if (full_) return;
    bytes_ += BytesInPage(entry);
    buffered_bytes_ -= BytesInMemory(entry);
    page_.push_back(std::move(entry));
    source.entries.pop_front();
    full_ = page_.size() >= max_entries_;
    if (!by_shard_ && source.RanOut()) return;
  }
}

bool PageMerger::more() const {
  return std::any_of(sources_.begin(), sources_.end(), [](const Source& s) { return s.more || !s.entries.empty(); });
}

}  // namespace troupe
