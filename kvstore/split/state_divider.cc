#include "kvstore/split/state_divider.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

namespace troupe::split {
namespace {

constexpr size_t kMaxMergedBytes = 256 << 10;
constexpr size_t kMaxExtraPieceBytes = 8 << 20;
// Fewer rows are not worth a table of their own.
constexpr size_t kMinTableBytes = 256 << 10;

size_t RowBytesOf(const StateChange& change) {
  size_t bytes = 0;
  for (const KeyWrite& write : change.writes) bytes += write.key.size() + (write.value ? write.value->size() : 0);
  return bytes;
}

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
  for (const auto& [kind, end] : change.drop_system_rows_before) merged.drop_system_rows_before[kind] = end;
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
                           const std::vector<ChildState>& children, DividerLimits limits)
    : from_(from), parent_(parent), revision_(revision), to_(to), limits_(std::move(limits)) {
  children_.reserve(children.size());
  for (const ChildState& child : children) children_.push_back({Inheritance(child)});
}

absl::Status StateDivider::Write(const StateChange& change) {
  for (const Child& child : children_) {
    const Inheritance& heir = child.inheritance;
    if (absl::Status written = to_.Apply(heir.state(), heir.ShareOf(change)); !written.ok()) return written;
  }
  return absl::OkStatus();
}

void StateDivider::Gather(StateView::Piece piece) {
  StateChange change;
  change.writes.reserve(piece.records.size());
  for (KeyRecord& row : piece.records) {
    change.writes.push_back({.key = std::move(row.key),
                             .value = std::move(row.record.value),
                             .revision = row.record.version,
                             .expires = row.record.expires,
                             .kind = row.kind});
  }
  for (Child& child : children_) {
    StateChange share = child.inheritance.ShareOf(change);
    gathered_memory_ += share.writes.size() * sizeof(KeyWrite) + RowBytesOf(share);
    std::ranges::move(share.writes, std::back_inserter(child.gathered.writes));
  }
  next_ = std::move(piece.next);
}

absl::Status StateDivider::WriteGathered() {
  if (!to_.IsOrdered(children_.back().inheritance.state())) {
    if (absl::Status written = Write({.layout = RowLayout::Ordered()}); !written.ok()) return written;
  }
  for (Child& child : children_) {
    if (child.gathered.writes.empty()) continue;
    const StateId state = child.inheritance.state();
    const size_t bytes = RowBytesOf(child.gathered);
    absl::Status written = limits_.admit(bytes);
    if (!written.ok()) return written;
    written = bytes < kMinTableBytes ? to_.Apply(state, child.gathered) : to_.Import(state, child.gathered);
    if (!written.ok()) return written;
    child.gathered.writes.clear();
  }
  gathered_memory_ = 0;
  return absl::OkStatus();
}

StateChange StateDivider::WithoutUnreadRows(const StateChange& change) const {
  StateChange kept{.drop_expiries = change.drop_expiries, .drop_system_rows_before = change.drop_system_rows_before};
  for (const KeyWrite& write : change.writes) {
    if (next_.empty() || PlaceOfRow(parent_layout_, write.kind, write.key) < next_) kept.writes.push_back(write);
  }
  return kept;
}

void StateDivider::CountQueued() {
  changed_bytes_ = std::min(changed_bytes_ + queue_.bytes() - counted_bytes_, kMaxExtraPieceBytes);
  counted_bytes_ = queue_.bytes();
}

absl::Status StateDivider::Mirror() {
  CountQueued();
  absl::Status written = WriteGathered();
  while (written.ok() && !queue_.empty()) {
    const StateChange change = WithoutUnreadRows(queue_.front());
    written = limits_.admit(RowBytesOf(change));
    if (written.ok()) written = Write(change);
    if (written.ok()) queue_.Pop();
  }
  counted_bytes_ = queue_.bytes();
  return written;
}

// Nothing is written after the read, so that a piece is never lost to an error.
absl::StatusOr<CopiedPiece> StateDivider::CopyPiece(size_t bytes) {
  CountQueued();
  if (gathered_memory_ >= limits_.import_bytes || queue_.bytes() >= limits_.queued_bytes) {
    if (absl::Status mirrored = Mirror(); !mirrored.ok()) return mirrored;
  }
  const absl::StatusOr<std::unique_ptr<StateView>> view = from_.OpenView(parent_);
  if (!view.ok()) return view.status();
  absl::StatusOr<StateView::Piece> piece = (**view).Read(next_, bytes + (among_new_rows_ ? changed_bytes_ : 0));
  if (!piece.ok()) return piece.status();
  CopiedPiece copied{.last = piece->next.empty()};
  for (const KeyRecord& row : piece->records) {
    if (row.record.version <= revision_) copied.bytes += row.key.size() + row.record.value.size();
  }
  parent_layout_ = (**view).layout();
  Gather(*std::move(piece));
  among_new_rows_ = copied.bytes == 0;
  changed_bytes_ = 0;
  return copied;
}

absl::Status StateDivider::Flush() {
  const absl::Status mirrored = Mirror();
  return mirrored.ok() ? to_.Flush() : mirrored;
}

absl::Status StateDivider::Finish(const AppliedPoint& parent, const std::vector<AnswersRow>& answers) {
  if (absl::Status mirrored = Mirror(); !mirrored.ok()) return mirrored;
  for (const Child& child : children_) {
    const Inheritance& heir = child.inheritance;
    absl::Status written = to_.Apply(heir.state(), {.applied = heir.FirstPoint(parent), .answers = answers});
    if (!written.ok()) return written;
  }
  return to_.Flush();
}

}  // namespace troupe::split
