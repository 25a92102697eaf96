#include "bench/kv/load_generator.h"

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"

namespace troupe {
namespace {

// Many more callers than in any timed case, since here only the total time matters.
constexpr int kCallersOfSetAllKeys = 512;
constexpr absl::Duration kConnectTimeout = absl::Seconds(5);

}  // namespace

LoadGenerator::LoadGenerator(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop,
                             const ClientOptions& options)
    : stop_(stop), channels_(options) {
  for (const std::string& endpoint : endpoints) nodes_.push_back({endpoint, channels_.Connect(endpoint)});
  for (uint64_t i = 0; i < kPlainKeys.end; ++i) keys_.push_back(PlainKey(i));
}

absl::StatusOr<int> LoadGenerator::Connect() {
  const auto deadline = absl::ToChronoTime(absl::Now() + kConnectTimeout);
  int pid = 0;
  for (const Node& node : nodes_) {
    if (!node.channel->WaitForConnected(deadline)) {
      if (channels_.uses_tls()) return channels_.Explain({{node.endpoint, "no TLS connection"}});
      return absl::UnavailableError(absl::StrCat("nothing answers at ", node.endpoint, "; is a troupe-node there?"));
    }
    grpc::ClientContext context;
    context.set_deadline(deadline);
    internal::v1::IdentifyResponse response;
    const grpc::Status status = node.peer->Identify(&context, {}, &response);
    if (status.error_code() == grpc::UNAUTHENTICATED || status.error_code() == grpc::PERMISSION_DENIED) {
      return absl::UnavailableError(absl::StrCat(node.endpoint, " denies access: ", status.error_message(),
                                                 "; see the TLS flags in troupe-bench --help"));
    }
    if (!status.ok()) {
      return absl::UnavailableError(absl::StrCat("what answers at ", node.endpoint, " is no node of ours (",
                                                 ToAbsl(status).ToString(), "); give the address of a troupe-node"));
    }
    if (pid == 0) pid = static_cast<int>(response.pid());
  }
  return pid;
}

LoadResult LoadGenerator::SetAllKeys() {
  size_t next = 0;
  auto begin = [&](NextCall call) { return BeginSet(keys_[next++], /*leaders=*/nullptr, call); };
  auto wants_more = [&](SteadyTime) { return next < keys_.size(); };
  return ClosedLoop(kCallersOfSetAllKeys, wants_more, stop_).Run(begin);
}

LoadResult LoadGenerator::Run(CallKind kind, int callers, absl::Duration duration, const TroupeCluster* leaders) {
  const auto run = [&](auto begin) { return ClosedLoop(callers, duration, stop_).Run(begin); };
  if (kind == CallKind::kSwap) return Swap(callers, duration, leaders);
  if (kind == CallKind::kEcho) {
    return run([&](NextCall call) { return nodes_[0].peer->AsyncIdentify(call.context, {}, call.queue); });
  }
  if (kind == CallKind::kGet) {
    return run([&](NextCall call) {
      get_.set_key(keys_[random_.Below(keys_.size())]);
      return NodeFor(get_.key(), leaders).kv->AsyncGet(call.context, get_, call.queue);
    });
  }
  return run([&](NextCall call) { return BeginSet(keys_[random_.Below(keys_.size())], leaders, call); });
}

LoadResult LoadGenerator::Swap(int callers, absl::Duration duration, const TroupeCluster* leaders) {
  const std::string prefix = UnusedPrefix();
  std::vector<uint64_t> versions(callers);
  kv::v1::TxnRequest txn;
  kv::v1::TxnRequest::Compare& compare = *txn.add_compare();
  kv::v1::TxnRequest::Put& put = *txn.add_success()->mutable_put();
  auto begin = [&](NextCall call) {
    compare.set_key(NumberedKey(prefix, call.caller));
    compare.set_version(versions[call.caller]);
    put.set_key(compare.key());
    *put.mutable_value() = DrawValue(random_);
    return NodeFor(compare.key(), leaders).kv->AsyncTxn(call.context, txn, call.queue);
  };
  auto check = [&](size_t caller, const kv::v1::TxnResponse& response) {
    if (!response.results().empty()) versions[caller] = response.results(0).version();
    return CheckSwapped(response.succeeded());
  };
  return ClosedLoop(callers, duration, stop_).Run(begin, check);
}

}  // namespace troupe
