// The logic of TraceService. Each node has an actor, `traces@NODE`, that reads its tracer and asks those of the others.
#ifndef TROUPE_CLUSTER_OPERATORS_TRACE_SERVICE_H_
#define TROUPE_CLUSTER_OPERATORS_TRACE_SERVICE_H_

#include "actor/base/time.h"
#include "actor/message/address.h"
#include "cluster/operators/done.h"
#include "troupe/tracing/v1/tracing.pb.h"

namespace troupe {

class Cluster;
class TraceReporter;

// Thread-safe.
class TraceService {
 public:
  // Call this before the cluster starts, and construct the object afterwards.
  static void Expose(Cluster& cluster);
  explicit TraceService(Cluster& cluster);

  void GetTrace(const tracing::v1::GetTraceRequest& request, Duration timeout,
                Done<tracing::v1::GetTraceResponse> done) const;
  void ListTraces(const tracing::v1::ListTracesRequest& request, Duration timeout,
                  Done<tracing::v1::ListTracesResponse> done) const;

 private:
  const Address<TraceReporter> reporter_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_OPERATORS_TRACE_SERVICE_H_
