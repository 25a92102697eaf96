#ifndef TROUPE_BENCH_HARNESS_BENCH_CONFIG_H_
#define TROUPE_BENCH_HARNESS_BENCH_CONFIG_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "bench/harness/bench_flags.h"

namespace troupe {

enum class BenchSuite { kKv, kRaft, kActors, kRemote, kScale, kProduction, kVirtual, kEtcd };

// The settings of one run of troupe-bench.
struct BenchConfig : bench::CommonBenchFlags {
  BenchSuite suite = BenchSuite::kKv;
  // The length of one timed run, 0.05 s to an hour. It should be long enough to span several flushes of the disk's
  // cache.
  absl::Duration seconds = absl::Seconds(2);
  // The number of timed runs of each case, 1 to 1,000; the figures are their medians.
  int runs = 5;
  // For kv only: 1, or 3 for a cluster of the benchmark's own, beside etcd.
  int nodes = 1;
  // For etcd and kv with three nodes: the path of the etcd to compare with; if empty, Debian's, where it is installed.
  // With "off", no other store is run.
  std::string etcd;
  // The program of the nodes that a benchmark starts: an absolute path, or a name in the directory of this program.
  std::string troupe_node = "troupe-node";
  // For scale, and kv with three nodes: another build of the node, which is compared with instead of other stores.
  std::string baseline_node;
  // For kv with three nodes only: the shards of clusters whose workload needs no particular number; 0 for the default.
  int shards = 0;
  // For kv with three nodes: the size of the store for listings. For scale: the keys of the shards that split.
  int keys = 1'000'000;
  // For kv with three nodes only: measures nothing but how one of them catches up that was down for so long under load.
  absl::Duration down;
  // For kv with three nodes only: delays the links between them, and measures only the contended transactions.
  int round_trip_ms = 0;
  // Measures what it costs that somebody reads the metrics meanwhile. With three nodes nothing else is measured.
  bool watched = false;
  // For all but raft and kv with one node: keeps everything small, to see that the programs work.
  bool quick = false;
  // For actors, remote and clusters: parts of figures' names, "ping_pong" or "actors.ping_pong.ns"; if empty, all
  // figures are measured. For scale, production, virtual and etcd: the names of their parts.
  std::vector<std::string> only;
  // For actors, remote and virtual: the directory of the peers' programs, which ./run bench compiles; if empty, none
  // are run.
  std::string peers;

  // Whether `only` contains the figure "actors.PROGRAM.UNIT", a beginning of that name up to a dot, or one of its
  // variants.
  bool Wants(std::string_view figure) const;
};

// Whether `name`, with or without "actors." before it, names this figure.
bool NamesFigure(std::string_view name, std::string_view figure);

// `args` are the arguments after the program's name. Every error is kInvalidArgument and one line that names the
// argument.
absl::StatusOr<BenchConfig> ParseBenchConfig(const std::vector<std::string>& args);

// The text that --help prints.
std::string_view BenchHelp();

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_BENCH_CONFIG_H_
