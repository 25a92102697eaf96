// Carries out what probation.h decides. It stands between the transport and the rest of the node, where it sees the
// frames of other clusters, and lets no frame in once the node is quarantined. The servers call Check, in JoinGuard,
// Door and EtcdGuard.
#ifndef TROUPE_SERVER_NODE_QUARANTINE_H_
#define TROUPE_SERVER_NODE_QUARANTINE_H_

#include <atomic>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "cluster/cluster.h"
#include "cluster/transport/transport.h"
#include "kvstore/admin/node_reporter.h"
#include "server/node/probation.h"

namespace troupe {

// Durable when it returns OK. It may block.
using SaveProbation = std::function<absl::Status(const Probation&)>;

// Thread-safe.
class Quarantine final : public Transport, private FrameReceiver {
 public:
  // The subject of its problem in Health.
  static constexpr char kSubject[] = "quarantine";
  // A running cluster claims its member within this time. It sends heartbeats to dead members too, and redials them
  // once a second.
  static constexpr Duration kClaimTime = absl::Milliseconds(1500);

  Quarantine(Transport& transport, NodeFacts facts) : transport_(transport), facts_(std::move(facts)) {}

  // Call it before the cluster starts.
  void Attach(Cluster& cluster, const Probation& saved, SaveProbation save);

  bool established() const { return established_; }
  bool active() const { return active_; }
  // OK, or the error for clients. It is that of a node that waits to join, so they try their next endpoint.
  absl::Status Check() const;

  void Start(FrameReceiver& receiver) override;
  void Stop() override { transport_.Stop(); }
  absl::StatusOr<uint64_t> Send(const std::string& peer, Lane lane, std::string frame) override {
    return transport_.Send(peer, lane, std::move(frame));
  }
  bool Append(const std::string& peer, Lane lane, uint64_t frame, std::string_view bytes) override {
    return transport_.Append(peer, lane, frame, bytes);
  }
  void Disconnect(const std::string& peer) override { transport_.Disconnect(peer); }
  std::string WhyUnreached(const std::string& peer) const override { return transport_.WhyUnreached(peer); }
  std::string RedialFailedLanes(const std::string& peer) override { return transport_.RedialFailedLanes(peer); }

 private:
  class Keeper;

  void OnFrame(const std::string& peer, Lane lane, std::string frame) override;
  void OnLost(const std::string& peer, Lane lane, const FrameLoss& loss) override {
    receiver_->OnLost(peer, lane, loss);
  }
  void OnGossip(const std::string& frame);
  void OnHeartbeat(const std::string& peer, const std::string& frame);
  void Update(absl::FunctionRef<void(Probation&)> change);
  Probation probation() const;

  Transport& transport_;
  const NodeFacts facts_;
  Cluster* cluster_ = nullptr;
  FrameReceiver* receiver_ = nullptr;
  Address<Keeper> keeper_;
  mutable Mutex mutex_;
  Probation probation_ TROUPE_GUARDED_BY(mutex_);
  // These follow probation_, and spare calls and frames the lock.
  std::atomic<bool> established_ = true;
  std::atomic<bool> active_ = false;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_NODE_QUARANTINE_H_
