// The row writes of one request or step, kept apart from its batch until it has succeeded. This class keeps the rows
// of a key consistent with each other and with the head's totals.
#ifndef TROUPE_KVSTORE_ETCD_MODEL_ROW_DRAFT_H_
#define TROUPE_KVSTORE_ETCD_MODEL_ROW_DRAFT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kvstore/etcd/model/row_batch.h"
#include "kvstore/etcd/model/row_reader.h"
#include "kvstore/etcd/model/rows.h"

namespace troupe::etcd {

class RowDraft {
 public:
  RowDraft(const RowSource& source, RowBatch& batch);

  // Sees the draft's own writes.
  RowReader& rows() { return rows_; }
  // Another such reader, whose reads count towards no limit.
  RowReader NewReader() const { return RowReader(source_, {&writes_, &batch_.rows}); }
  const RowSource& source() const { return source_; }
  const RowKeys& keys() const { return rows_.keys(); }
  const WorkLimits& limits() const { return limits_; }
  const EtcdHead& head() const { return head_.has_value() ? *head_ : batch_.head; }
  EtcdHead& mutable_head();

  size_t bytes() const { return bytes_; }
  bool adds_data() const { return adds_data_; }
  // Whether it has read or written more than one request may.
  bool IsTooLarge() const;
  // The same for work that can be staged, which counts all rows.
  bool ExceedsOneStep() const;
  // Whether work that can continue in a later batch should stop here.
  bool ShouldYield() const;

  // The position of the next change.
  Position next() const { return next_; }
  // The revision so far.
  int64_t revision() const { return next_.index == 0 ? next_.revision - 1 : next_.revision; }
  // Whether an earlier request of the batch has made this revision.
  bool IsUncommitted(int64_t revision) const { return batch_.rows.contains(keys().Event({revision, 0})); }
  // Makes the changes of keys visible, if there were any.
  void FinishRevision();

  void Put(std::string_view key, const KeyMetadata& latest, std::string_view value, int64_t lease);
  void Delete(std::string_view key, const KeyMetadata& latest);
  // Leaves the next `count` positions to a staged deletion of these keys.
  void StageDeletion(const KeyBounds& bounds, uint32_t count);
  // Adds a key without history, at the position in `metadata`.
  void Insert(std::string_view key, const KeyMetadata& metadata, std::string_view value) {
    Supersede(key, {}, metadata, value);
  }
  // Discards the change that `event` superseded, and a tombstone itself.
  void Purge(const EventRow& event);
  void AddLease(int64_t lease, int64_t ttl_seconds);
  void RemoveLease(int64_t lease);
  void Write(std::string row_key, std::optional<std::string> value);
  void ReleaseBytes(std::string_view key, const KeyMetadata& metadata);

  void AddToBatch() &&;

 private:
  void Supersede(std::string_view key, const KeyMetadata& latest, const KeyMetadata& metadata, std::string_view value);
  void Discard(std::string_view key, Position position, const std::string& metadata_row);

  const RowSource& source_;
  const WorkLimits& limits_;
  RowBatch& batch_;
  RowWrites writes_;
  RowReader rows_;
  std::optional<EtcdHead> head_;  // once it has changed
  Position next_;
  size_t bytes_ = 0;
  bool adds_data_ = false;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_MODEL_ROW_DRAFT_H_
