// One caller's connection: HTTP/2 by nghttp2, and the calls that are under way on it.
//
//   Threads: the loop's thread reads and calls handlers, with no lock held. Answers come on any thread, and are written
//            there; one lock keeps them apart.
//   Memory:  no more of a request is kept than the caller's budget allows: what is too large or too much is refused by
//            its first bytes, and the rest is dropped as it comes. A compressed message is inflated only when its
//            handler is about to get it.
#ifndef TROUPE_SERVER_RPC_RPC_CONNECTION_H_
#define TROUPE_SERVER_RPC_RPC_CONNECTION_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "actor/executor/end_of_turn.h"
#include "cluster/tls/remote_peer.h"
#include "cluster/transport/event_loop.h"
#include "server/rpc/goaway_sequence.h"
#include "server/rpc/header_guard.h"
#include "server/rpc/rpc_server.h"
#include "server/rpc/slow_reader_socket.h"

namespace troupe {

class RpcConnection final : public EventLoop::Watcher,
                            public EndOfTurnHook,
                            public std::enable_shared_from_this<RpcConnection> {
 public:
  // `tls` is null for plaintext.
  RpcConnection(int fd, std::shared_ptr<TlsStream> tls, RpcServer& server, std::shared_ptr<EventLoop> loop);
  ~RpcConnection() override;

  // Both are called on the loop's thread.
  void Begin(const std::string& first_bytes);
  void OnReady(bool readable, bool writable) override;
  // A write that waited here while the process was frozen may have been done through another node meanwhile, and be
  // forgotten already. So nothing more is taken from this connection.
  void OnStandstill() override { End(); }
  void EndOfTurn() override;

  // May be called on any thread.
  void StartParkedCalls();
  // Sends the first GOAWAY, and the final one when the client has seen that, or after `timeout`.
  void AskToReconnect(Duration timeout);
  // The same, and then drains the streams.
  void Drain(Duration timeout);
  // Whether no client call is left and none can come.
  bool Drained();
  void SayGoodbye();
  void Close();

 private:
  class Call;
  using CallPtr = std::shared_ptr<Call>;
  // A message or another event for a handler.
  struct Message {
    enum class Kind { kOpen, kData, kEnd, kDrain };
    CallPtr call;
    const RpcMethod* method;
    std::string bytes;
    Kind kind;
    bool compressed = false;
  };
  struct Callbacks;  // what nghttp2 calls while it reads or writes; all of it under mutex_

  // A connection's first answer is taken for a large one, and no read begins without room for one.
  static constexpr size_t kLargeAnswer = 1 << 20;

  // Takes in what has come, and has the handlers called. Returns false if the connection is at its end.
  bool TakeIn(std::string_view bytes);
  void Deliver(const Message& message);
  // Returns the bytes that it may have inflated.
  size_t DecompressAndDeliver(Message& message);
  // Gives a message, or the end of them, to the node's end of its stream.
  void HandToStream(const Message& message);
  // Hands messages_ to their handlers, until there are no more. Returns like TakeIn.
  bool CallHandlers();
  // Continues on another loop. Called on the thread of the present one.
  void MoveTo(std::shared_ptr<EventLoop> loop) TROUPE_REQUIRES(mutex_);
  // Runs a function on the connection's loop, even if the connection moves in the meantime.
  void RunOnLoop(void (RpcConnection::*function)(), Duration delay = absl::ZeroDuration()) TROUPE_REQUIRES(mutex_);
  void CallHandlersOrEnd();
  void ResumeHandlers();
  // The concurrent streams that the client may have, apart from those that wait.
  size_t OrdinaryStreams() const;
  // Allows the client more streams as its waiting calls grow, or it would queue its other calls behind them.
  void RaiseStreamLimit() TROUPE_REQUIRES(mutex_);
  // Whether there are calls, and all are the streams of workers.
  bool HasOnlyWorkers() const TROUPE_REQUIRES(mutex_);
  // Queues a GOAWAY ahead of the call's status, if the retry should not come to this node again.
  void ReconnectIfCutOff(const Call& call) TROUPE_REQUIRES(mutex_);
  void BeginGoaway(Duration timeout) TROUPE_REQUIRES(mutex_);
  // Queues the final GOAWAY. After Drain, it also tells the streams to drain.
  void FinishGoaway() TROUPE_REQUIRES(mutex_);
  void OnGoawayTimeout();
  // Shows the client that its large request is arriving. On a slow link, its pings wait behind that request.
  void AcknowledgeProgress() TROUPE_REQUIRES(mutex_);
  // Writes what is ready, as far as the socket takes it. Returns false if the connection is at its end.
  bool Flush() TROUPE_REQUIRES(mutex_);
  bool SendOut() TROUPE_REQUIRES(mutex_);
  // Writes, unless the loop's thread is about to. What the turns of a worker's batch answer leaves together.
  void FlushAnswer() TROUPE_REQUIRES(mutex_);
  // Looks after calls and answers that stand still, several times a second while there are any.
  void WatchSoon() TROUPE_REQUIRES(mutex_);
  void LookForStandstill();
  // Whether the client has taken nothing from the socket for too long.
  bool IsStalled(Instant now) const TROUPE_REQUIRES(mutex_);
  // Closes the socket and forgets all calls. Runs on the loop's thread.
  void End();

  const int fd_;
  const std::shared_ptr<TlsStream> tls_;
  const RemotePeer peer_;
  const Instant opened_ = EventLoop::Now();
  RpcServer& server_;
  // Changed under mutex_ by the loop's own thread, which therefore may read it without the lock.
  std::shared_ptr<EventLoop> loop_;
  const std::shared_ptr<CallBudget> server_budget_;
  const std::shared_ptr<CallBudget> server_operators_;
  const std::shared_ptr<CallBudget> server_health_;
  const std::shared_ptr<CallBudget> server_waits_;
  // Only the loop's thread touches these three.
  HeaderGuard guard_;
  std::string passed_;
  bool yielded_ = false;  // compressed messages wait for ResumeHandlers, and nothing more is read until then

  Mutex mutex_;
  CallBudget::Share budget_;
  CallBudget::Share operators_;
  CallBudget::Share health_;
  CallBudget::Share waits_;
  size_t extra_streams_ TROUPE_GUARDED_BY(mutex_) = 0;  // never lowered, which would race with the client's new calls
  nghttp2_session* session_ TROUPE_GUARDED_BY(mutex_) = nullptr;  // null when the connection has ended
  std::unordered_map<int32_t, CallPtr> calls_ TROUPE_GUARDED_BY(mutex_);
  std::vector<Message> messages_ TROUPE_GUARDED_BY(mutex_);  // for the handlers, as soon as mutex_ is free
  // Calls whose answers may be large: how many are with their handlers, and those that wait for their turn, by age.
  size_t reads_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::map<int32_t, CallPtr> waiting_reads_ TROUPE_GUARDED_BY(mutex_);
  // The bytes that the next of their answers may have, guessed from those before it.
  size_t answer_size_ TROUPE_GUARDED_BY(mutex_) = kLargeAnswer;
  std::string out_ TROUPE_GUARDED_BY(mutex_);
  size_t sent_ TROUPE_GUARDED_BY(mutex_) = 0;  // the bytes of out_ that have gone
  bool blocked_ TROUPE_GUARDED_BY(mutex_) = false;
  Instant progress_ TROUPE_GUARDED_BY(mutex_);  // the last time that the socket took something, or had to take nothing
  std::atomic<uint64_t> partial_reads_ = 0;
  bool taking_in_ TROUPE_GUARDED_BY(mutex_) = false;  // the loop's thread is about to look at messages_ and to write
  bool watched_ TROUPE_GUARDED_BY(mutex_) = false;
  bool goaway_deferred_ TROUPE_GUARDED_BY(mutex_) = false;  // until the last call ends
  bool streams_must_drain_ TROUPE_GUARDED_BY(mutex_) = false;
  // From the start of a call that allows slow readers until its last byte has left the kernel.
  std::optional<SlowReaderSocket> slow_reader_ TROUPE_GUARDED_BY(mutex_);
  GoawaySequence goaway_ TROUPE_GUARDED_BY(mutex_);
  int32_t free_call_ TROUPE_GUARDED_BY(mutex_) = 0;        // see RpcMethod::one_free_per_connection
  Call* peer_stream_ TROUPE_GUARDED_BY(mutex_) = nullptr;  // the stream between nodes, if calls_ has one
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_RPC_CONNECTION_H_
