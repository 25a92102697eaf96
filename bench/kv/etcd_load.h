// Three etcd members on this machine, and the same load on them as on ours.
#ifndef TROUPE_BENCH_KV_ETCD_LOAD_H_
#define TROUPE_BENCH_KV_ETCD_LOAD_H_

#include <atomic>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "bench/harness/bench_keys.h"
#include "bench/kv/etcd_members.h"
#include "bench/kv/peer_load.h"

namespace troupe {

class EtcdLoad final : public PeerLoad {
 public:
  // Starts the members, with their data in `directory`. They have no keys yet.
  static absl::StatusOr<std::unique_ptr<EtcdLoad>> Start(const std::string& program, const std::string& directory,
                                                         const std::atomic<bool>& stop);
  ~EtcdLoad() override;

  // Writes the keys, a hundred in each transaction.
  absl::Status Fill(const BenchKeys& keys);
  EtcdMembers& members();

  bool Has(CallKind kind) const override { return kind != CallKind::kEcho; }
  LoadResult Run(CallKind kind, int callers, absl::Duration duration) override;
  void SetFrozen(bool frozen) override;

 private:
  class Impl;
  explicit EtcdLoad(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_ETCD_LOAD_H_
