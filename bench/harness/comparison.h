#ifndef TROUPE_BENCH_HARNESS_COMPARISON_H_
#define TROUPE_BENCH_HARNESS_COMPARISON_H_

#include <map>
#include <string>
#include <vector>

#include "bench/harness/report.h"

namespace troupe {

// One figure of ours beside what it must reach and what other runtimes reach, with a value for each run.
struct Comparison {
  bool less_is_better = true;
  // The value to reach: `must` itself, or instead of it `must_ratio` times the figure of the best peer. 0 means none.
  double must = 0;
  double must_ratio = 0;
  // How many times as bad as with one worker the figure may be; 0 means that this is not judged.
  double most_of_one_worker = 0;
  std::vector<double> ours = {};
  std::vector<double> one_worker = {};
  // The peers' figures, by the peer's name and then by the number of its threads.
  std::map<std::string, std::map<int, std::vector<double>>> peers = {};

  // The peer's spread with the number of threads that is best by the median; all 0 if there is none.
  Spread PeersBest(const std::string& peer) const;
  // Whether more runs of the peer with so many threads could matter: not where it is twice as bad as with another
  // number.
  bool MayBeBest(const std::string& peer, int threads) const;
  // The name of the peer with the best median; empty if there is none.
  std::string BestPeer() const;
  // Returns how many times as good as the best peer's our median is; 0 without a peer.
  double Ratio() const;
  // Returns how many times as bad as with one worker our median is; 0 if one of them was not measured.
  double OfOneWorker() const;
  bool holds() const;

 private:
  bool Better(double a, double b) const { return less_is_better ? a < b : a > b; }
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_COMPARISON_H_
