#include "kvstore/etcd/model/row_draft.h"

#include <algorithm>
#include <utility>

namespace troupe::etcd {
namespace {

// What RequestBytes adds for each write.
constexpr size_t kWriteOverheadBytes = 64;
// A replica applies a commit in one turn. A series of long turns would delay renewals, and cost it the leadership.
constexpr size_t kRowsPerStep = 4096;

}  // namespace

RowDraft::RowDraft(const RowSource& source, RowBatch& batch)
    : source_(source),
      limits_(source.limits),
      batch_(batch),
      rows_(source, {&writes_, &batch.rows}),
      next_{batch.head.revision() + 1, batch.head.staged().deleted()} {}

EtcdHead& RowDraft::mutable_head() { return head_.has_value() ? *head_ : head_.emplace(batch_.head); }

bool RowDraft::IsTooLarge() const {
  const RowReader::VisitedKeys& visited = rows_.visited();
  return bytes_ > limits_.commit_bytes || visited.live > limits_.read_rows ||
         rows_.bytes_read() - visited.tombstone_bytes > limits_.read_bytes;
}

bool RowDraft::ExceedsOneStep() const {
  return bytes_ > limits_.commit_bytes || rows_.rows_read() > limits_.read_rows ||
         rows_.bytes_read() > limits_.read_bytes;
}

// The last eighth is for the key that crosses the line.
bool RowDraft::ShouldYield() const {
  return ExceedsOneStep() || writes_.size() >= kRowsPerStep || batch_.bytes + bytes_ >= limits_.commit_bytes / 8 * 7;
}

void RowDraft::FinishRevision() {
  if (next_.index > 0) mutable_head().set_revision(next_.revision);
}

void RowDraft::Write(std::string row_key, std::optional<std::string> value) {
  bytes_ += row_key.size() + (value.has_value() ? value->size() : 0) + kWriteOverheadBytes;
  writes_.insert_or_assign(std::move(row_key), std::move(value));
}

void RowDraft::Put(std::string_view key, const KeyMetadata& latest, std::string_view value, int64_t lease) {
  const KeyMetadata metadata{.position = next_,
                             .create_revision = latest.live() ? latest.create_revision : next_.revision,
                             .version = latest.version + 1,
                             .lease = lease,
                             .value_bytes = static_cast<uint32_t>(value.size())};
  Supersede(key, latest, metadata, value);
  adds_data_ = true;
}

void RowDraft::Delete(std::string_view key, const KeyMetadata& latest) {
  Supersede(key, latest, {.position = next_}, {});
}

void RowDraft::StageDeletion(const KeyBounds& bounds, uint32_t count) {
  internal::v1::EtcdDeletion& deletion = *mutable_head().mutable_staged();
  deletion.set_next_key(bounds.begin);
  deletion.set_end(bounds.end);
  deletion.set_deleted(next_.index);
  next_.index += count;
}

void RowDraft::Supersede(std::string_view key, const KeyMetadata& latest, const KeyMetadata& metadata,
                         std::string_view value) {
  if (latest.position != Position()) Write(keys().Older(key, latest.position), EncodeMetadata(latest));
  Write(keys().Latest(key), EncodeLatest(metadata, value));
  Write(keys().Event(metadata.position), EncodeEvent({metadata, latest.position, key, value}));
  if (latest.lease != metadata.lease) {
    if (latest.lease != 0) Write(keys().Attachment(latest.lease, key), std::nullopt);
    if (metadata.lease != 0) Write(keys().Attachment(metadata.lease, key), "");
  }
  ++next_.index;
  EtcdHead& totals = mutable_head();
  // Tombstones are free, or those at the floor could keep an emptied keyspace full.
  if (metadata.live()) totals.set_bytes(totals.bytes() + ChangeBytes(key.size(), value.size()));
  totals.set_keys(totals.keys() + metadata.live() - latest.live());
}

void RowDraft::Purge(const EventRow& event) {
  if (event.previous != Position()) Discard(event.key, event.previous, keys().Older(event.key, event.previous));
  if (event.metadata.live()) return;
  // The tombstone is in one of these two rows.
  Discard(event.key, event.metadata.position, keys().Latest(event.key));
  Discard(event.key, event.metadata.position, keys().Older(event.key, event.metadata.position));
}

// Does nothing unless the row describes the change at `position`, and that is below the floor.
void RowDraft::Discard(std::string_view key, Position position, const std::string& metadata_row) {
  const KeyMetadata metadata = rows_.Metadata(metadata_row);
  if (metadata.position != position || position.revision >= head().purge_floor()) return;
  Write(metadata_row, std::nullopt);
  Write(keys().Event(position), std::nullopt);
  ReleaseBytes(key, metadata);
}

void RowDraft::ReleaseBytes(std::string_view key, const KeyMetadata& metadata) {
  if (!metadata.live()) return;
  mutable_head().set_bytes(head().bytes() - std::min(head().bytes(), ChangeBytes(key.size(), metadata.value_bytes)));
}

void RowDraft::AddLease(int64_t lease, int64_t ttl_seconds) {
  Write(keys().Lease(lease), EncodeLeaseRecord(ttl_seconds));
  mutable_head().set_leases(head().leases() + 1);
  adds_data_ = true;
}

void RowDraft::RemoveLease(int64_t lease) {
  Write(keys().Lease(lease), std::nullopt);
  mutable_head().set_leases(head().leases() - 1);
}

void RowDraft::AddToBatch() && {
  batch_.changed |= head_.has_value() || !writes_.empty();
  batch_.adds_data |= adds_data_;
  batch_.bytes += bytes_;
  if (head_.has_value()) batch_.head = *std::move(head_);
  // Merging leaves behind the rows that the batch already has.
  batch_.rows.merge(writes_);
  for (auto& [row_key, value] : writes_) batch_.rows[row_key] = std::move(value);
}

}  // namespace troupe::etcd
