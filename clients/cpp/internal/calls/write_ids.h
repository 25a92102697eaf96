// The request IDs of a client's writes.
//
// A copy of the process, as from the snapshot of a container, has the same IDs. The nonce of each write tells the two
// apart, so the node refuses the later one. That copy then takes a new client ID, and sends its write again.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_WRITE_IDS_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_WRITE_IDS_H_

#include <cstdint>
#include <memory>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "clients/cpp/internal/calls/failover_policy.h"
#include "kvstore/keyspace/request_id.h"

namespace troupe {

// Thread-safe. It must outlive the IDs that it has given.
class WriteIds {
 public:
  // Keep it until nothing will be sent under it any more. It then counts as acknowledged.
  class Id {
   public:
    Id(WriteIds& source, const RequestId& id) : source_(source), id_(id) {}
    Id(const Id&) = delete;
    Id& operator=(const Id&) = delete;
    ~Id();

    // `wire` is a RequestId or a CallId.
    template <typename Wire>
    void Fill(Wire& wire) const {
      wire.set_client(EncodeClientId(id_.client));
      wire.set_sequence(id_.sequence);
      wire.set_first_unacked(id_.first_unacked);
      wire.set_nonce(nonce_);
    }

   private:
    friend WriteIds;

    WriteIds& source_;
    const RequestId id_;
    const uint64_t nonce_ = BitsForId();
  };

  std::unique_ptr<const Id> Take();
  // For a write whose ID was refused (IsIdInUse). The new ID, and all later ones, have another client ID.
  std::unique_ptr<const Id> Replace(const Id& refused);

  // Calls `send` with an ID and the time that is left, and again with a new ID while the node refuses the last. `send`
  // returns a StatusOr, which after an attempt in doubt must be that of AfterUnknown.
  template <typename Send>
  auto SendOnce(absl::Duration timeout, Send send) {
    const absl::Time deadline = absl::Now() + timeout;
    std::unique_ptr<const Id> id = Take();
    auto result = send(*id, timeout);
    while (IsIdInUse(result.status()) && absl::Now() < deadline) {
      id = Replace(*id);
      result = send(*id, deadline - absl::Now());
    }
    return result;
  }

 private:
  Mutex mutex_;
  RequestIds ids_ TROUPE_GUARDED_BY(mutex_){BitsForId};
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_WRITE_IDS_H_
