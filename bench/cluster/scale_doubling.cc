// Measures what a doubling of the shards costs a node's disk and CPU. Each replica splits on its own disk, so one node
// shows what every node of a cluster pays.
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <future>

#include "absl/time/clock.h"
#include "bench/cluster/benchmarks.h"
#include "bench/cluster/half_load.h"
#include "bench/harness/cluster.h"
#include "bench/harness/machine.h"
#include "kvstore/storage/node_space.h"

namespace troupe {
namespace {

constexpr int kShardsBeforeDoubling = 3;
constexpr size_t kDoublingValueBytes = 1000;
constexpr double kBytesPerMib = 1 << 20;

// Counts allocated blocks, and a file with several links once. Files may come and go meanwhile.
double AllocatedBytes(const std::string& directory) {
  constexpr double kBlockBytes = 512;
  double bytes = 0;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator file(directory, error), end; !error && file != end;
       file.increment(error)) {
    struct stat found = {};
    if (stat(file->path().c_str(), &found) != 0 || found.st_nlink == 0) continue;
    bytes += static_cast<double>(found.st_blocks) * kBlockBytes / static_cast<double>(found.st_nlink);
  }
  return bytes;
}

// A node has no signal for the end of its compactions, so this waits until it has stopped writing.
absl::Status AwaitCompactions(const BenchRun& run, TroupeCluster& node) {
  // The compaction of a split's parent begins some seconds after the split.
  const absl::Duration quiet_time = run.config.quick ? absl::Milliseconds(200) : absl::Seconds(8);
  double written = 0;
  absl::Time last_write = absl::Now();
  return node.Await("compactions have ended", absl::Minutes(10), absl::Milliseconds(100), [&] {
    if (const double now_written = node.Sum(WrittenBytes); now_written > written + kBytesPerMib) {
      written = now_written;
      last_write = absl::Now();
    }
    return absl::Now() - last_write >= quiet_time ? absl::OkStatus() : absl::UnavailableError("the node still writes");
  });
}

struct ExtraSpace {
  double of_doubling = 0;  // the peak above the size before the first split
  double of_split = 0;     // the largest rise within one split
};

// Samples the data directory until `done`. `shards` is their current number, which tells one split from the next.
ExtraSpace SampleExtraSpace(const std::string& directory, const std::atomic<uint32_t>& shards,
                            const std::atomic<bool>& done) {
  const double log_before = AllocatedBytes(directory + "/log");
  // A split also deletes its parent's Raft log, which must not hide the growth of the states.
  const auto measure = [&] {
    return AllocatedBytes(directory + "/state") + std::max(log_before, AllocatedBytes(directory + "/log"));
  };
  const double before = measure();
  ExtraSpace extra;
  double least_in_split = before;
  for (uint32_t split = shards; !done; absl::SleepFor(absl::Milliseconds(10))) {
    const double bytes = measure();
    const uint32_t current = shards;
    least_in_split = std::exchange(split, current) == current ? std::min(least_in_split, bytes) : bytes;
    extra = {std::max(extra.of_doubling, bytes - before), std::max(extra.of_split, bytes - least_in_split)};
  }
  return extra;
}

// A node that has just started has not measured its replicas yet.
absl::Status AwaitReportedSize(TroupeCluster& node) {
  return node.Await("the node reports its size", absl::Minutes(1), absl::Milliseconds(100), [&] {
    if (absl::Status balanced = node.AwaitBalance(); !balanced.ok()) return balanced;
    return node.placement().nodes(0).data_bytes() == 0 ? absl::UnavailableError("it is 0") : absl::OkStatus();
  });
}

// What one split reserves. NodePlacement.reserved_bytes cannot tell, because it shrinks while the split writes.
double ReservationOfSplit(const cluster::v1::NodePlacement& node) {
  return static_cast<double>(SplitPeakBytes({.bytes = node.data_bytes() / kShardsBeforeDoubling}));
}

absl::Status DoubleIdleNode(const BenchRun& run, bool baseline) {
  const size_t keys = run.config.quick ? 10'000 : run.config.keys;
  TroupeCluster node(run, {.shards = kShardsBeforeDoubling, .baseline = baseline});
  if (absl::Status started = node.StartBalanced(1); !started.ok()) return started;
  CheckedLoad load(node.endpoints(), keys, kDoublingValueBytes, run.stop);
  // The restart flushes the memtables, so that the doubling does not pay for the load.
  absl::Status status = load.Fill();
  if (status.ok()) status = node.Restart(0);
  if (status.ok()) status = AwaitCompactions(run, node);
  if (status.ok()) status = AwaitReportedSize(node);
  if (!status.ok()) return status;

  const std::string directory = absl::StrCat(run.directory, "/", node.name(0));
  const double reserved = ReservationOfSplit(node.placement().nodes(0));
  const double written_before = node.Sum(WrittenBytes);
  const double cpu_before = node.Sum(CpuSeconds);
  std::atomic<uint32_t> shards = kShardsBeforeDoubling;
  std::atomic<bool> done = false;
  std::future<ExtraSpace> sampler =
      std::async(std::launch::async, [&] { return SampleExtraSpace(directory, shards, done); });
  const absl::Time start = absl::Now();
  status = node.SplitTo(2 * kShardsBeforeDoubling, [&](uint32_t current) { shards = current; });
  const absl::Duration took = absl::Now() - start;
  if (status.ok()) status = AwaitCompactions(run, node);
  done = true;
  const ExtraSpace extra = sampler.get();
  if (!status.ok()) return status;

  const std::string prefix = baseline ? "doubling.baseline" : "doubling";
  const double written = node.Sum(WrittenBytes) - written_before;
  run.results.Add(prefix + ".s", absl::ToDoubleSeconds(took), "s");
  run.results.Add(prefix + ".cpu_s", node.Sum(CpuSeconds) - cpu_before, "s");
  run.results.Add(prefix + ".written.ratio", written / static_cast<double>(keys * kDoublingValueBytes), "x");
  run.results.Add(prefix + ".reserved_mib", reserved / kBytesPerMib, "MiB");
  run.results.Add(prefix + ".extra_space.ratio", extra.of_doubling / std::max(reserved, 1.0), "x");
  run.results.Add(prefix + ".one_split.extra_space.ratio", extra.of_split / std::max(reserved, 1.0), "x");
  return ReportWrongKeys(prefix, load, run.results);
}

}  // namespace

absl::Status MeasureDoubling(const BenchRun& run) {
  if (!run.config.baseline_node.empty()) {
    absl::Status status = run.InNewDirectory([](const BenchRun& here) { return DoubleIdleNode(here, true); });
    if (!status.ok()) return status;
    run.results.Compare("doubling.cpu.baseline_ratio", "doubling.cpu_s", "doubling.baseline.cpu_s");
  }
  return DoubleIdleNode(run, /*baseline=*/false);
}

}  // namespace troupe
