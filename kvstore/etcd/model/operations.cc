#include "kvstore/etcd/model/operations.h"

#include <algorithm>
#include <compare>
#include <optional>
#include <string>
#include <vector>

#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/reply_meter.h"

namespace troupe::etcd {
namespace {

constexpr size_t kRowsPerTombstone = 3;
constexpr size_t kTombstoneRowBytes = 128;  // besides the key

// As in etcd, an unknown target is equal, and an unknown relation holds.
std::strong_ordering OrderOf(const etcdserverpb::Compare& compare, const KeyMetadata& metadata, RowReader& rows) {
  switch (compare.target()) {
    case etcdserverpb::Compare::VERSION:
      return metadata.version <=> compare.version();
    case etcdserverpb::Compare::CREATE:
      return metadata.create_revision <=> compare.create_revision();
    case etcdserverpb::Compare::MOD:
      return metadata.position.revision <=> compare.mod_revision();
    case etcdserverpb::Compare::VALUE:
      return rows.Value(metadata) <=> compare.value();
    case etcdserverpb::Compare::LEASE:
      return metadata.lease <=> compare.lease();
    default:
      return std::strong_ordering::equal;
  }
}

bool HoldsForKey(const etcdserverpb::Compare& compare, const KeyMetadata& metadata, RowReader& rows) {
  const std::strong_ordering order = OrderOf(compare, metadata, rows);
  switch (compare.result()) {
    case etcdserverpb::Compare::EQUAL:
      return std::is_eq(order);
    case etcdserverpb::Compare::GREATER:
      return std::is_gt(order);
    case etcdserverpb::Compare::LESS:
      return std::is_lt(order);
    case etcdserverpb::Compare::NOT_EQUAL:
      return std::is_neq(order);
    default:
      return true;
  }
}

bool HoldsForRange(const etcdserverpb::Compare& compare, RowDraft& draft) {
  bool found = false, holds = true;
  draft.rows().VisitLiveKeys(BoundsOfRange(compare.key(), compare.range_end()),
                             [&](std::string_view, const KeyMetadata& latest) {
                               found = true;
                               holds = HoldsForKey(compare, latest, draft.rows());
                               return holds && !draft.IsTooLarge();
                             });
  return found ? holds : compare.target() != etcdserverpb::Compare::VALUE && HoldsForKey(compare, {}, draft.rows());
}

absl::Status CheckPut(const etcdserverpb::PutRequest& put, RowReader& rows) {
  if (put.lease() != 0 && !rows.Lease(put.lease()).has_value()) return kLeaseNotFound();
  const bool needs_key = put.ignore_value() || put.ignore_lease();
  return needs_key && !rows.Metadata(rows.keys().Latest(put.key())).live() ? kKeyNotFound() : absl::OkStatus();
}

absl::Status CheckRevision(int64_t revision, const EtcdHead& head) {
  if (revision > head.revision()) return kFutureRevision();
  return revision != 0 && revision < LastCompaction(head) ? kCompacted() : absl::OkStatus();
}

// Lists and checks the operations to run. It changes nothing, so nested comparisons see the state before the request.
absl::Status ChoosePath(const etcdserverpb::TxnRequest& txn, RowDraft& draft, EtcdOutcome& outcome,
                        std::vector<const etcdserverpb::RequestOp*>& path) {
  bool succeeded = true;
  for (const etcdserverpb::Compare& compare : txn.compare()) {
    succeeded = succeeded && HoldsForRange(compare, draft);
    if (draft.IsTooLarge()) return kRequestTooLarge();
  }
  outcome.add_succeeded(succeeded);
  for (const etcdserverpb::RequestOp& operation : succeeded ? txn.success() : txn.failure()) {
    absl::Status status;
    if (operation.has_request_txn()) {
      status = ChoosePath(operation.request_txn(), draft, outcome, path);
    } else {
      if (operation.has_request_put()) status = CheckPut(operation.request_put(), draft.rows());
      if (operation.has_request_range()) status = CheckRevision(operation.request_range().revision(), draft.head());
      path.push_back(&operation);
    }
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

// Runs checked operations in order.
class OperationRunner {
 public:
  OperationRunner(RowDraft& draft, EtcdOutcome& outcome, const etcdserverpb::DeleteRangeRequest* staged = nullptr)
      : draft_(draft), outcome_(outcome), staged_(staged) {}

  void MeasureRanges(PastTallies& tallies) { meter_.emplace(draft_, tallies); }

  absl::Status Run(const etcdserverpb::RequestOp& operation) {
    if (draft_.head().has_staged() && WritesStagedKeys(operation)) return kRequestTooLarge();
    if (&operation.request_delete_range() == staged_) return Stage(*staged_);
    if (operation.has_request_put()) return Put(operation.request_put());
    if (operation.has_request_delete_range()) return Delete(operation.request_delete_range());
    if (meter_.has_value()) {
      const absl::StatusOr<size_t> bytes = meter_->Measure(operation.request_range());
      if (!bytes.ok()) return bytes.status();
      reply_bytes_ += *bytes;
    }
    const int64_t revision = operation.request_range().revision();
    return Finish(revision > 0 ? Position::After(revision) : draft_.next(), 0);
  }

  absl::Status Put(const etcdserverpb::PutRequest& put) {
    const Position before = draft_.next();
    const KeyMetadata latest = draft_.rows().Metadata(draft_.keys().Latest(put.key()));
    // An earlier operation may have deleted the key since the check.
    if ((put.ignore_value() || put.ignore_lease()) && !latest.live()) return kKeyNotFound();
    if (put.prev_kv()) reply_bytes_ += PreviousValueBytes(put.key(), latest);
    const std::string kept = put.ignore_value() ? draft_.rows().Value(latest) : std::string();
    draft_.Put(put.key(), latest, put.ignore_value() ? kept : put.value(),
               put.ignore_lease() ? latest.lease : put.lease());
    return Finish(before, latest.live() ? 1 : 0);
  }

 private:
  absl::Status Delete(const etcdserverpb::DeleteRangeRequest& range) {
    const Position before = draft_.next();
    const KeyBounds bounds = BoundsOfRange(range.key(), range.range_end());
    draft_.rows().VisitLiveKeys(bounds, [&](std::string_view key, const KeyMetadata& latest) {
      if (range.prev_kv()) reply_bytes_ += PreviousValueBytes(key, latest);
      draft_.Delete(key, latest);
      return !draft_.IsTooLarge();
    });
    return Finish(before, draft_.next().index - before.index);
  }

  absl::Status Stage(const etcdserverpb::DeleteRangeRequest& range) {
    const Position before = draft_.next();
    const KeyBounds bounds = BoundsOfRange(range.key(), range.range_end());
    const DeletionSize size = MeasureDeletion(bounds, draft_);
    if (range.prev_kv()) reply_bytes_ += size.previous_value_bytes;
    draft_.StageDeletion(bounds, size.keys);
    return Finish(before, size.keys);
  }

  // Such an operation would have to wait for the last stage.
  bool WritesStagedKeys(const etcdserverpb::RequestOp& operation) const {
    const KeyBounds staged = BoundsOfRange(staged_->key(), staged_->range_end());
    if (operation.has_request_put()) return InBounds(staged, operation.request_put().key());
    if (!operation.has_request_delete_range()) return false;
    const etcdserverpb::DeleteRangeRequest& range = operation.request_delete_range();
    const KeyBounds deleted = BoundsOfRange(range.key(), range.range_end());
    const std::string& first = std::max(staged.begin, deleted.begin);
    return staged.EndsAfter(first) && deleted.EndsAfter(first);
  }

  absl::Status Finish(Position before, int64_t count) {
    if (draft_.IsTooLarge() || reply_bytes_ > draft_.limits().reply_bytes) return kRequestTooLarge();
    if (staged_ == nullptr) draft_.FinishRevision();
    AddOperation(draft_, before, count, outcome_);
    return absl::OkStatus();
  }

  RowDraft& draft_;
  EtcdOutcome& outcome_;
  const etcdserverpb::DeleteRangeRequest* const staged_;
  std::optional<ReplyMeter> meter_;
  size_t reply_bytes_ = 0;
};

}  // namespace

void AddOperation(const RowDraft& draft, Position before, int64_t count, EtcdOutcome& outcome) {
  EtcdOutcome::Operation& operation = *outcome.add_operations();
  *operation.mutable_before() = before.ToProto();
  operation.set_revision(draft.revision());
  operation.set_count(count);
  outcome.set_revision(draft.revision());
}

absl::Status EvaluatePut(const etcdserverpb::PutRequest& request, RowDraft& draft, EtcdOutcome& outcome) {
  if (absl::Status checked = CheckPut(request, draft.rows()); !checked.ok()) return checked;
  return OperationRunner(draft, outcome).Put(request);
}

size_t TombstoneBytes(std::string_view key) { return kRowsPerTombstone * (key.size() + kTombstoneRowBytes); }

DeletionSize MeasureDeletion(const KeyBounds& bounds, RowDraft& draft) {
  DeletionSize size;
  draft.rows().VisitLiveKeys(bounds, [&](std::string_view key, const KeyMetadata& latest) {
    ++size.keys;
    size.row_bytes += TombstoneBytes(key);
    size.previous_value_bytes += PreviousValueBytes(key, latest);
    return !draft.IsTooLarge();
  });
  return size;
}

const etcdserverpb::DeleteRangeRequest* LargestDeletion(const etcdserverpb::TxnRequest& request, RowDraft& draft) {
  EtcdOutcome outcome;
  std::vector<const etcdserverpb::RequestOp*> path;
  if (!ChoosePath(request, draft, outcome, path).ok()) return nullptr;
  const etcdserverpb::DeleteRangeRequest* largest = nullptr;
  size_t most_bytes = 0;
  for (const etcdserverpb::RequestOp* operation : path) {
    if (!operation->has_request_delete_range()) continue;
    const etcdserverpb::DeleteRangeRequest& range = operation->request_delete_range();
    const size_t bytes = MeasureDeletion(BoundsOfRange(range.key(), range.range_end()), draft).row_bytes;
    if (bytes > most_bytes) largest = &range;
    most_bytes = std::max(most_bytes, bytes);
  }
  return largest;
}

absl::Status EvaluateTxn(const etcdserverpb::TxnRequest& request, const etcdserverpb::DeleteRangeRequest* staged,
                         PastTallies& tallies, RowDraft& draft, EtcdOutcome& outcome) {
  outcome.set_revision(draft.revision());
  std::vector<const etcdserverpb::RequestOp*> path;
  if (absl::Status chosen = ChoosePath(request, draft, outcome, path); !chosen.ok()) return chosen;
  OperationRunner runner(draft, outcome, staged);
  if (ReplyMeter::IsNeeded(path, draft)) runner.MeasureRanges(tallies);
  for (const etcdserverpb::RequestOp* operation : path) {
    if (absl::Status ran = runner.Run(*operation); !ran.ok()) return ran;
  }
  return absl::OkStatus();
}

}  // namespace troupe::etcd
