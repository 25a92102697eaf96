#include "kvstore/raft/log.h"

#include "kvstore/raft/broken.h"

namespace troupe::raft {

Log::Log(LogPoint start, const std::vector<EntryPtr>& entries) : start_(std::move(start)) {
  configurations_.emplace_back(start_.index, start_.configuration);
  for (const EntryPtr& entry : entries) Append(entry);
}

std::optional<Term> Log::TermAt(LogIndex index) const {
  if (index == start_.index) return start_.term;
  if (index < start_.index || index > last_index()) return std::nullopt;
  return At(index)->term;
}

LogIndex Log::LastAtMost(LogIndex index, Term term) const {
  index = std::min(index, last_index());
  while (index > start_.index && At(index)->term > term) index = index - 1;
  return index;
}

std::vector<EntryPtr> Log::From(LogIndex first, size_t max_entries, size_t max_bytes) const {
  std::vector<EntryPtr> entries;
  size_t bytes = 0;
  for (LogIndex index = first; index <= last_index() && entries.size() < max_entries; ++index) {
    const EntryPtr& entry = At(index);
    bytes += entry->bytes();
    if (!entries.empty() && bytes > max_bytes) break;
    entries.push_back(entry);
  }
  return entries;
}

void Log::Append(EntryPtr entry) {
  Require(entry->index == last_index() + 1, "an entry does not follow the log's last");
  Require(entry->term >= last_term(), "a term falls within a log");
  if (entry->kind == EntryKind::kConfiguration) configurations_.emplace_back(entry->index, entry->configuration);
  entries_.push_back(std::move(entry));
}

void Log::TruncateFrom(LogIndex first) {
  Require(first > start_.index, "truncates what is compacted");
  while (last_index() >= first) entries_.pop_back();
  while (configurations_.size() > 1 && configurations_.back().first >= first) configurations_.pop_back();
}

LogPoint Log::PointAt(LogIndex index) const {
  const std::optional<Term> term = TermAt(index);
  Require(term.has_value(), "asks for a point that is not in the log");
  // Most logs have one configuration, or two.
  auto newest = configurations_.end() - 1;
  while (newest->first > index) --newest;
  return {index, *term, newest->second};
}

void Log::CompactTo(LogIndex index) {
  LogPoint start = PointAt(index);
  entries_.erase(entries_.begin(), entries_.begin() + static_cast<std::ptrdiff_t>(index - start_.index));
  start_ = std::move(start);
  // The start stands for its own configuration and all before that.
  while (configurations_.size() > 1 && configurations_[1].first <= index)
    configurations_.erase(configurations_.begin());
  configurations_.front().first = index;
}

void Log::Restore(LogPoint start) {
  entries_.clear();
  start_ = std::move(start);
  configurations_.clear();
  configurations_.emplace_back(start_.index, start_.configuration);
}

}  // namespace troupe::raft
