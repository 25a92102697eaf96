#include "kvstore/split/state_divider.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

namespace troupe::split {
namespace {

constexpr size_t kMaxMergedBytes = 256 << 10;
constexpr size_t kMaxExtraPieceBytes = 8 << 20;

}  // namespace

void MirrorQueue::Add(StateChange change) {
  size_t bytes = 0;
  for (const KeyWrite& write : change.writes) {
    bytes += sizeof(write) + write.key.size() + (write.value.has_value() ? write.value->size() : 0);
  }
  for (const Expiry& expiry : change.drop_expiries) bytes += sizeof(expiry) + expiry.key.size();
  // The store drops expiries before the writes of a change, and the history after them.
  if (changes_.empty() || !change.drop_expiries.empty() || changes_.back().bytes >= kMaxMergedBytes) {
    changes_.push_back({{.drop_expiries = std::move(change.drop_expiries)}});
  }
  StateChange& merged = changes_.back().change;
  std::ranges::move(change.writes, std::back_inserter(merged.writes));
  if (change.drop_system_rows_before.has_value()) merged.drop_system_rows_before = change.drop_system_rows_before;
  changes_.back().bytes += bytes;
  bytes_ += bytes;
}

void MirrorQueue::Append(MirrorQueue& later) {
  std::ranges::move(later.changes_, std::back_inserter(changes_));
  bytes_ += std::exchange(later, {}).bytes_;
}

void MirrorQueue::Pop() {
  bytes_ -= changes_.front().bytes;
  changes_.pop_front();
}

StateDivider::StateDivider(StateStore& from, StateId parent, uint64_t revision, StateStore& to,
                           const std::vector<ChildState>& children)
    : from_(from), parent_(parent), revision_(revision), to_(to), children_(children.begin(), children.end()) {}

absl::Status StateDivider::Write(const StateChange& change) {
  for (const Inheritance& child : children_) {
    if (absl::Status written = to_.Apply(child.state(), child.ShareOf(change)); !written.ok()) return written;
  }
  return absl::OkStatus();
}

absl::Status StateDivider::Mirror() {
  if (!to_.IsOrdered(children_.back().state())) {
    if (absl::Status written = Write({.layout = RowLayout::Ordered()}); !written.ok()) return written;
  }
  mirrored_bytes_ = std::min(mirrored_bytes_ + queue_.bytes(), kMaxExtraPieceBytes);
  for (; !queue_.empty(); queue_.Pop()) {
    if (absl::Status written = Write(queue_.front()); !written.ok()) return written;
  }
  return absl::OkStatus();
}

absl::StatusOr<CopiedPiece> StateDivider::CopyPiece(size_t bytes) {
  if (absl::Status mirrored = Mirror(); !mirrored.ok()) return mirrored;
  const absl::StatusOr<std::unique_ptr<StateView>> view = from_.OpenView(parent_);
  if (!view.ok()) return view.status();
  absl::StatusOr<StateView::Piece> piece = (**view).Read(next_, bytes + (among_new_rows_ ? mirrored_bytes_ : 0));
  if (!piece.ok()) return piece.status();

  CopiedPiece copied{.last = piece->next.empty()};
  StateChange change;
  change.writes.reserve(piece->records.size());
  for (KeyRecord& row : piece->records) {
    if (row.record.version <= revision_) copied.bytes += row.key.size() + row.record.value.size();
    change.writes.push_back({.key = std::move(row.key),
                             .value = std::move(row.record.value),
                             .revision = row.record.version,
                             .expires = row.record.expires,
                             .kind = row.kind});
  }
  if (absl::Status written = Write(change); !written.ok()) return written;
  next_ = std::move(piece->next);
  among_new_rows_ = copied.bytes == 0;
  mirrored_bytes_ = 0;
  return copied;
}

absl::Status StateDivider::Flush() {
  const absl::Status mirrored = Mirror();
  return mirrored.ok() ? to_.Flush() : mirrored;
}

absl::Status StateDivider::Finish(const AppliedPoint& parent, const std::vector<AnswersRow>& answers) {
  if (absl::Status mirrored = Mirror(); !mirrored.ok()) return mirrored;
  for (const Inheritance& child : children_) {
    absl::Status written = to_.Apply(child.state(), {.applied = child.FirstPoint(parent), .answers = answers});
    if (!written.ok()) return written;
  }
  return to_.Flush();
}

}  // namespace troupe::split
