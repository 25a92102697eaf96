// Lets a staged deletion be answered although its owner changes, as it does when the shard splits. The old owner sends
// the caller's node to the next one, which remembers the outcome of the deletion that it found in the head.
#ifndef TROUPE_KVSTORE_ETCD_OWNER_INHERITED_DELETION_H_
#define TROUPE_KVSTORE_ETCD_OWNER_INHERITED_DELETION_H_

#include <optional>

#include "absl/status/statusor.h"
#include "kvstore/etcd/owner/messages.h"

namespace troupe::etcd {

// The old owner's answer.
ListenerAnswer UnfinishedDeletion(const EtcdHead& head, const std::optional<EtcdOutcome>& txn_outcome);

class InheritedDeletion {
 public:
  void OnFenced(const EtcdHead& head);
  // For every staged deletion.
  void OnFinished(const EtcdOutcome& outcome);
  // Answers EtcdWrite.await_deletion. kTimedOut if this owner did not finish that deletion.
  absl::StatusOr<EtcdWriteResult> ResultFor(const EtcdWriteResult& unfinished) const;

 private:
  EtcdHead head_;
  std::optional<EtcdOutcome> outcome_;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_OWNER_INHERITED_DELETION_H_
