#include "kvstore/etcd/etcd_service.h"

#include <utility>
#include <vector>

#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/validation.h"
#include "kvstore/etcd/owner/keyspace_host.h"
#include "kvstore/etcd/owner/lease_permission.h"
#include "kvstore/etcd/reply_assembly.h"
#include "kvstore/etcd/snapshot_stream.h"
#include "kvstore/etcd/watch_multiplexer.h"
#include "kvstore/etcd/write_reply.h"

namespace troupe::etcd {

using etcdserverpb::RequestOp;
using etcdserverpb::ResponseHeader;
using etcdserverpb::ResponseOp;

struct EtcdService::Parts {
  // The two references count only if the status is OK.
  template <typename Result>
  using Then = absl::AnyInvocable<void(const absl::Status&, Result&, ResponseHeader&)>;

  // Makes the response from a result with `fill`, and adds the header.
  template <typename Response, typename Fill>
  static auto Answering(Done<Response> done, Fill fill) {
    return [done = std::move(done), fill](const absl::Status& status, auto& result, ResponseHeader& header) mutable {
      if (!status.ok()) return done(status);
      Response response;
      fill(result, response);
      response.mutable_header()->Swap(&header);
      done(std::move(response));
    };
  }

  void AskOwner(const KeyspaceCaller& caller, EtcdWrite write, Duration timeout, Then<EtcdWriteResult> then) const {
    RestrictLeaseKeys(caller.lease_keys.get(), write);
    node.leader()
        .Write(caller.keyspace, std::move(write), timeout)
        .Then([this, then = std::move(then)](absl::StatusOr<EtcdWriteResult> written) mutable {
          EtcdWriteResult none;
          EtcdWriteResult& result = written.ok() ? *written : none;
          ResponseHeader header = node.Header(result.head(), result.term());
          then(written.status(), result, header);
        });
  }

  // Commits a Put, DeleteRange or Txn, and then reads its ranges and previous values.
  void Change(const KeyspaceCaller& caller, RequestOp request, Duration timeout, Then<ResponseOp> then) {
    request.DiscardUnknownFields();
    EtcdWrite write;
    write.set_max_reply_bytes(node.max_reply_bytes());
    if (request.has_request_put()) *write.mutable_put() = request.request_put();
    if (request.has_request_delete_range()) *write.mutable_delete_range() = request.request_delete_range();
    if (request.has_request_txn()) *write.mutable_txn() = request.request_txn();
    const Instant deadline = node.executor().Now() + timeout;
    auto read = [this, keyspace = caller.keyspace, deadline, request = std::move(request), then = std::move(then)](
                    const absl::Status& status, EtcdWriteResult& result, ResponseHeader& header) mutable {
      auto response = std::make_unique<ResponseOp>();
      WriteReply reply(result);
      if (status.ok() && !reply.Fill(request, *response)) return then(kTimedOut(), *response, header);
      header.set_revision(result.outcome().revision());
      if (reply.parts().empty()) return then(status, *response, header);
      auto finish = [changed = reply.changed_keys(), header, response = std::move(response),
                     then = std::move(then)](const absl::Status& status) mutable {
        // Any other error would say that nothing was written.
        then(changed && !status.ok() ? kTimedOut() : status, *response, header);
      };
      Assemble(keyspace, deadline, std::move(finish))->ReadParts(std::move(reply.parts()));
    };
    AskOwner(caller, std::move(write), timeout, std::move(read));
  }

  std::shared_ptr<ReplyAssembly> Assemble(const std::string& keyspace, Instant deadline,
                                          absl::AnyInvocable<void(absl::Status)> finish) {
    return std::make_shared<ReplyAssembly>(replies, keyspace, deadline, std::move(finish));
  }

