#include "kvstore/etcd/owner/inherited_deletion.h"

#include <string>

#include "kvstore/etcd/model/errors.h"

namespace troupe::etcd {
namespace {

bool StageSameDeletion(const EtcdHead& a, const EtcdHead& b) {
  return a.has_staged() && b.has_staged() && a.incarnation() == b.incarnation() && a.revision() == b.revision() &&
         a.staged().lease() == b.staged().lease() && a.staged().end() == b.staged().end();
}

}  // namespace

ListenerAnswer UnfinishedDeletion(const EtcdHead& head, const std::optional<EtcdOutcome>& txn_outcome) {
  const absl::Status timeout = kTimedOut();
  EtcdAnswer answer;
  answer.set_error_code(timeout.raw_code());
  answer.set_error_message(std::string(timeout.message()));
  *answer.mutable_unfinished_deletion()->mutable_head() = head;
  if (txn_outcome.has_value()) *answer.mutable_unfinished_deletion()->mutable_outcome() = *txn_outcome;
  return {answer.SerializeAsString()};
}

void InheritedDeletion::OnFenced(const EtcdHead& head) {
  // Without an outcome by now, an earlier deletion was finished by a commit whose reply was lost.
  if (!head.has_staged() && outcome_.has_value()) return;
  head_ = head;
  outcome_.reset();
}

void InheritedDeletion::OnFinished(const EtcdOutcome& outcome) {
  if (!outcome_.has_value()) outcome_ = outcome;
}

absl::StatusOr<EtcdWriteResult> InheritedDeletion::ResultFor(const EtcdWriteResult& unfinished) const {
  if (!outcome_.has_value() || !StageSameDeletion(head_, unfinished.head())) return kTimedOut();
  EtcdWriteResult result;
  *result.mutable_outcome() = unfinished.has_outcome() ? unfinished.outcome() : *outcome_;
  result.mutable_head()->set_revision(result.outcome().revision());
  return result;
}

}  // namespace troupe::etcd
