#include "bench/kv/load_generator.h"

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "bench/harness/bench_keys.h"
#include "bench/harness/closed_loop.h"
#include "clients/cpp/channel_factory.h"
#include "kvstore/keyspace/slots.h"
#include "troupe/cluster/v1/cluster.grpc.pb.h"
#include "troupe/internal/v1/peer.grpc.pb.h"
#include "troupe/kv/v1/kv.grpc.pb.h"

namespace troupe {
namespace {

// Many more callers than in any timed case, since here only the total time matters.
constexpr int kCallersOfSetAllKeys = 512;

std::chrono::system_clock::time_point QueryDeadline() { return absl::ToChronoTime(absl::Now() + absl::Seconds(5)); }

}  // namespace

class LoadGenerator::Impl {
 public:
  Impl(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop, const ClientOptions& options)
      : stop_(stop), channels_(options) {
    for (const std::string& endpoint : endpoints) nodes_.push_back(std::make_unique<Node>(endpoint, channels_));
    for (uint64_t i = 0; i < kPlainKeys.end; ++i) keys_.push_back(PlainKey(i));
  }

  absl::StatusOr<int> Connect(absl::Duration timeout) {
    const auto deadline = absl::ToChronoTime(absl::Now() + timeout);
    int pid = 0;
    for (const auto& node : nodes_) {
      if (!node->channel->WaitForConnected(deadline)) {
        if (channels_.uses_tls()) return channels_.Explain({{node->endpoint, "no TLS connection"}});
        return absl::UnavailableError(absl::StrCat("nothing answers at ", node->endpoint, "; is a troupe-node there?"));
      }
      grpc::ClientContext context;
      context.set_deadline(deadline);
      internal::v1::IdentifyResponse response;
      const grpc::Status status = node->peer->Identify(&context, {}, &response);
      if (status.error_code() == grpc::UNAUTHENTICATED || status.error_code() == grpc::PERMISSION_DENIED) {
        return absl::UnavailableError(absl::StrCat(node->endpoint, " denies access: ", status.error_message(),
                                                   "; see the TLS flags in troupe-bench --help"));
      }
      if (!status.ok()) {
        return absl::UnavailableError(absl::StrCat("what answers at ", node->endpoint, " is no node of ours (",
                                                   Describe(status), "); give the address of a troupe-node"));
      }
      if (pid == 0) pid = static_cast<int>(response.pid());
    }
    return pid;
  }

  std::optional<cluster::v1::GetStatusResponse> GetStatus() {
    grpc::ClientContext context;
    context.set_deadline(QueryDeadline());
    cluster::v1::GetStatusResponse status;
    if (!nodes_.back()->cluster->GetStatus(&context, {}, &status).ok()) return std::nullopt;
    return status;
  }

  size_t FindLeaders() {
    cluster::v1::ListMembersResponse members;
    cluster::v1::GetShardMapResponse map;
    grpc::ClientContext of_members, of_map;
    of_members.set_deadline(QueryDeadline());
    of_map.set_deadline(QueryDeadline());
    if (!nodes_[0]->cluster->ListMembers(&of_members, {}, &members).ok()) return 0;
    if (!nodes_[0]->cluster->GetShardMap(&of_map, {}, &map).ok()) return 0;
    std::map<std::string, size_t> node_by_name;
    for (const cluster::v1::MemberInfo& member : members.members()) {
      for (size_t i = 0; i < nodes_.size(); ++i) {
        if (nodes_[i]->endpoint == member.address()) node_by_name[member.name()] = i;
      }
    }
    std::set<std::string> leaders;
    for (const cluster::v1::Shard& shard : map.shards()) {
      const size_t leader = node_by_name[shard.leader()];
      for (uint32_t slot = shard.first_slot(); slot <= shard.last_slot() && slot < kSlots; ++slot) {
        leader_of_slot_[slot] = leader;
      }
      leaders.insert(shard.leader());
    }
    leaders.erase("");
    return leaders.size();
  }

  size_t LeaderOf(const std::string& key) const { return leader_of_slot_[SlotOf(key)]; }

  std::string KeyLedBy(size_t leader) const {
    const auto key = std::ranges::find_if(keys_, [&](const std::string& each) { return LeaderOf(each) == leader; });
    return key == keys_.end() ? keys_.front() : *key;
  }

  LoadResult SetAllKeys() {
    size_t next = 0;
    auto begin = [&](grpc::ClientContext* context, grpc::CompletionQueue* queue) {
      return BeginSet(next++, Route::kAnyNode, context, queue);
    };
    auto wants_more = [&](SteadyTime) { return next < keys_.size(); };
    return ClosedLoop<kv::v1::SetResponse>(kCallersOfSetAllKeys, begin, wants_more, stop_).Run();
  }

