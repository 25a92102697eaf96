#include "kvstore/replica/links/lane_meter.h"

#include <utility>

namespace troupe {
namespace {

// Application nodes come and go. Only changes of the counts matter, so they may begin again.
constexpr size_t kMaxMeteredPeers = 4096;

}  // namespace

std::optional<LaneMeter::Counts> LaneMeter::CountsOf(const std::string& peer) const {
  MutexLock lock(mutex_);
  const auto found = peers_.find(peer);
  return found == peers_.end() ? std::nullopt : std::optional(found->second);
}

void LaneMeter::Start(FrameReceiver& receiver) {
  receiver_ = &receiver;
  transport_.Start(*this);
}

absl::StatusOr<uint64_t> LaneMeter::Send(const std::string& peer, Lane lane, std::string frame) {
  // The count comes first, because the frame may arrive, and a heartbeat may confirm it, before Send has returned.
  Count(peer, lane, &Counts::sent);
  const bool too_large = frame.size() > MaxFrameBytesOf(lane);
  absl::StatusOr<uint64_t> number = transport_.Send(peer, lane, std::move(frame));
  // A full queue refuses frames too, but that is just what a stuck lane leads to.
  if (too_large || absl::IsUnavailable(number.status())) Count(peer, lane, &Counts::losses);
  return number;
}

void LaneMeter::OnFrame(const std::string& peer, Lane lane, std::string frame) {
  if (lane == Lane::kBeats) {
    MutexLock lock(mutex_);
    if (peers_.size() >= kMaxMeteredPeers) peers_.clear();
    peers_.try_emplace(peer);
  }
  Count(peer, lane, &Counts::received);
  receiver_->OnFrame(peer, lane, std::move(frame));
}

void LaneMeter::OnLost(const std::string& peer, Lane lane, const FrameLoss& loss) {
  Count(peer, lane, &Counts::losses);
  receiver_->OnLost(peer, lane, loss);
}

// A leader serves with these two lanes.
void LaneMeter::Count(const std::string& peer, Lane lane, FramesByLane Counts::*what) {
  if (lane != Lane::kRaft && lane != Lane::kActors) return;
  MutexLock lock(mutex_);
  if (const auto found = peers_.find(peer); found != peers_.end()) ++(found->second.*what)[lane == Lane::kRaft ? 0 : 1];
}

}  // namespace troupe
