#include "kvstore/etcd/owner/keyspace_lifecycle.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/etcd/owner/keyspace_id.h"
#include "kvstore/store/raise_revision.h"

namespace troupe::etcd {
namespace {

void KeepLoader(const EtcdHead& from, EtcdHead& head) {
  head.set_closed(EtcdHead::LOADING);
  head.set_creation_id(from.creation_id());
  head.set_replacement_id(from.replacement_id());
  head.clear_replacing();
}

}  // namespace

void KeyspaceLifecycle::PrepareHead() {
  head_ = EmptyHead(head_.first_revision());
  head_.set_id(KeyspaceId(env_.cluster_id, env_.source.keyspace));
  head_.set_incarnation(NewId());
  head_.set_cluster_id(env_.cluster_id);
  head_.set_checkpoint_ms(env_.clock);
}

absl::Status KeyspaceLifecycle::Change(const EtcdAdminChange& change, bool exists) {
  const auto it = [this](const char* state) { return absl::StrCat("keyspace ", env_.source.keyspace, " ", state); };
  if (!exists) {
    if (change.action() != EtcdAdminChange::CREATE) return absl::NotFoundError(it("does not exist"));
    head_.set_creation_id(change.creation_id());
    head_.set_replacement_id(change.replacement_id());
    head_.set_closed(change.loading() ? EtcdHead::LOADING : EtcdHead::OPEN);
    return Configure(change);
  }
  const bool deleting = head_.closed() == EtcdHead::DELETING, open = head_.closed() == EtcdHead::OPEN;
  const bool by_creator = change.creation_id() != 0 && change.creation_id() == head_.creation_id();
  switch (change.action()) {
    case EtcdAdminChange::CREATE:
      if (change.replacement_id() != 0 && change.replacement_id() != head_.replacement_id()) return Replace(change);
      if (deleting) return absl::AlreadyExistsError(it("is still being deleted"));
      return by_creator ? absl::OkStatus() : absl::AlreadyExistsError(it("already exists"));
    case EtcdAdminChange::UPDATE:
      if (deleting) break;
      return Configure(change);
    case EtcdAdminChange::DELETE:
      if (change.creation_id() != 0 && (open || !by_creator)) break;
      Close(EtcdHead::DELETING);
      return absl::OkStatus();
    case EtcdAdminChange::LOAD:
      if (IsErasing(head_) || open || !by_creator) break;
      return Load(change);
    case EtcdAdminChange::OPEN:
      if (IsErasing(head_) || !by_creator) break;
      return open ? absl::OkStatus() : FinishLoading(change);
    default:
      return absl::UnimplementedError("the keyspace's owner does not know this change");
  }
  if (head_.replacing()) return absl::FailedPreconditionError(it("is being emptied for its replacement"));
  return absl::FailedPreconditionError(it(deleting ? "is being deleted" : "is not being loaded by this caller"));
}

absl::Status KeyspaceLifecycle::Configure(const EtcdAdminChange& change) {
  if (change.has_quota_bytes()) head_.set_quota_bytes(change.quota_bytes());
  if (change.has_history_ms()) head_.set_history_ms(change.history_ms());
  writes_.changed = true;
  return absl::OkStatus();
}

absl::Status KeyspaceLifecycle::Replace(const EtcdAdminChange& change) {
  // An earlier caller with this ID may still be loading, and would not notice that its rows were erased.
  if (head_.closed() != EtcdHead::LOADING || head_.creation_id() != change.creation_id()) Close(EtcdHead::LOADING);
  head_.set_creation_id(change.creation_id());
  head_.set_replacement_id(change.replacement_id());
  return Configure(change);
}

void KeyspaceLifecycle::Close(EtcdHead::Closed reason) {
  // A watcher that has seen everything resumes at the next revision, so that one must be compacted too.
  if (head_.closed() == EtcdHead::OPEN) head_.set_first_revision(head_.revision() + 2);
  head_.set_closed(reason);
  head_.set_replacing(reason == EtcdHead::LOADING);
  head_.clear_staged();
  writes_.changed = true;
}

void KeyspaceLifecycle::FinishErasing() {
  const EtcdHead erased = head_;
  if (!erased.replacing()) {
    head_ = DeletedHead(erased.first_revision());
    return;
  }
  PrepareHead();
  KeepLoader(erased, head_);
  head_.set_quota_bytes(erased.quota_bytes());
  head_.set_history_ms(erased.history_ms());
}

absl::Status KeyspaceLifecycle::Load(const EtcdAdminChange& change) {
  // Opening has begun, so this is a repetition, which would bring back the keys that were deleted since.
  if (head_.has_staged()) return absl::OkStatus();
  const RowBatch before = writes_;
  absl::Status status;
  for (const etcdserverpb::KeyValue& row : change.rows()) {
    if (status.ok()) status = evaluator_.Restore(row.key(), row.value());
  }
  for (const internal::v1::EtcdLease& lease : change.leases()) {
    if (status.ok()) status = evaluator_.ImportLease(lease.id(), lease.ttl_seconds());
  }
  for (const etcdserverpb::KeyValue& key : change.keys()) {
    if (status.ok()) status = evaluator_.Import(key);
  }
  if (!status.ok()) writes_ = before;
  // It had the batch to itself, so it would not fit in a later one.
  return IsDeferred(status) ? absl::InvalidArgumentError("too much to load in one request") : status;
}

absl::Status KeyspaceLifecycle::FinishLoading(const EtcdAdminChange& change) {
  // A staged deletion shows that an earlier step has taken the backup's head. Its last stage also opens the keyspace.
  if (change.has_head() && !head_.has_staged()) {
    const EtcdHead own = std::exchange(head_, change.head());
    head_.set_id(own.id());
    head_.set_incarnation(own.incarnation());
    head_.set_first_revision(own.first_revision());
    KeepLoader(own, head_);
    writes_.changed = true;
  }
  if (head_.has_staged()) {
    absl::Status continued = evaluator_.ContinueDeletion().status();
    unfinished_ = head_.has_staged();
    if (unfinished_) return continued;
  }
  return Open(change.above_revision());
}

absl::Status KeyspaceLifecycle::Open(int64_t above_revision) {
  const int64_t highest = std::max({above_revision, head_.revision(), head_.first_revision()});
  const int64_t gap = static_cast<int64_t>(kRevisionGap) + highest - head_.revision();
  if (absl::Status opened = evaluator_.Open(env_.cluster_id, NewId(), gap); !opened.ok()) return opened;
  head_.set_id(KeyspaceId(env_.cluster_id, env_.source.keyspace));
  head_.set_opened_ms(env_.clock);
  head_.set_checkpoint_ms(env_.clock);
  head_.set_checkpoint_revision(head_.revision());
  return absl::OkStatus();
}

}  // namespace troupe::etcd
