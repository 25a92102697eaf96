// Three etcd members on this machine, which the benchmark freezes, stops and restarts.
#ifndef TROUPE_BENCH_KV_ETCD_MEMBERS_H_
#define TROUPE_BENCH_KV_ETCD_MEMBERS_H_

#include <sys/types.h>

#include <atomic>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "bench/harness/node_process.h"

namespace troupe {

// The end of the range of etcd's keys that begin with `prefix`, for keys of printable ASCII.
inline std::string EtcdRangeEnd(const std::string& prefix) { return prefix + "\x7f"; }

class EtcdMembers {
 public:
  static constexpr size_t kMembers = 3;

  // Their data go to `directory`, which must outlive them, as must `stop`.
  EtcdMembers(std::string program, std::string directory, const std::atomic<bool>& stop)
      : program_(std::move(program)), directory_(std::move(directory)), stop_(stop) {}
  // Kills the members: a frozen one would delay a clean stop of the others.
  ~EtcdMembers();

  // Starts the members on free ports, with default settings, and awaits their health.
  absl::Status Start();
  // Returns once every member answers a linearizable read, and one of them leads.
  absl::Status AwaitHealth();

  void Kill(size_t member) { processes_[member]->Kill(); }
  // Asks the member to stop, and waits until it has.
  void Stop(size_t member) { processes_[member].reset(); }
  // Does not wait until the member serves.
  absl::Status Restart(size_t member);
  void SetFrozen(bool frozen);

  pid_t pid(size_t member) const { return processes_[member]->pid(); }
  const std::vector<std::string>& endpoints() const { return endpoints_; }
  // The member that led when AwaitHealth ran.
  size_t leader() const { return leader_; }

 private:
  absl::Status FindLeader();

  const std::string program_, directory_;
  const std::atomic<bool>& stop_;
  std::vector<std::string> endpoints_, peer_urls_;
  std::vector<std::unique_ptr<NodeProcess>> processes_;
  size_t leader_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_ETCD_MEMBERS_H_
