#include "kvstore/replica/checksums.h"

#include <iterator>

#include "absl/strings/str_cat.h"

namespace troupe::replica {
namespace {

constexpr size_t kMaxMarks = 4;
constexpr size_t kMaxWaitingPerMark = 16;
constexpr size_t kHashedBytesAtOnce = 1 << 20;

// Each system row changes the hash of its key's bucket, but not the counts, which are shown to users. Without such rows
// the hashes are those that stored logs and backups have.
void AddRow(const KeyRecord& row, ContentHash& bucket) {
  if (row.kind == SystemKind::kNone) {
    return bucket.Add(row.key, row.record.value, row.record.version, row.record.expires != 0);
  }
  ContentHash with_row = bucket;
  // The seed changes with the kind, so that a user's key with the same bytes hashes differently.
  with_row.hash += static_cast<uint64_t>(row.kind);
  with_row.Add(row.key, row.record.value, row.record.version, /*ends=*/false);
  bucket.hash = with_row.hash;
}

}  // namespace

absl::StatusOr<std::shared_ptr<StateView>> Checksums::Begin(StateId state, raft::LogIndex index) {
  while (marks_.size() >= kMaxMarks && marks_.begin()->first < index) marks_.erase(marks_.begin());
  // The view must be opened before the next entry changes the state. That reads no more than two rows.
  absl::StatusOr<std::unique_ptr<StateView>> view = states_.OpenView(state);
  if (!view.ok()) {
    marks_.erase(index);
    return view.status();
  }
  marks_[index].reached = true;
  return std::shared_ptr<StateView>(*std::move(view));
}

absl::StatusOr<CopyContent> Checksums::HashAll(StateView& view, SlotRange slots) {
  CopyContent content{.first_bucket = slots.first / kSlotsPerBucket};
  const int buckets = slots.last / kSlotsPerBucket - content.first_bucket + 1;
  content.buckets.resize(static_cast<size_t>(buckets));
  // One pass over the users' keys and then the system rows.
  for (std::string from = OrderedPlace(); !from.empty();) {
    absl::StatusOr<StateView::Piece> piece = view.Read(from, kHashedBytesAtOnce);
    if (!piece.ok()) return piece.status();
    for (const KeyRecord& row : piece->records) {
      const auto index = static_cast<size_t>(SlotOf(row.key) / kSlotsPerBucket - content.first_bucket);
      if (index >= content.buckets.size()) return absl::DataLossError("a row belongs to another shard");
      AddRow(row, content.buckets[index]);
    }
    from = std::move(piece->next);
  }
  return content;
}

bool Checksums::Finish(raft::LogIndex index, const absl::StatusOr<CopyContent>& content) {
  const auto mark = marks_.find(index);
  if (mark == marks_.end()) return false;
  for (Reply<CopyContent>& reply : std::exchange(mark->second.waiting, {})) reply(content);
  if (content.ok()) {
    mark->second.content = *content;
  } else {
    marks_.erase(mark);
  }
  return true;
}

void Checksums::Get(raft::LogIndex index, raft::LogIndex applied, Reply<CopyContent> reply) {
  const auto known = marks_.find(index);
  if (known != marks_.end() && known->second.content.has_value()) return reply(*known->second.content);
  if (known == marks_.end() && index <= applied) return reply(MissedError(index));
  Mark& mark = marks_[index];
  if (mark.waiting.size() >= kMaxWaitingPerMark) mark.waiting.clear();  // those callers gave up long ago
  mark.waiting.push_back(std::move(reply));
  // The highest index is the least likely to be reached.
  if (marks_.size() > 2 * kMaxMarks) marks_.erase(std::prev(marks_.end()));
}

void Checksums::SkipTo(raft::LogIndex applied) {
  for (auto mark = marks_.begin(); mark != marks_.end() && mark->first <= applied;) {
    const auto next = std::next(mark);
    if (!mark->second.reached) {
      for (Reply<CopyContent>& reply : mark->second.waiting) reply(MissedError(mark->first));
      marks_.erase(mark);
    }
    mark = next;
  }
}

absl::Status Checksums::MissedError(raft::LogIndex index) const {
  return absl::UnavailableError(
      absl::StrCat("the replica of ", ShardName(shard_), " here has no hashes of entry ", index.value()));
}

}  // namespace troupe::replica
