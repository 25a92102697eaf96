#include "kvstore/replica/links/piece_window.h"

#include <algorithm>
#include <utility>

#include "kvstore/replica/links/snapshots.h"

namespace troupe {
namespace {

// A piece that takes longer has waited for the link or the rate limit.
constexpr Duration kSlowPiece = absl::Seconds(1);

}  // namespace

std::vector<std::string> PieceWindow::TakeRequests(Instant now) {
  std::vector<std::string> places;
  size_t position = 0;
  for (auto& [place, slot] : slots_) {
    if (++position > size_) break;
    if (slot.requested.has_value() || slot.piece.has_value()) continue;
    slot.requested = now;
    places.push_back(place);
  }
  return places;
}

bool PieceWindow::Add(Frame piece, Instant now) {
  const auto found = slots_.find(piece.from());
  if (found == slots_.end() || found->second.piece.has_value()) return false;
  Slot& slot = found->second;
  slot.piece = std::move(piece);
  const bool fast = slot.requested.has_value() && now - *slot.requested < kSlowPiece;
  size_ = fast ? size_ + Snapshots::kGrowthPerRoundTrip - 1 : size_ - 1;
  size_ = std::clamp<size_t>(size_, 1, Snapshots::kMaxPiecesInFlight);
  return true;
}

std::optional<PieceWindow::Frame> PieceWindow::TakeNext() {
  if (slots_.empty() || !slots_.begin()->second.piece.has_value()) return std::nullopt;
  std::optional<Frame> piece = std::move(slots_.extract(slots_.begin()).mapped().piece);
  if (piece->next().empty()) {
    slots_.clear();
    return piece;
  }
  // Announcements are hints. Only `next` decides which piece follows.
  const auto next = slots_.try_emplace(piece->next()).first;
  slots_.erase(slots_.begin(), next);
  for (const std::string& place : piece->upcoming()) {
    if (place > piece->next() && slots_.size() < Snapshots::kMaxPiecesInFlight) slots_.try_emplace(place);
  }
  return piece;
}

void PieceWindow::OnTimeout() {
  size_ = 1;
  for (auto& [place, slot] : slots_) slot.requested.reset();
}

}  // namespace troupe
