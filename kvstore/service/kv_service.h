// The logic of troupe.kv.v1.KvService, below gRPC: checks requests from outside, turns them into questions to shards,
// and turns the answers into replies. A stream of many calls is in kv_session.h.
#ifndef TROUPE_KVSTORE_SERVICE_KV_SERVICE_H_
#define TROUPE_KVSTORE_SERVICE_KV_SERVICE_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "cluster/operators/done.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/request_stats.h"
#include "kvstore/service/router.h"
#include "kvstore/service/scan_table.h"
#include "kvstore/service/txn_writer.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {

// The type URL under which a KeyState is attached to kNotFound and kFailedPrecondition.
inline constexpr char kKeyStateUrl[] = "type.googleapis.com/troupe.kv.v1.KeyState";

// Whoever gets the messages of a scan.
struct ScanCaller {
  // Takes a message, and calls back when there is room for the next; never, when the caller has gone.
  std::function<void(const kv::v1::ScanResponse& response, std::function<void()> next)> take;
  std::function<void(const absl::Status& status)> end;
};

// A linearizable get of a value up to ReadKeyBatch::kSmallValueBytes.
struct SmallGet {
  std::string key;
  Duration timeout;
  Done<kv::v1::GetResponse> done;
};

// The service is thread-safe and never blocks. The router must outlive it.
class KvService {
 public:
  explicit KvService(Router& router) : router_(router), txn_writer_(router), scans_(router) {}

  void Get(const kv::v1::GetRequest& request, Duration timeout, Done<kv::v1::GetResponse> done) {
    GetUpTo(kMaxValueBytes, request, timeout, std::move(done));
  }
  // A larger value is not read, and the answer is kOutOfRange. Such a call is not counted, since another follows.
  void GetUpTo(size_t value_bytes, const kv::v1::GetRequest& request, Duration timeout, Done<kv::v1::GetResponse> done);
  // Answers each get as GetUpTo does. Those of a shard that this node leads share a message to its replica.
  void GetEach(std::vector<SmallGet> gets);
  void Set(const kv::v1::SetRequest& request, Duration timeout, Done<kv::v1::SetResponse> done);
  void Delete(const kv::v1::DeleteRequest& request, Duration timeout, Done<kv::v1::DeleteResponse> done);
  void List(const kv::v1::ListRequest& request, Duration timeout, Done<kv::v1::ListResponse> done);
  void Increment(const kv::v1::IncrementRequest& request, Duration timeout, Done<kv::v1::IncrementResponse> done);
  void SetTtl(const kv::v1::SetTtlRequest& request, Duration timeout, Done<kv::v1::SetTtlResponse> done);
  void Txn(const kv::v1::TxnRequest& request, Duration timeout, Done<kv::v1::TxnResponse> done);
  void DeleteRange(const kv::v1::DeleteRangeRequest& request, Duration timeout, Done<kv::v1::DeleteRangeResponse> done);

  // kv_batches.cc
  void BatchGet(const kv::v1::BatchGetRequest& request, Duration timeout, Done<kv::v1::BatchGetResponse> done);
  void BatchWrite(const kv::v1::BatchWriteRequest& request, Duration timeout, Done<kv::v1::BatchWriteResponse> done);
  void Scan(const kv::v1::ScanRequest& request, Duration timeout, ScanCaller caller);
  void GetLimits(const kv::v1::GetLimitsRequest& request, Duration timeout, Done<kv::v1::GetLimitsResponse> done);

  Router& router() { return router_; }
  TxnWriter& txn_writer() { return txn_writer_; }
  const RequestStats& stats() const { return stats_; }
  RequestStats& stats() { return stats_; }

 private:
  // Counts the call when it is answered.
  template <typename Response>
  Done<Response> Counted(Operation operation, Done<Response> done) {
    return [this, operation, began = router_.executor().Now(),
            done = std::move(done)](absl::StatusOr<Response> response) mutable {
      stats_.Count(operation, response.status().code(), router_.executor().Now() - began);
      done(std::move(response));
    };
  }

  using OneOutcome = absl::StatusOr<WriteOutcome>;
  // Writes one key. An outcome that says "no" comes as an error.
  void WriteOne(WriteKey write, const kv::v1::RequestId* id, Duration timeout,
                absl::AnyInvocable<void(OneOutcome)> done);

  Router& router_;
  TxnWriter txn_writer_;
  ScanTable scans_;
  RequestStats stats_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_KV_SERVICE_H_