  ActorSystem& system;
  const ServingNode node;
  ReplyContext replies{node};
  WatchContext watches{node};
  const std::shared_ptr<ReplyPool> snapshots = std::make_shared<ReplyPool>(node.max_reply_bytes() / 4);
  const std::shared_ptr<RunningSnapshots> running_snapshots = std::make_shared<RunningSnapshots>();
  std::shared_ptr<KeyspaceHost> host = nullptr;  // last, because the calls that it holds end with it
};

EtcdService::EtcdService(Cluster& cluster, Router& router, const Disk& disk, Random random)
    : parts_(new Parts{cluster.system(), {cluster, router}}) {
  const OwnerOptions options{.limits = {.reply_bytes = parts_->node.max_reply_bytes()}};
  parts_->host = std::make_shared<KeyspaceHost>(cluster, router, disk, random, options);
}

EtcdService::~EtcdService() = default;

KeyspaceHost& EtcdService::host() const { return *parts_->host; }

std::shared_ptr<ShardListener> EtcdService::listener() const { return parts_->host; }

void EtcdService::Range(const std::string& keyspace, etcdserverpb::RangeRequest request, Duration timeout,
                        ReplyAssembly::Keep keep, Done<etcdserverpb::RangeResponse> done) {
  if (const absl::Status valid = Validate(request); !valid.ok()) return done(valid);
  auto response = std::make_unique<ResponseOp>();
  request.DiscardUnknownFields();
  std::vector<ReplyPart> parts;
  parts.push_back({std::move(request), response.get()});
  auto finish = [response = std::move(response), done = std::move(done)](const absl::Status& status) mutable {
    status.ok() ? done(std::move(*response->mutable_response_range())) : done(status);
  };
  parts_->Assemble(keyspace, parts_->node.executor().Now() + timeout, std::move(finish))
      ->ReadParts(std::move(parts), std::move(keep));
}

void EtcdService::Put(const KeyspaceCaller& caller, etcdserverpb::PutRequest request, Duration timeout,
                      Done<etcdserverpb::PutResponse> done) {
  if (const absl::Status valid = Validate(request); !valid.ok()) return done(valid);
  RequestOp operation;
  operation.mutable_request_put()->Swap(&request);
  const auto fill = [](ResponseOp& result, auto& response) { response.Swap(result.mutable_response_put()); };
  parts_->Change(caller, std::move(operation), timeout, Parts::Answering(std::move(done), fill));
}

void EtcdService::DeleteRange(const KeyspaceCaller& caller, etcdserverpb::DeleteRangeRequest request, Duration timeout,
                              Done<etcdserverpb::DeleteRangeResponse> done) {
  if (const absl::Status valid = Validate(request); !valid.ok()) return done(valid);
  RequestOp operation;
  operation.mutable_request_delete_range()->Swap(&request);
  const auto fill = [](ResponseOp& result, auto& response) { response.Swap(result.mutable_response_delete_range()); };
  parts_->Change(caller, std::move(operation), timeout, Parts::Answering(std::move(done), fill));
}

void EtcdService::Txn(const KeyspaceCaller& caller, etcdserverpb::TxnRequest request, Duration timeout,
                      Done<etcdserverpb::TxnResponse> done) {
  if (const absl::Status valid = Validate(request); !valid.ok()) return done(valid);
  RequestOp operation;
  operation.mutable_request_txn()->Swap(&request);
  const auto fill = [](ResponseOp& result, auto& response) { response.Swap(result.mutable_response_txn()); };
  parts_->Change(caller, std::move(operation), timeout, Parts::Answering(std::move(done), fill));
}

void EtcdService::Compact(const KeyspaceCaller& caller, etcdserverpb::CompactionRequest request, Duration timeout,
                          Done<etcdserverpb::CompactionResponse> done) {
  EtcdWrite write;
  write.set_compact(request.revision());
  parts_->AskOwner(caller, std::move(write), timeout, Parts::Answering(std::move(done), [](auto&, auto&) {}));
}

void EtcdService::LeaseGrant(const KeyspaceCaller& caller, etcdserverpb::LeaseGrantRequest request, Duration timeout,
                             Done<etcdserverpb::LeaseGrantResponse> done) {
  EtcdWrite write;
  write.mutable_grant()->set_id(request.id());
  write.mutable_grant()->set_ttl(request.ttl());
  const auto fill = [](const EtcdWriteResult& result, auto& response) {
    response.set_id(result.lease());
    response.set_ttl(result.ttl());
  };
  parts_->AskOwner(caller, std::move(write), timeout, Parts::Answering(std::move(done), fill));
}

void EtcdService::LeaseRevoke(const KeyspaceCaller& caller, etcdserverpb::LeaseRevokeRequest request, Duration timeout,
                              Done<etcdserverpb::LeaseRevokeResponse> done) {
  EtcdWrite write;
  write.set_revoke(request.id());
  parts_->AskOwner(caller, std::move(write), timeout, Parts::Answering(std::move(done), [](auto&, auto&) {}));
}

void EtcdService::LeaseKeepAlive(const KeyspaceCaller& caller, etcdserverpb::LeaseKeepAliveRequest request,
                                 Duration timeout, Done<etcdserverpb::LeaseKeepAliveResponse> done) {
  EtcdWrite write;
  write.set_renew(request.id());
  const auto fill = [id = request.id()](const EtcdWriteResult& result, auto& response) {
    response.set_id(id);
    response.set_ttl(result.ttl());
  };
  parts_->AskOwner(caller, std::move(write), timeout, Parts::Answering(std::move(done), fill));
}

void EtcdService::LeaseTimeToLive(const KeyspaceCaller& caller, etcdserverpb::LeaseTimeToLiveRequest request,
                                  Duration timeout, Done<etcdserverpb::LeaseTimeToLiveResponse> done) {
  auto response = std::make_unique<etcdserverpb::LeaseTimeToLiveResponse>();
  etcdserverpb::LeaseTimeToLiveResponse& into = *response;
  into.set_id(request.id());
  auto finish = [response = std::move(response), done = std::move(done)](const absl::Status& status) mutable {
    status.ok() ? done(std::move(*response)) : done(status);
  };
  const Instant deadline = parts_->node.executor().Now() + timeout;
  parts_->Assemble(caller.keyspace, deadline, std::move(finish))
      ->ReadLease(request.keys(), caller.lease_keys.get(), into);
}

void EtcdService::LeaseLeases(const KeyspaceCaller& caller, etcdserverpb::LeaseLeasesRequest, Duration timeout,
                              Done<etcdserverpb::LeaseLeasesResponse> done) {
  EtcdWrite write;
  write.set_list_leases(true);
  const auto fill = [](const EtcdWriteResult& result, auto& response) {
    for (const int64_t lease : result.leases()) response.add_leases()->set_id(lease);
  };
  parts_->AskOwner(caller, std::move(write), timeout, Parts::Answering(std::move(done), fill));
}

void EtcdService::Status(const KeyspaceCaller& caller, etcdserverpb::StatusRequest, Duration timeout,
                         Done<etcdserverpb::StatusResponse> done) {
  auto answer = [this, keyspace = caller.keyspace,
                 done = std::move(done)](const absl::StatusOr<EtcdRangePage>& page) mutable {
    if (!page.ok()) return done(page.status());
    const ServingNode& node = parts_->node;
    const EtcdHead& head = page->head();
    etcdserverpb::StatusResponse response;
    *response.mutable_header() = node.Header(head, page->term());
    response.set_dbsize(static_cast<int64_t>(head.bytes()));
    response.set_dbsizeinuse(response.dbsize());
    response.set_dbsizequota(static_cast<int64_t>(head.quota_bytes()));
    response.set_leader(NodeOf(node.router().routes().LeaderOf(node.leader().ShardOf(keyspace))));
    response.set_raftterm(page->term());
    response.set_raftindex(head.revision());
    response.set_raftappliedindex(head.revision());
    done(std::move(response));
  };
  parts_->node.leader().ReadRange(caller.keyspace, {}, timeout).Then(std::move(answer));
}

ResponseHeader EtcdService::LocalHeader(const std::string& keyspace) const {
  EtcdHead head;
  head.set_id(parts_->node.IdOf(keyspace));
  // The term that is known here may be old, and Patroni rejects a node whose term goes back.
  return parts_->node.Header(head, /*term=*/0);
}

std::unique_ptr<WatchSession> EtcdService::Watch(const std::string& keyspace, bool require_leader,
                                                 std::shared_ptr<ClientSink> sink, WatchPermission may_watch) {
  parts_->watches.strand->Start(parts_->system);
  return WatchMultiplexer::Open(parts_->watches, keyspace, require_leader, std::move(sink), std::move(may_watch));
}

std::shared_ptr<void> EtcdService::Snapshot(const std::string& keyspace, std::shared_ptr<ClientSink> sink) {
  auto stream = std::make_shared<SnapshotStream>(parts_->node, parts_->snapshots, parts_->running_snapshots, keyspace,
                                                 std::move(sink));
  stream->Start();
  return stream;
}

EtcdCounters EtcdService::counters() const {
  return {parts_->watches.streams, parts_->watches.watches, parts_->watches.events_sent, parts_->watches.events_scanned,
          parts_->watches.registrations->PercentUsed()};
}

std::vector<SnapshotProgress> EtcdService::snapshots() const { return parts_->running_snapshots->List(); }

}  // namespace troupe::etcd
