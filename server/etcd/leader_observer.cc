#include "server/etcd/leader_observer.h"

#include "kvstore/keyspace/limits.h"
#include "server/etcd/queue_keys.h"
#include "troupe/etcd/v3/election.pb.h"

namespace troupe::etcd {

void LeaderObserver::ReadAt(int64_t revision) {
  etcdserverpb::RangeRequest range = FirstCandidate(name_, etcdserverpb::RangeRequest::ASCEND);
  range.set_revision(revision);
  service().Range(caller().keyspace, std::move(range), kMaxTimeout, /*keep=*/nullptr,
                  Step(std::bind_front(&LeaderObserver::OnRead, this, revision)));
}

void LeaderObserver::OnRead(int64_t revision, const absl::StatusOr<etcdserverpb::RangeResponse>& range) {
  if (revision != 0 && absl::IsOutOfRange(range.status())) return ReadAt(0);  // compacted
  if (!range.ok()) return RetryOrFail(range.status(), [this, revision] { ReadAt(revision); });
  if (!still_admitted_()) return Retire();
  v3electionpb::LeaderResponse leader;
  *leader.mutable_header() = range->header();
  if (revision != 0) leader.mutable_header()->set_revision(revision);

  etcdserverpb::WatchCreateRequest watch;
  watch.set_start_revision(leader.header().revision() + 1);
  if (range->kvs().empty()) {
    SelectCandidates(name_, watch);
  } else {
    *leader.mutable_kv() = range->kvs(0);
    watch.set_key(leader.kv().key());
    const std::pair current(leader.kv().key(), leader.kv().mod_revision());
    if (std::exchange(sent_, current) != current) rpc().Send(leader);
  }
  rpc().WhenTaken(Step([this, watch] { AwaitEvent({watch}, [this](int64_t changed) { ReadAt(changed); }); }));
}

}  // namespace troupe::etcd
