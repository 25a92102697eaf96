#include "kvstore/replica/links/snapshots.h"

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/links/snapshot_fetcher.h"
#include "kvstore/replica/links/snapshot_sender.h"
#include "troupe/internal/v1/raft.pb.h"

namespace troupe {
namespace {

// Requests are queued. Each holds little more than one key.
constexpr size_t kMaxRequestFrameBytes = 16 * kMaxKeyBytes;

}  // namespace

Snapshots::Snapshots(Cluster* cluster, Transport* transport, Disk disk, SnapshotLimits limits, Random random)
    : cluster_(*cluster),
      fetcher_(std::make_unique<SnapshotFetcher>(*cluster, *transport, disk, limits, random)),
      sender_(std::make_unique<SnapshotSender>(*cluster, *transport, disk, limits)) {}

Snapshots::~Snapshots() = default;

void Snapshots::Started(Context& context) { context.Every(absl::Seconds(1), SnapshotTick{}); }

void Snapshots::Handle(FetchState fetch, Reply<FetchedState> reply, Context& context) {
  fetcher_->Add(fetch, std::move(reply), context);
}

void Snapshots::Handle(CancelFetch cancel, Reply<void> reply, Context& context) {
  fetcher_->Cancel(cancel.shard, std::move(reply), context);
}

void Snapshots::Handle(SnapshotFrameIn in, Context& context) {
  internal::v1::SnapshotFrame frame;
  if (!frame.ParseFromString(in.frame) || frame.cluster_id() != cluster_.self().cluster_id) return;
  if (frame.answer()) return fetcher_->OnPiece(in.peer, std::move(frame), context);
  if (in.frame.size() <= kMaxRequestFrameBytes) sender_->OnRequest(in.peer, frame, context);
}

void Snapshots::Handle(SnapshotTick, Context& context) {
  sender_->Tick(context.Now());
  fetcher_->Tick(context);
}

void Snapshots::Handle(PieceToSend piece, Context& context) { sender_->Send(std::move(piece), context); }

void Snapshots::Handle(RetrySnapshotWrite retry, Context& context) { fetcher_->RetryWrite(retry.state, context); }

void Snapshots::Handle(SnapshotPeerLost lost, Context& context) {
  sender_->OnPeerLost(lost.peer);
  fetcher_->OnPeerLost(lost.peer, context);
}

}  // namespace troupe
