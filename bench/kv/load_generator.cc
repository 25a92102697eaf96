#include "bench/kv/load_generator.h"

#include <algorithm>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/synchronization/notification.h"
#include "absl/time/clock.h"

namespace troupe {
namespace {

// Many more callers than in any timed case, since here only the total time matters.
constexpr int kCallersOfSetAllKeys = 512;
constexpr absl::Duration kConnectTimeout = absl::Seconds(5);
constexpr absl::Duration kSnapshotInterval = absl::Seconds(2);
constexpr absl::Duration kSnapshotTimeout = absl::Seconds(10);

}  // namespace

LoadGenerator::LoadGenerator(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop,
                             const ClientOptions& options, int shards)
    : stop_(stop), shards_(shards), channels_(options) {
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
      return absl::UnavailableError(absl::StrCat("what answers at ", node.endpoint, " is not a Troupe node (",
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
  if (IsSwap(kind)) return Swap(kind, callers, duration, leaders);
  if (kind == CallKind::kBatchGet) return BatchGet(/*atomic=*/false, callers, duration, leaders);
  if (kind == CallKind::kAtomicGet) return BatchGet(/*atomic=*/true, callers, duration, leaders);
  if (kind == CallKind::kSetWithSnapshots) return SetWithSnapshots(callers, duration, leaders);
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

LoadResult LoadGenerator::Swap(CallKind kind, int callers, absl::Duration duration, const TroupeCluster* leaders) {
  std::vector<SwappedKeys> keys(callers);
  for (SwappedKeys& own : keys) own = NewSwappedKeys(kind, shards_);
  kv::v1::TxnRequest txn;
  auto begin = [&](NextCall call) {
    txn.Clear();
    for (const SwappedKey& each : keys[call.caller]) {
      kv::v1::TxnRequest::Compare& compare = *txn.add_compare();
      compare.set_key(each.key);
      compare.set_version(each.version);
      kv::v1::TxnRequest::Put& put = *txn.add_success()->mutable_put();
      put.set_key(each.key);
      *put.mutable_value() = DrawValue(random_);
    }
    return NodeFor(txn.compare(0).key(), leaders).kv->AsyncTxn(call.context, txn, call.queue);
  };
  auto check = [&](size_t caller, const kv::v1::TxnResponse& response) {
    for (int i = 0; i < response.results_size(); ++i) keys[caller].at(i).version = response.results(i).version();
    return CheckSwapped(response.succeeded());
  };
  return ClosedLoop(callers, duration, stop_).Run(begin, check);
}

LoadResult LoadGenerator::BatchGet(bool atomic, int callers, absl::Duration duration, const TroupeCluster* leaders) {
  kv::v1::BatchGetRequest batch;
  batch.set_atomic(atomic);
  auto begin = [&](NextCall call) {
    batch.clear_keys();
    for (int i = 0; i < kKeysPerRead; ++i) batch.add_keys(keys_[random_.Below(keys_.size())]);
    return NodeFor(batch.keys(0), leaders).kv->AsyncBatchGet(call.context, batch, call.queue);
  };
  auto check = [&](size_t, const kv::v1::BatchGetResponse& response) {
    if (response.atomic() != atomic) return absl::FailedPreconditionError("the node has no atomic reads");
    const bool complete = std::ranges::count_if(response.results(), &kv::v1::KeyResult::exists) == kKeysPerRead;
    return complete ? absl::OkStatus() : absl::DataLossError("a batch lacks a key");
  };
  return ClosedLoop(callers, duration, stop_).Run(begin, check);
}

LoadResult LoadGenerator::SetWithSnapshots(int callers, absl::Duration duration, const TroupeCluster* leaders) {
  absl::Notification ended;
  absl::Status scanned;
  std::thread scanner([&, prefix = DrawListPrefix(kPlainKeys, random_)] {
    // The first one comes early enough for a short run.
    absl::Time next = absl::Now() + std::min(duration, kSnapshotInterval) / 2;
    for (; scanned.ok() && !ended.WaitForNotificationWithDeadline(next); next += kSnapshotInterval) {
      scanned = ScanSnapshot(prefix);
    }
  });
  LoadResult result = Run(CallKind::kSet, callers, duration, leaders);
  ended.Notify();
  scanner.join();
  if (!scanned.ok()) result.Record({}, scanned);
  return result;
}

absl::Status LoadGenerator::ScanSnapshot(const std::string& prefix) const {
  grpc::ClientContext context;
  context.set_deadline(absl::ToChronoTime(absl::Now() + kSnapshotTimeout));
  kv::v1::ScanRequest request;
  request.set_prefix(prefix);
  request.set_snapshot(true);
  const auto reader = nodes_[0].kv->Scan(&context, request);
  bool confirmed = false;
  for (kv::v1::ScanResponse response; reader->Read(&response);) confirmed = response.snapshot();
  const absl::Status status = ToAbsl(reader->Finish());
  return !status.ok() || confirmed ? status : absl::FailedPreconditionError("the node has no snapshot scans");
}

}  // namespace troupe
