// Collects the results of repeated runs, compares them with those of peers, and hands their medians to the report.
#ifndef TROUPE_BENCH_HARNESS_RESULTS_H_
#define TROUPE_BENCH_HARNESS_RESULTS_H_

#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "bench/harness/live_report.h"
#include "bench/harness/load_result.h"

namespace troupe {

// One result, with a value for each run.
struct Series {
  std::string name;
  std::string unit;
  bool less_is_better = true;  // matters only for the comparison with peers
  std::vector<double> runs;
  // The peers' values, by the peer's name and then by the number of its threads.
  std::map<std::string, std::map<int, std::vector<double>>> peers;

  // The peer's spread with the number of threads that is best by the median; all 0 if there is none.
  Spread PeersBest(const std::string& peer) const;
  // Whether more runs of the peer with so many threads could matter: not where it is twice as bad as with another
  // number.
  bool MayBeBest(const std::string& peer, int threads) const;
  // The name of the peer with the best median; empty if there is none.
  std::string BestPeer() const;
  // Returns how many times as good as the best peer's our median is; 0 without a peer.
  double Ratio() const;

 private:
  bool Better(double a, double b) const { return less_is_better ? a < b : a > b; }
};

class Results {
 public:
  // `report` must outlive the results.
  explicit Results(LiveReport& report) : report_(report) {}

  // All names from here on are relative to the prefix, such as "scale.".
  void set_prefix(std::string prefix) { prefix_ = std::move(prefix); }

  // Adds one run's value. Add also prints it on stderr.
  Series& Record(const std::string& name, double value, const std::string& unit);
  Series& Add(const std::string& name, double value, const std::string& unit);
  // Adds a run of NAME.per_s, NAME.p50_ms, NAME.p99_ms and NAME.p999_ms, and counts its failures. An operation counts
  // `per_operation` times in NAME.per_s, which has `unit`.
  void AddLoad(const std::string& name, const LoadResult& load, const std::string& unit, double per_operation);
  // Adds a peer's run to a result that we have measured. The report gets NAME.PEER, with its best number of threads.
  void AddPeer(const std::string& name, const std::string& peer, int threads, double value);
  // Asks for the ratio of two results' medians, with the range of the runs' ratios. It is left out if either has no
  // run. Asking again for the same name, as each run may, changes nothing.
  void Compare(const std::string& name, const std::string& dividend, const std::string& divisor);

  // Errors make the benchmark exit with 1.
  void AddErrors(uint64_t errors) { report_.AddErrors(errors); }
  void CountFailures(const std::string& name, const LoadResult& load);

  // An empty series if the result has no run. It is valid until Flush.
  const Series& Of(const std::string& name) const;

  // Moves everything to the report, in the order of the first runs.
  void Flush();

 private:
  struct Quotient {
    std::string name, dividend, divisor;
  };

  Series& FindOrAdd(const std::string& name);

  LiveReport& report_;
  std::string prefix_;
  std::deque<Series> series_;
  std::vector<Quotient> quotients_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_RESULTS_H_
