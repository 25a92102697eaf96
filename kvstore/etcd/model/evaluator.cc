#include "kvstore/etcd/model/evaluator.h"

#include <algorithm>

#include "absl/strings/cord.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/operations.h"
#include "kvstore/etcd/model/row_draft.h"
#include "kvstore/keyspace/limits.h"

namespace troupe::etcd {
namespace {

constexpr char kDeferredUrl[] = "troupe/etcd-deferred";

absl::Status DeferredError() {
  absl::Status error = absl::AbortedError("the request must wait for a later batch");
  error.SetPayload(kDeferredUrl, absl::Cord());
  return error;
}

template <typename Result>
absl::StatusOr<Result> ResultIfOk(const absl::Status& status, Result& result) {
  if (!status.ok()) return status;
  return std::move(result);
}

// Deletes keys until `stop`, and returns the key at which to continue. After the last key, it completes the revision
// and the outcome.
std::optional<std::string> RunDeletion(const internal::v1::EtcdDeletion& deletion, absl::FunctionRef<bool()> stop,
                                       RowDraft& draft, EtcdOutcome& outcome) {
  std::optional<std::string> next_key;
  const auto remove = [&](std::string_view key, const KeyMetadata& latest) {
    if (stop()) {
      next_key = key;
    } else if (latest.live()) {
      draft.Delete(key, latest);
    }
    return !next_key.has_value();
  };
  RowReader& rows = draft.rows();
  const KeyBounds bounds{deletion.next_key(), deletion.end()};
  if (deletion.lease() == 0) {
    rows.VisitKeys(bounds, remove);
  } else {
    rows.Visit(rows.keys().Attachment(deletion.lease(), ""), bounds, [&](std::string_view key, std::string_view) {
      return remove(key, rows.Metadata(rows.keys().Latest(key)));
    });
  }
  if (next_key.has_value()) return next_key;
  if (deletion.lease() != 0) draft.RemoveLease(deletion.lease());
  draft.FinishRevision();
  AddOperation(draft, {draft.next().revision, 0}, draft.next().index, outcome);
  return std::nullopt;
}

absl::Status CheckPreviousValuesFit(const KeyBounds& bounds, RowDraft& draft) {
  const size_t limit = draft.limits().reply_bytes;
  if (draft.head().bytes() <= limit) return absl::OkStatus();
  size_t bytes = 0;
  draft.rows().VisitKeys(bounds, [&](std::string_view key, const KeyMetadata& latest) {
    bytes += PreviousValueBytes(key, latest);
    return bytes <= limit;
  });
  return bytes <= limit ? absl::OkStatus() : kRequestTooLarge();
}

// A purge that has begun is finished, whatever `revision` is.
int64_t FloorOfPurge(const EtcdHead& head, int64_t revision) {
  return std::max(head.purge_floor(), std::min(revision, head.compacted()));
}

// The events at the previous floor were kept for watches, so they are visited again.
void RaisePurgeFloor(int64_t floor, EtcdHead& head) {
  if (floor <= head.purge_floor()) return;
  *head.mutable_purged() = std::min(Position::Of(head.purged()), Position{head.purge_floor(), 0}).ToProto();
  head.set_purge_floor(floor);
}

bool IsWellFormed(char type, std::string_view row) {
  if (type == RowKeys::kLatest) return DecodeLatest(row).has_value();
  if (type == RowKeys::kOlder) return DecodeMetadata(row).has_value();
  if (type == RowKeys::kEvent) return DecodeEvent(row).has_value();
  if (type == RowKeys::kLease) return DecodeLeaseRecord(row).has_value();
  return type == RowKeys::kAttachment;
}

// Returns whether all rows of this type are gone.
bool EraseRows(char type, RowDraft& draft) {
  const std::string prefix = draft.keys().Prefix(type);
  const KeyBounds bounds{std::max(prefix, draft.head().erased_to()), EndOfPrefix(prefix)};
  draft.rows().Visit("", bounds, [&](std::string_view row_key, std::string_view row) {
    const std::optional<EventRow> event = type == RowKeys::kEvent ? DecodeEvent(row) : std::nullopt;
    if (event.has_value()) draft.ReleaseBytes(event->key, event->metadata);
    draft.Write(std::string(row_key), std::nullopt);
    draft.mutable_head().mutable_erased_to()->assign(row_key);
    return !draft.ShouldYield();
  });
  return !draft.ShouldYield();
}

}  // namespace

bool IsDeferred(const absl::Status& status) {
  return status.GetPayload(kDeferredUrl).has_value() || IsStillMeasuring(status);
}

bool NeedsPurge(const EtcdHead& head, int64_t revision) {
  const int64_t floor = FloorOfPurge(head, revision);
  return floor > 0 && head.purged().revision() <= floor;
}

absl::Status Evaluator::Apply(Change change) {
  RowDraft draft(source_, batch_);
  absl::Status status = change(draft);
  if (!draft.rows().status().ok()) return draft.rows().status();
  if (status.ok()) std::move(draft).AddToBatch();
  return status;
}

absl::Status Evaluator::Serve(Change change, std::optional<int64_t> only_lease) {
  const EtcdHead& head = batch_.head;
  if (head.closed() != EtcdHead::OPEN) return kKeyspaceClosed();
  if (head.has_staged() && (!only_lease.has_value() || *only_lease == head.staged().lease())) return DeferredError();
  return Apply([&](RowDraft& draft) {
    if (absl::Status status = change(draft); !status.ok() || draft.bytes() == 0) return status;
    if (draft.bytes() > source_.limits.commit_bytes) return kRequestTooLarge();
    if (draft.adds_data() && head.quota_bytes() != 0 && head.bytes() >= head.quota_bytes()) return kNoSpace();
    return batch_.bytes + draft.bytes() > source_.limits.commit_bytes ? DeferredError() : absl::OkStatus();
  });
}

absl::StatusOr<EtcdOutcome> Evaluator::Put(const etcdserverpb::PutRequest& request) {
  EtcdOutcome outcome;
  return ResultIfOk(Serve([&](RowDraft& draft) { return EvaluatePut(request, draft, outcome); }), outcome);
}

absl::StatusOr<EtcdOutcome> Evaluator::Txn(const etcdserverpb::TxnRequest& request, PastTallies& tallies) {
  EtcdOutcome outcome;
  const etcdserverpb::DeleteRangeRequest* staged = nullptr;
  bool exceeds_commit = false;
  const auto evaluate = [&](RowDraft& draft) {
    absl::Status evaluated = EvaluateTxn(request, staged, tallies, draft, outcome);
    exceeds_commit = draft.bytes() > source_.limits.commit_bytes;
    return evaluated;
  };
  absl::Status status = Serve(evaluate);
  if (!exceeds_commit) return ResultIfOk(status, outcome);

  status = Serve([&](RowDraft& draft) {
    staged = LargestDeletion(request, draft);
    return staged == nullptr || draft.IsTooLarge() ? kRequestTooLarge() : absl::OkStatus();
  });
  outcome.Clear();
  if (status.ok()) status = Serve(evaluate);
  if (status.ok() && !batch_.adds_data) batch_.adds_data = !FitsDiskReserve(batch_.head.staged());
  return ResultIfOk(status, outcome);
}

absl::StatusOr<EtcdOutcome> Evaluator::DeleteRange(const etcdserverpb::DeleteRangeRequest& request) {
  const KeyBounds bounds = BoundsOfRange(request.key(), request.range_end());
  if (request.prev_kv()) {
    absl::Status fit = Serve([&](RowDraft& draft) { return CheckPreviousValuesFit(bounds, draft); });
    if (!fit.ok()) return fit;
  }
  internal::v1::EtcdDeletion deletion;
  deletion.set_next_key(bounds.begin);
  deletion.set_end(bounds.end);
  return Delete(deletion);
}

absl::StatusOr<EtcdOutcome> Evaluator::Revoke(int64_t lease) {
  const absl::StatusOr<std::optional<LeaseRecord>> found = FindLease(lease);
  if (!found.ok()) return found.status();
  if (!found->has_value()) return kLeaseNotFound();
  internal::v1::EtcdDeletion deletion;
  deletion.set_lease(lease);
  return Delete(deletion);
}

absl::StatusOr<EtcdOutcome> Evaluator::Delete(const internal::v1::EtcdDeletion& deletion) {
  EtcdOutcome outcome;
  const absl::Status status = Serve([&](RowDraft& draft) {
    const auto too_large = [&] { return draft.ExceedsOneStep(); };
    return RunDeletion(deletion, too_large, draft, outcome).has_value() ? kRequestTooLarge() : absl::OkStatus();
  });
  if (status.ok() || status != kRequestTooLarge()) return ResultIfOk(status, outcome);
  *batch_.head.mutable_staged() = deletion;
  batch_.changed = true;
  // Leases must expire on a full disk too.
  batch_.adds_data |= deletion.lease() == 0 && !FitsDiskReserve(deletion);
  return EtcdOutcome();
}

bool Evaluator::FitsDiskReserve(const internal::v1::EtcdDeletion& deletion) {
  RowDraft draft(source_, batch_);
  uint64_t bytes = 0;
  draft.rows().VisitKeys({deletion.next_key(), deletion.end()}, [&](std::string_view key, const KeyMetadata& latest) {
    if (latest.live()) bytes += 2 * TombstoneBytes(key);  // in the log and in the state
    return bytes <= source_.limits.reserve_bytes;
  });
  return draft.rows().status().ok() && bytes <= source_.limits.reserve_bytes;
}

absl::StatusOr<EtcdOutcome> Evaluator::ContinueDeletion() {
  if (!batch_.head.has_staged()) return absl::FailedPreconditionError("no deletion is staged");
  EtcdOutcome outcome;
  const absl::Status status = Apply([&](RowDraft& draft) {
    const auto should_yield = [&] { return draft.ShouldYield(); };
    if (should_yield()) return DeferredError();
    if (const std::optional<std::string> next_key = RunDeletion(batch_.head.staged(), should_yield, draft, outcome)) {
      draft.mutable_head().mutable_staged()->set_next_key(*next_key);
      draft.mutable_head().mutable_staged()->set_deleted(draft.next().index);
    } else {
      draft.mutable_head().clear_staged();
    }
    return absl::OkStatus();
  });
  return ResultIfOk(status, outcome);
}

absl::StatusOr<int64_t> Evaluator::Grant(int64_t lease, int64_t ttl_seconds) {
  int64_t granted = std::max(ttl_seconds, kMinLeaseSeconds);
  const absl::Status status = Serve([&](RowDraft& draft) {
    if (lease == 0) return kLeaseNotFound();
    if (granted > kMaxLeaseSeconds) return kLeaseTtlTooLarge();
    if (draft.rows().Lease(lease).has_value()) return kLeaseExists();
    if (draft.head().leases() >= source_.limits.leases) return kTooManyRequests();
    draft.AddLease(lease, granted);
    return absl::OkStatus();
  });
  return ResultIfOk(status, granted);
}

absl::StatusOr<int64_t> Evaluator::Renew(int64_t lease) {
  int64_t ttl_seconds = 0;
  const auto renew = [&](RowDraft& draft) {
    ttl_seconds = draft.rows().Lease(lease).value_or(LeaseRecord()).ttl_seconds;
    if (ttl_seconds != 0) draft.Write(draft.keys().Lease(lease), EncodeLeaseRecord(ttl_seconds));
    return absl::OkStatus();
  };
  return ResultIfOk(Serve(renew, lease), ttl_seconds);
}

absl::StatusOr<std::optional<LeaseRecord>> Evaluator::FindLease(int64_t lease) {
  std::optional<LeaseRecord> record;
  const auto find = [&](RowDraft& draft) {
    record = draft.rows().Lease(lease);
    return absl::OkStatus();
  };
  return ResultIfOk(Serve(find, lease), record);
}

absl::StatusOr<Evaluator::AttachedKeys> Evaluator::KeysOfLease(int64_t lease, const std::string& from_key) {
  AttachedKeys attached;
  const absl::Status status = Serve([&](RowDraft& draft) {
    draft.rows().Visit(draft.keys().Attachment(lease, ""), {from_key}, [&](std::string_view key, std::string_view) {
      if (draft.rows().bytes_read() > kPageBytes) {
        attached.next_key = key;
      } else {
        attached.keys.emplace_back(key);
      }
      return attached.next_key.empty();
    });
    return absl::OkStatus();
  });
  return ResultIfOk(status, attached);
}

absl::Status Evaluator::CheckKeysOfLease(int64_t lease, const KeyRangeSet& permitted) {
  const auto check = [&](RowDraft& draft) {
    const std::string attachments = draft.keys().Attachment(lease, "");
    for (std::string from;;) {
      std::optional<std::string> key;
      draft.rows().Visit(attachments, {from}, [&key](std::string_view first, std::string_view) {
        key = first;
        return false;
      });
      if (!key.has_value()) return absl::OkStatus();
      const KeyBounds* range = permitted.Find(*key);
      if (range == nullptr) return kPermissionDenied();
      if (range->end.empty()) return absl::OkStatus();
      from = range->end;  // the lease's other keys in this range need no look
    }
  };
  return Serve(check, lease);
}

absl::Status Evaluator::Compact(int64_t revision) {
  return Serve([&](RowDraft& draft) {
    if (revision <= LastCompaction(draft.head())) return kCompacted();
    if (revision > draft.head().revision()) return kFutureRevision();
    draft.mutable_head().set_compacted(revision);
    return absl::OkStatus();
  });
}

absl::Status Evaluator::Purge(int64_t revision) {
  if (!NeedsPurge(batch_.head, revision)) return absl::OkStatus();
  return Apply([&](RowDraft& draft) {
    if (draft.head().has_staged() || draft.ShouldYield()) return DeferredError();
    RaisePurgeFloor(FloorOfPurge(draft.head(), revision), draft.mutable_head());
    // This includes the floor. A full keyspace takes no put, so its last deletion must be able to free space.
    const Position end = Position::After(draft.head().purge_floor());
    Position next = end;
    size_t events = 0;
    draft.rows().VisitEvents(Position::Of(draft.head().purged()), end, [&](const EventRow& event) {
      if (++events > source_.limits.purge_events || draft.ShouldYield()) {
        next = event.metadata.position;
        return false;
      }
      draft.Purge(event);
      return true;
    });
    *draft.mutable_head().mutable_purged() = next.ToProto();
    return absl::OkStatus();
  });
}

absl::Status Evaluator::Load(Change change) {
  absl::Status status = Apply([&](RowDraft& draft) {
    const absl::Status changed = change(draft);
    return batch_.bytes + draft.bytes() > source_.limits.commit_bytes ? DeferredError() : changed;
  });
  batch_.adds_data |= status.ok();
  return status;
}

absl::Status Evaluator::ImportLease(int64_t lease, int64_t ttl_seconds) {
  if (lease == 0 || ttl_seconds > kMaxLeaseSeconds)
    return absl::InvalidArgumentError("a lease needs an ID, and a TTL of at most 9 billion seconds");
  return Load([&](RowDraft& draft) {
    if (draft.rows().Lease(lease).has_value()) return absl::OkStatus();
    if (draft.head().leases() >= source_.limits.leases)
      return absl::OutOfRangeError(absl::StrCat("a keyspace has at most ", source_.limits.leases, " leases"));
    draft.AddLease(lease, std::max(ttl_seconds, kMinLeaseSeconds));
    return absl::OkStatus();
  });
}

absl::Status Evaluator::Import(const etcdserverpb::KeyValue& item) {
  return Load([&](RowDraft& draft) {
    if (const KeyMetadata stored = draft.rows().Metadata(draft.keys().Latest(item.key())); stored.live()) {
      const bool retried = stored.position.revision == item.mod_revision() && stored.version == item.version() &&
                           stored.create_revision == item.create_revision() && stored.lease == item.lease() &&
                           draft.rows().Value(stored) == item.value();
      if (retried) return absl::OkStatus();
      return absl::InvalidArgumentError(absl::StrCat("the input has the key ", KeyForPeople(item.key()), " twice"));
    }
    if (item.lease() != 0 && !draft.rows().Lease(item.lease()).has_value())
      return absl::InvalidArgumentError(absl::StrCat("the key ", KeyForPeople(item.key()), " precedes its lease"));
    // The count of keys sets apart those that share a revision.
    const KeyMetadata metadata{.position = {item.mod_revision(), static_cast<uint32_t>(draft.head().keys())},
                               .create_revision = item.create_revision(),
                               .version = item.version(),
                               .lease = item.lease(),
                               .value_bytes = static_cast<uint32_t>(item.value().size())};
    draft.Insert(item.key(), metadata, item.value());
    draft.mutable_head().set_revision(std::max(draft.head().revision(), item.mod_revision()));
    return absl::OkStatus();
  });
}

absl::Status Evaluator::Restore(const std::string& row_key, std::string_view value) {
  if (KeyspaceOfRow(row_key) != source_.keyspace || !IsWellFormed(row_key.front(), value)) {
    return absl::InvalidArgumentError(absl::StrCat("the row ", KeyForPeople(row_key), " is malformed"));
  }
  return Load([&](RowDraft& draft) {
    draft.Write(row_key,
                IsStampedRow(row_key) ? EncodeLeaseRecord(DecodeLeaseRecord(value)->ttl_seconds) : std::string(value));
    return absl::OkStatus();
  });
}

absl::Status Evaluator::Open(const std::string& cluster_id, uint64_t incarnation, int64_t gap) {
  EtcdHead& head = batch_.head;
  // The gap would expose the tombstones written so far.
  if (head.has_staged()) return DeferredError();
  head.set_cluster_id(cluster_id);
  head.set_incarnation(incarnation);
  head.set_closed(EtcdHead::OPEN);
  head.set_revision(head.revision() + gap);
  head.set_compacted(head.revision());
  RaisePurgeFloor(head.revision(), head);
  batch_.changed = true;
  return absl::OkStatus();
}

absl::StatusOr<bool> Evaluator::Erase() {
  bool done = false;
  const absl::Status status = Apply([&](RowDraft& draft) {
    if (draft.ShouldYield()) return DeferredError();
    draft.mutable_head().clear_staged();
    done = std::ranges::all_of(RowKeys::kDataTypes, [&](char type) { return EraseRows(type, draft); });
    return absl::OkStatus();
  });
  return ResultIfOk(status, done);
}

}  // namespace troupe::etcd
