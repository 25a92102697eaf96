// The calls of gRPC as the node's services see them: who serves a method, and how it answers. No type of gRPC or HTTP
// is in here.
#ifndef TROUPE_SERVER_RPC_RPC_CALL_H_
#define TROUPE_SERVER_RPC_RPC_CALL_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace google::protobuf {
class MessageLite;
}  // namespace google::protobuf

namespace troupe {

class EventLoop;
struct RemotePeer;

// Whether a call is for one of etcd's services.
inline bool IsEtcdPath(std::string_view path) {
  return path.starts_with("/etcdserverpb.") || path.starts_with("/v3lockpb.") || path.starts_with("/v3electionpb.");
}

// As in etcd, the header "token" outranks "authorization", which a service may have passed on from its own caller.
inline const std::string& ChooseCredential(const std::string& token, const std::string& authorization) {
  return token.empty() ? authorization : token;
}

// One call under way. Any thread may call any function. When the caller has gone, nothing happens any more.
class RpcCall {
 public:
  virtual ~RpcCall() = default;

  // The time that the caller had left when the call came; infinite if it named no deadline.
  virtual absl::Duration timeout() const = 0;
  // Whether the caller has gone, or the call has been given up.
  virtual bool gone() const = 0;
  virtual const RemotePeer& peer() const = 0;
  // The value of the request's "authorization" metadata, or for etcd's API first of "token"; empty if it has none.
  virtual const std::string& authorization() const = 0;
  // The same for "traceparent" and "tracestate". They have not been validated.
  virtual std::string_view traceparent() const { return {}; }
  virtual std::string_view tracestate() const { return {}; }
  // Whether the request has etcd's metadata "hasleader: true".
  virtual bool requires_leader() const { return false; }
  // Grows whenever the call's connection receives a part of a message that is still incomplete.
  virtual uint64_t partial_reads() const { return 0; }

  // Sends a message of a stream.
  virtual void Send(const google::protobuf::MessageLite& message) = 0;
  // The same, for a message that is already serialized.
  virtual void SendBytes(std::string_view serialized) = 0;
  // The bytes that were sent and that the caller has not taken yet.
  virtual size_t untaken() const = 0;
  // Calls back once when there are none, on the connection's thread; never, if the caller goes before. One callback at
  // a time waits.
  virtual void WhenTaken(std::function<void()> then) = 0;
  // See ClientSink::Recall.
  virtual bool Recall() { return false; }
  // Keeps `work` until the call is over, however it ends, and then releases it with no lock held. Call it at most once.
  virtual void KeepUntilOver(std::shared_ptr<void> work) = 0;
  // Ends the call, with a last message if there is one. Must be called, and only the first call counts. If the message
  // is too large for what this caller may hold, the caller gets RESOURCE_EXHAUSTED in place of it.
  virtual void Finish(const absl::Status& status, const google::protobuf::MessageLite* message = nullptr) = 0;
};

// The node's end of a stream on which both sides send any number of messages. Its functions are called on the
// connection's thread, and it is destroyed there when the call is over.
class RpcStream {
 public:
  virtual ~RpcStream() = default;
  virtual void Take(const std::string& message) = 0;
  // The caller has said all. The call goes on until somebody finishes it.
  virtual void CallerEnded() = 0;
  // The server has begun a graceful stop. The stream should finish what is in flight and then end with UNAVAILABLE.
  // Messages may still arrive. Not called for streams between nodes.
  virtual void Drain() {}
};

// A client's library buffers megabytes, and asks for more only when most of them are consumed.
inline constexpr absl::Duration kSlowReaderPatience = absl::Hours(6);

// How a call's client is moved to another node while this one is cut off. See server/grpc/cut_off_guard.h.
enum class WhenCutOff : uint8_t {
  kDefault,       // a subscription ends in a lasting outage, and any other call runs on; not for bidirectional streams
  kAwaitsQuorum,  // likewise, but it can only wait, so closing its WebSocket loses nothing
  kRenewal,       // ends at once, so that the lease can be renewed elsewhere in time
  kSession,       // a stream of SessionRequests, whose calls are each refused
  kDrain,         // a stream that ends after its calls in flight
  kActorHost,     // these three streams end once, and are then admitted only if they find no better node
  kPoolWorker,
  kSubscriber,
};

struct RpcMethod {
  enum class Kind {
    kUnary,    // one message comes, and one goes
    kWatch,    // one message comes, and many go until the caller leaves
    kAnswers,  // each message that comes is answered, and the call ends when the caller has said all
    kStream,   // `open` makes the node's end of the stream
    // Like kWatch and kUnary, for calls that mostly wait. They have their own budget, and a graceful stop ends them at
    // once with UNAVAILABLE, so their handlers may outlive the server. A subscription sends a message only when the one
    // before it is taken.
    kSubscription,
    kLongPoll
  };
  Kind kind = Kind::kUnary;
  // Those who look after the node are served from a budget of their own.
  bool for_operators = false;
  // The service fails with UNAVAILABLE or RESOURCE_EXHAUSTED only if the call has had no effect. The unary adapter
  // then adds NotApplied.
  bool atomic = false;
  // Errors carry a CallError. They may be the application's, so the unary adapter adds no retry hint.
  bool calls_actor = false;
  // Only 64 such calls of a connection are with their handlers at once, and none begins while there is no room for a
  // large answer; the others wait. So little work is done for a caller who asks for much and takes nothing.
  bool answers_may_be_large = false;
  // The error for a reply that exceeds what the caller may hold. By default it advises a retry, which suits reads only.
  absl::Status reply_dropped = absl::OkStatus();
  // The error for a request above the size limit, in place of the default.
  absl::Status request_too_large = absl::OkStatus();
  // Called on the connection's thread for each message, in their order; must be short.
  std::function<void(const std::shared_ptr<RpcCall>& call, const std::string& message)> handle = nullptr;
  std::function<std::unique_ptr<RpcStream>(const std::shared_ptr<RpcCall>& call)> open = nullptr;
  // Makes a kStream method a stream between nodes, which must be the only call on its connection. The connection moves
  // to this loop, and `open` is called there as soon as the headers arrive. No client budget or timeout applies, so the
  // stream must bound what it sends with untaken(). The loop must run until the server is closed.
  std::shared_ptr<EventLoop> peer_loop = nullptr;
  // One such call on each connection does not count against the limits on calls and watches. For the health watch that
  // a load-balancing client keeps on every connection.
  bool one_free_per_connection = false;
  // Counts a long poll or a stream as a subscription, of which a node admits many more. For those that cost as little.
  bool counts_as_subscription = false;
  // The handler sends a message only when the last one is taken, limits the number of its calls, and ends idle ones
  // when it needs their place. So a message may stay unread for kSlowReaderPatience.
  bool allows_slow_readers = false;
  // Its clients resume where they were after INTERNAL. So a stream that has ended, and whose client does not take the
  // rest, is reset with that code after a second, which frees its memory.
  bool resumes_after_reset = false;
  WhenCutOff cut_off = WhenCutOff::kDefault;
  // For a kStream method whose clients need a refusal as a message. If this accepts the admission's error, the stream
  // is opened all the same, and may send only small messages. `open` must check the caller again, and must limit the
  // number of such streams.
  bool (*answers_refusal)(const absl::Status& refusal) = nullptr;

  bool waits() const { return kind == Kind::kSubscription || kind == Kind::kLongPoll || counts_as_subscription; }
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_RPC_CALL_H_
