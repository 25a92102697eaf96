#include "server/etcd/lock_methods.h"

#include <memory>
#include <utility>

#include "server/etcd/candidate.h"
#include "server/etcd/leader_observer.h"
#include "server/etcd/queue_keys.h"
#include "server/node/node.h"
#include "troupe/etcd/v3/election.pb.h"
#include "troupe/etcd/v3/lock.pb.h"

namespace troupe::etcd {
namespace {

// Clients compare these texts. etcd gives them no code.
absl::Status SessionExpired() { return absl::UnknownError("mutex: session is expired"); }
absl::Status NotElected() { return absl::UnknownError("election: not leader"); }
absl::Status NobodyElected() { return absl::UnknownError("election: no leader"); }
absl::Status LeaderKeyMissing() { return absl::UnknownError("\"leader\" field must be provided"); }

}  // namespace

void ServeLock(const EtcdCall& call, const std::string& bytes) {
  v3lockpb::LockRequest request;
  if (!ParseRequest(call, bytes, request)) return;
  const auto reply = [rpc = call.rpc](const etcdserverpb::ResponseHeader& header, const etcdserverpb::KeyValue& own) {
    v3lockpb::LockResponse response;
    *response.mutable_header() = header;
    response.set_key(own.key());
    rpc->Finish(absl::OkStatus(), &response);
  };
  call.recipes.Run(std::make_shared<Candidate>(
      call,
      Candidacy{.name = request.name(), .lease = request.lease(), .key_lost = SessionExpired(), .on_win = reply}));
}

void ServeUnlock(const EtcdCall& call, const std::string& bytes) {
  v3lockpb::UnlockRequest request;
  if (!ParseRequest(call, bytes, request)) return;
  etcdserverpb::DeleteRangeRequest deletion;
  deletion.set_key(request.key());
  call.backend.node.etcd().DeleteRange(call.keyspace, std::move(deletion), TimeoutFor(call),
                                       ReplyWithHeader(call.rpc, v3lockpb::UnlockResponse()));
}

void ServeCampaign(const EtcdCall& call, const std::string& bytes) {
  v3electionpb::CampaignRequest request;
  if (!ParseRequest(call, bytes, request)) return;
  const auto reply = [rpc = call.rpc, name = request.name()](const etcdserverpb::ResponseHeader& header,
                                                             const etcdserverpb::KeyValue& own) {
    v3electionpb::CampaignResponse response;
    *response.mutable_header() = header;
    v3electionpb::LeaderKey& leader = *response.mutable_leader();
    leader.set_name(name);
    leader.set_key(own.key());
    leader.set_rev(own.create_revision());
    leader.set_lease(own.lease());
    rpc->Finish(absl::OkStatus(), &response);
  };
  call.recipes.Run(std::make_shared<Candidate>(call, Candidacy{.name = request.name(),
                                                               .lease = request.lease(),
                                                               .value = request.value(),
                                                               .key_lost = NotElected(),
                                                               .on_win = reply}));
}

void ServeProclaim(const EtcdCall& call, const std::string& bytes) {
  v3electionpb::ProclaimRequest request;
  if (!ParseRequest(call, bytes, request)) return;
  if (!request.has_leader()) return call.rpc->Finish(LeaderKeyMissing());
  const v3electionpb::LeaderKey& leader = request.leader();
  // A missing key compares as created at 0.
  if (leader.rev() == 0) return call.rpc->Finish(NotElected());
  etcdserverpb::TxnRequest txn = IfCreatedAt(leader.key(), leader.rev());
  etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(leader.key());
  put.set_value(request.value());
  put.set_lease(leader.lease());
  put.set_ignore_lease(leader.lease() == 0);
  const auto reply = [rpc = call.rpc](const absl::StatusOr<etcdserverpb::TxnResponse>& result) {
    if (result.ok() && !result->succeeded()) return rpc->Finish(NotElected());
    ReplyWithHeader(rpc, v3electionpb::ProclaimResponse())(result);
  };
  call.backend.node.etcd().Txn(call.writer(), std::move(txn), TimeoutFor(call), reply);
}

void ServeResign(const EtcdCall& call, const std::string& bytes) {
  v3electionpb::ResignRequest request;
  if (!ParseRequest(call, bytes, request)) return;
  if (!request.has_leader()) return call.rpc->Finish(LeaderKeyMissing());
  etcdserverpb::TxnRequest txn = IfCreatedAt(request.leader().key(), request.leader().rev());
  txn.add_success()->mutable_request_delete_range()->set_key(request.leader().key());
  call.backend.node.etcd().Txn(call.writer(), std::move(txn), TimeoutFor(call),
                               ReplyWithHeader(call.rpc, v3electionpb::ResignResponse()));
}

void ServeLeader(const EtcdCall& call, const std::string& bytes) {
  v3electionpb::LeaderRequest request;
  if (!ParseRequest(call, bytes, request)) return;
  const auto reply = [rpc = call.rpc](const absl::StatusOr<etcdserverpb::RangeResponse>& range) {
    if (!range.ok()) return rpc->Finish(range.status());
    if (range->kvs().empty()) return rpc->Finish(NobodyElected());
    v3electionpb::LeaderResponse response;
    *response.mutable_header() = range->header();
    *response.mutable_kv() = range->kvs(0);
    rpc->Finish(absl::OkStatus(), &response);
  };
  call.backend.node.etcd().Range(call.keyspace, FirstCandidate(request.name(), etcdserverpb::RangeRequest::ASCEND),
                                 TimeoutFor(call), /*keep=*/nullptr, reply);
}

void ServeObserve(const EtcdCall& call, const std::string& bytes) {
  v3electionpb::LeaderRequest request;
  if (ParseRequest(call, bytes, request)) call.recipes.Run(std::make_shared<LeaderObserver>(call, request.name()));
}

}  // namespace troupe::etcd
