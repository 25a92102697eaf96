#include "server/etcd/candidate.h"

#include <vector>

#include "kvstore/etcd/model/errors.h"
#include "kvstore/keyspace/limits.h"
#include "server/etcd/queue_keys.h"

namespace troupe::etcd {
namespace {

constexpr int64_t kImplicitLeaseSeconds = 60;

etcdserverpb::WatchCreateRequest DeletionAfter(int64_t revision, const std::string& key) {
  etcdserverpb::WatchCreateRequest watch;
  watch.set_key(key);
  watch.set_start_revision(revision + 1);
  watch.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  return watch;
}

etcdserverpb::TxnRequest Withdrawal(const std::string& name, const etcdserverpb::KeyValue& own, bool only_writer) {
  etcdserverpb::TxnRequest txn;
  etcdserverpb::Compare& unchanged = *txn.add_compare();
  unchanged.set_key(own.key());
  unchanged.set_target(etcdserverpb::Compare::MOD);
  unchanged.set_mod_revision(own.mod_revision());
  if (only_writer) {
    txn.add_success()->mutable_request_delete_range()->set_key(own.key());
    return txn;
  }
  // Another call may have won with this key, so it stays if it is the oldest.
  etcdserverpb::TxnRequest& nested = *txn.add_success()->mutable_request_txn();
  etcdserverpb::Compare& oldest = *nested.add_compare();
  SelectCandidates(name, oldest);
  oldest.set_target(etcdserverpb::Compare::CREATE);
  oldest.set_result(etcdserverpb::Compare::GREATER);
  oldest.set_create_revision(own.create_revision() - 1);
  nested.add_failure()->mutable_request_delete_range()->set_key(own.key());
  return txn;
}

}  // namespace

void Candidate::Start() {
  if (candidacy_.lease != 0) return Enqueue();
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_ttl(kImplicitLeaseSeconds);
  const auto enqueue = [this](const absl::StatusOr<etcdserverpb::LeaseGrantResponse>& granted) {
    if (!granted.ok()) return rpc().Finish(granted.status());
    candidacy_.lease = granted->id();
    Enqueue();
  };
  service().LeaseGrant(caller(), std::move(grant), kMaxTimeout, Step(enqueue));
}

// The caller's deadline does not apply, since a withdrawal needs the result.
void Candidate::Enqueue() {
  phase_ = Phase::kEnqueuing;
  etcdserverpb::TxnRequest txn;
  etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(CandidateKey(candidacy_.name, candidacy_.lease));
  put.set_value(candidacy_.value);
  put.set_lease(candidacy_.lease);
  etcdserverpb::RangeRequest& get = *txn.add_success()->mutable_request_range();
  get.set_key(put.key());
  get.set_keys_only(true);
  service().Txn(caller(), std::move(txn), kMaxTimeout, Step(std::bind_front(&Candidate::OnEnqueued, this)));
}

void Candidate::OnEnqueued(const TxnResult& result) {
  const bool enqueued = result.ok() && !result->responses(1).response_range().kvs().empty();
  phase_ = enqueued ? Phase::kWaiting : Phase::kOutside;
  if (enqueued) own_ = result->responses(1).response_range().kvs(0);
  if (result.status() == kTimedOut()) ++unknown_puts_;
  if (call_over_) return OnCallOver();
  if (enqueued) return FindPredecessor();
  const absl::Status error = result.ok() ? candidacy_.key_lost : result.status();
  // The key may exist, and would then block the queue for as long as its lease is renewed.
  unknown_puts_ > 0 ? RetryOrFail(error, [this] { Enqueue(); }) : rpc().Finish(error);
}

void Candidate::FindPredecessor() {
  etcdserverpb::TxnRequest txn = IfCreatedAt(own_.key(), own_.create_revision());
  etcdserverpb::RangeRequest& older = *txn.add_success()->mutable_request_range();
  older = FirstCandidate(candidacy_.name, etcdserverpb::RangeRequest::DESCEND);
  older.set_max_create_revision(own_.create_revision() - 1);
  older.set_keys_only(true);
  service().Txn(caller(), std::move(txn), kMaxTimeout, Step(std::bind_front(&Candidate::OnPredecessor, this)));
}

void Candidate::OnPredecessor(const TxnResult& result) {
  if (!result.ok()) return RetryOrFail(result.status(), [this] { FindPredecessor(); });
  if (!result->succeeded()) return rpc().Finish(candidacy_.key_lost);
  const auto& older = result->responses(0).response_range().kvs();
  if (!older.empty()) {
    const int64_t revision = result->header().revision();
    AwaitEvent({DeletionAfter(revision, older[0].key()), DeletionAfter(revision, own_.key())},
               [this](int64_t) { FindPredecessor(); });
  } else if (!rpc().gone()) {
    phase_ = Phase::kWon;
    own_.set_lease(candidacy_.lease);
    candidacy_.on_win(result->header(), own_);
  }
}

void Candidate::OnCallOver() {
  call_over_ = true;
  if (phase_ == Phase::kEnqueuing) return;  // OnEnqueued comes back here
  CancelSteps();
  std::string().swap(candidacy_.value);  // no budget covers it any more
  if (phase_ == Phase::kWaiting) return Withdraw();
  phase_ == Phase::kOutside&& unknown_puts_ > 0 ? FindOwnKey() : Retire();
}

void Candidate::FindOwnKey() {
  // Unlike a range, a transaction queues behind the puts.
  etcdserverpb::TxnRequest txn;
  etcdserverpb::RangeRequest& get = *txn.add_success()->mutable_request_range();
  get.set_key(CandidateKey(candidacy_.name, candidacy_.lease));
  get.set_keys_only(true);
  const auto withdraw = [this](const TxnResult& result) {
    if (MayPass(result.status())) return AfterPause([this] { FindOwnKey(); });
    if (!result.ok() || result->responses(0).response_range().kvs().empty()) return Retire();
    own_ = result->responses(0).response_range().kvs(0);
    own_.version() <= unknown_puts_ ? Withdraw() : Retire();
  };
  service().Txn(caller(), std::move(txn), kMaxTimeout, Step(withdraw));
}

// It outlasts an outage, after which the key would win for a caller that has left.
void Candidate::Withdraw() {
  const auto retire = [this](const TxnResult& result) {
    MayPass(result.status()) ? AfterPause([this] { Withdraw(); }) : Retire();
  };
  const bool only_writer = phase_ == Phase::kWaiting && own_.version() == 1;
  service().Txn(caller(), Withdrawal(candidacy_.name, own_, only_writer), kMaxTimeout, Step(retire));
}

}  // namespace troupe::etcd
