#include "bench/harness/comparison.h"

namespace troupe {

Spread Comparison::PeersBest(const std::string& peer) const {
  Spread best;
  auto found = peers.find(peer);
  if (found == peers.end()) return best;
  for (const auto& [threads, values] : found->second) {
    const Spread spread = SpreadOf(values);
    if (best.median == 0 || Better(spread.median, best.median)) best = spread;
  }
  return best;
}

bool Comparison::MayBeBest(const std::string& peer, int threads) const {
  auto found = peers.find(peer);
  if (found == peers.end() || found->second.count(threads) == 0) return true;
  const double median = SpreadOf(found->second.at(threads)).median;
  const double best = PeersBest(peer).median;
  return less_is_better ? median < 2 * best : 2 * median > best;
}

std::string Comparison::BestPeer() const {
  std::string best;
  for (const auto& [peer, by_threads] : peers) {
    if (best.empty() || Better(PeersBest(peer).median, PeersBest(best).median)) best = peer;
  }
  return best;
}

double Comparison::Ratio() const {
  const double best = PeersBest(BestPeer()).median;
  const double median = SpreadOf(ours).median;
  if (best == 0 || median == 0) return 0;
  return less_is_better ? best / median : median / best;
}

double Comparison::OfOneWorker() const {
  const double median = SpreadOf(ours).median;
  const double alone = SpreadOf(one_worker).median;
  if (median == 0 || alone == 0) return 0;
  return less_is_better ? median / alone : alone / median;
}

bool Comparison::holds() const {
  if (most_of_one_worker > 0 && OfOneWorker() > most_of_one_worker) return false;
  const double median = SpreadOf(ours).median;
  if (less_is_better ? median <= must : median >= must) return true;
  return must_ratio > 0 && Ratio() >= must_ratio;
}

}  // namespace troupe