  LoadResult Run(CallKind kind, int callers, absl::Duration duration, Route route) {
    const SteadyTime end = std::chrono::steady_clock::now() + absl::ToChronoNanoseconds(duration);
    auto wants_more = [end](SteadyTime now) { return now < end; };
    switch (kind) {
      case CallKind::kEcho: {
        auto begin = [this](grpc::ClientContext* context, grpc::CompletionQueue* queue) {
          return nodes_[0]->peer->AsyncIdentify(context, {}, queue);
        };
        return ClosedLoop<internal::v1::IdentifyResponse>(callers, begin, wants_more, stop_).Run();
      }
      case CallKind::kGet: {
        auto begin = [this, route](grpc::ClientContext* context, grpc::CompletionQueue* queue) {
          const size_t key = random_.Below(keys_.size());
          get_.set_key(keys_[key]);
          return NodeFor(keys_[key], route).kv->AsyncGet(context, get_, queue);
        };
        return ClosedLoop<kv::v1::GetResponse>(callers, begin, wants_more, stop_).Run();
      }
      case CallKind::kSwap:
        return Swap(callers, route, wants_more);
      case CallKind::kSet:
      case CallKind::kMostlyGet:  // the client library makes these (client_load.h)
      case CallKind::kList:
      case CallKind::kListTag:
        break;
    }
    auto begin = [this, route](grpc::ClientContext* context, grpc::CompletionQueue* queue) {
      return BeginSet(random_.Below(keys_.size()), route, context, queue);
    };
    return ClosedLoop<kv::v1::SetResponse>(callers, begin, wants_more, stop_).Run();
  }

 private:
  struct Node {
    Node(const std::string& address, ChannelFactory& channels)
        : endpoint(address),
          channel(channels.Connect(address)),
          kv(kv::v1::KvService::NewStub(channel)),
          cluster(cluster::v1::ClusterService::NewStub(channel)),
          peer(internal::v1::PeerService::NewStub(channel)) {}
    const std::string endpoint;
    const std::shared_ptr<grpc::Channel> channel;
    const std::unique_ptr<kv::v1::KvService::Stub> kv;
    const std::unique_ptr<cluster::v1::ClusterService::Stub> cluster;
    const std::unique_ptr<internal::v1::PeerService::Stub> peer;
  };

  Node& NodeFor(const std::string& key, Route route) {
    return *nodes_[route == Route::kLeader ? LeaderOf(key) : next_node_++ % nodes_.size()];
  }

  LoadResult Swap(int callers, Route route, const ClosedLoop<kv::v1::TxnResponse>::WantsMore& wants_more) {
    const std::string prefix = UnusedPrefix();
    std::vector<uint64_t> versions(callers);
    kv::v1::TxnRequest txn;
    kv::v1::TxnRequest::Compare& compare = *txn.add_compare();
    kv::v1::TxnRequest::Put& put = *txn.add_success()->mutable_put();
    auto begin = [&](size_t caller, grpc::ClientContext* context, grpc::CompletionQueue* queue) {
      compare.set_key(NumberedKey(prefix, caller));
      compare.set_version(versions[caller]);
      put.set_key(compare.key());
      *put.mutable_value() = DrawValue(random_);
      return NodeFor(compare.key(), route).kv->AsyncTxn(context, txn, queue);
    };
    auto check = [&](size_t caller, const kv::v1::TxnResponse& response) {
      if (!response.results().empty()) versions[caller] = response.results(0).version();
      return CheckSwapped(response.succeeded());
    };
    return ClosedLoop<kv::v1::TxnResponse>(callers, begin, check, wants_more, stop_).Run();
  }

  ClosedLoop<kv::v1::SetResponse>::Reader BeginSet(size_t key, Route route, grpc::ClientContext* context,
                                                   grpc::CompletionQueue* queue) {
    set_.set_key(keys_[key]);
    *set_.mutable_value() = DrawValue(random_);
    return NodeFor(keys_[key], route).kv->AsyncSet(context, set_, queue);
  }

  const std::atomic<bool>& stop_;
  ChannelFactory channels_;
  std::vector<std::unique_ptr<Node>> nodes_;
  size_t next_node_ = 0;
  std::vector<std::string> keys_;
  std::vector<size_t> leader_of_slot_ = std::vector<size_t>(kSlots);
  Random random_{1};
  // One request for all callers: gRPC has encoded it before the call returns.
  kv::v1::GetRequest get_;
  kv::v1::SetRequest set_;
};

LoadGenerator::LoadGenerator(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop,
                             const ClientOptions& options)
    : impl_(std::make_unique<Impl>(endpoints, stop, options)) {}

LoadGenerator::~LoadGenerator() = default;

size_t LoadGenerator::LeaderOf(const std::string& key) const { return impl_->LeaderOf(key); }

std::string LoadGenerator::KeyLedBy(size_t leader) const { return impl_->KeyLedBy(leader); }

absl::StatusOr<int> LoadGenerator::Connect(absl::Duration timeout) { return impl_->Connect(timeout); }

std::optional<int> LoadGenerator::NodesMayFail() {
  const auto status = impl_->GetStatus();
  if (!status.has_value()) return std::nullopt;
  return static_cast<int>(status->nodes_may_fail());
}

std::string LoadGenerator::Problems() {
  const auto status = impl_->GetStatus();
  if (!status.has_value()) return "nothing, since it does not answer";
  std::string text;
  for (const auto& problem : status->problems()) absl::StrAppend(&text, text.empty() ? "" : "; ", problem.summary());
  return text.empty() ? "no problem" : text;
}

size_t LoadGenerator::FindLeaders() { return impl_->FindLeaders(); }

LoadResult LoadGenerator::SetAllKeys() { return impl_->SetAllKeys(); }

LoadResult LoadGenerator::Run(CallKind kind, int callers, absl::Duration duration, Route route) {
  return impl_->Run(kind, callers, duration, route);
}

}  // namespace troupe
