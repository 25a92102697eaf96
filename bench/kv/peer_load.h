// Another store on this machine, which gets the same load as ours.
#ifndef TROUPE_BENCH_KV_PEER_LOAD_H_
#define TROUPE_BENCH_KV_PEER_LOAD_H_

#include "absl/time/time.h"
#include "bench/kv/load_generator.h"
#include "bench/harness/load_result.h"

namespace troupe {

class PeerLoad {
 public:
  virtual ~PeerLoad() = default;

  virtual bool Has(CallKind kind) const = 0;
  // As LoadGenerator::Run, through all nodes in turn.
  virtual LoadResult Run(CallKind kind, int callers, absl::Duration duration) = 0;
  // Stops all its processes in their tracks, or lets them go on.
  virtual void SetFrozen(bool frozen) = 0;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_PEER_LOAD_H_
