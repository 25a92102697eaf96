// Sends clients to other nodes while this one is cut off from its cluster. Each row in server/api/ chooses how, with
// RpcMethod::cut_off.
//
// In each round (server/rpc/reconnect_rounds.h), gRPC connections get a GOAWAY, so new calls use a new connection.
// Calls in flight go on, because ending a write would make its outcome unknown. The exceptions end with UNAVAILABLE:
//
//   KeepAlive: also between the rounds, so that the client can renew its lease elsewhere in time.
//   Ask, Tell: likewise, if they have a request ID. VirtualRouter does that, since it knows what was delivered.
//   Session:   at its next request (session_stream.h). For WebSockets, see server/websocket/call_multiplexer.h.
//   Connect:   likewise, but only from 5 s on, and after its calls in flight.
//   Watches:   from 5 s on.
//
// The streams of workers and subscribers end once, after 5 s. The node cannot know whether the other nodes are better
// off or down, so what it does with a new stream depends on what it could still offer:
//
//   Host:      refused while no shard is in contact, because then no actor can run here. Otherwise as Work.
//   Work:      refused, but a worker that keeps coming back has found no better node, and may stay.
//   Subscribe: as Work, but it is opened first and ended soon after, because the SDKs do not retry their first
//              subscription.
//
// The other nodes may recover while this one stays cut off. So a worker that was admitted is drained after 10 s: it
// finishes its work, and then tries them again.
#ifndef TROUPE_SERVER_GRPC_CUT_OFF_GUARD_H_
#define TROUPE_SERVER_GRPC_CUT_OFF_GUARD_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "server/grpc/tracked_calls.h"
#include "server/node/quorum_contact.h"
#include "server/rpc/reconnect_rounds.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

// Thread-safe. It must outlive the methods that it wraps.
class CutOffGuard {
 public:
  // Time is counted in calls of Update, so that a pause of this process ends no stream.
  static constexpr Duration kInterval = absl::Milliseconds(500);

  CutOffGuard(ReconnectRounds& rounds, std::function<void()> send_goaways)
      : rounds_(rounds), send_goaways_(std::move(send_goaways)) {}

  void Wrap(std::map<std::string, RpcMethod>& methods);
  // Call it once every kInterval.
  void Update(QuorumContact contact);

 private:
  class Applicant;
  struct Refusals {
    int64_t first = 0;  // as values of intervals_
    int64_t last = 0;
    int count = 0;
  };

  // Remembers the calls of a renewal or subscription, so that Update can end them.
  void Track(RpcMethod& method);
  // Returns false if the stream needs Admit.
  bool AdmitAtOnce(const std::shared_ptr<RpcCall>& call);
  bool Admit(WhenCutOff role, const std::shared_ptr<RpcCall>& call, const std::string& first_message);
  int64_t IntervalsOutOfContact();
  bool KeepsComingBack(size_t worker) TROUPE_REQUIRES(mutex_);

  ReconnectRounds& rounds_;
  const std::function<void()> send_goaways_;
  Mutex mutex_;
  QuorumContact contact_ TROUPE_GUARDED_BY(mutex_) = QuorumContact::kAtLeastHalf;
  int64_t intervals_ TROUPE_GUARDED_BY(mutex_) = 0;  // for how many in a row the node has been out of contact
  TrackedCalls renewals_ TROUPE_GUARDED_BY(mutex_);
  TrackedCalls watches_ TROUPE_GUARDED_BY(mutex_);
  TrackedCalls streams_ TROUPE_GUARDED_BY(mutex_);
  std::multimap<int64_t, std::weak_ptr<RpcCall>> leaving_ TROUPE_GUARDED_BY(mutex_);  // by when they are ended
  std::map<size_t, Refusals> refused_ TROUPE_GUARDED_BY(mutex_);  // by a hash of the address and the first message
};

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_CUT_OFF_GUARD_H_
