// The calls of one authenticated WebSocket: turns the client's frames into calls, and their responses into frames. It
// has no socket and no clock.
//
// A WebSocket has no GOAWAY, so a node that is cut off (server/rpc/reconnect_rounds.h) closes it: after a round, if a
// call starts or waits for a quorum, and whenever a call has failed.
//
// Health checks and operators' calls do not close it. New calls that need a quorum get at most 1 s, except long polls.
// In the first 5 s, only reads, watches and calls that wait for a quorum are ended, except to move a KeepAlive.
#ifndef TROUPE_SERVER_WEBSOCKET_CALL_MULTIPLEXER_H_
#define TROUPE_SERVER_WEBSOCKET_CALL_MULTIPLEXER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actor/base/time.h"
#include "server/websocket/json_frames.h"
#include "server/websocket/websocket_call.h"
#include "server/websocket/websocket_methods.h"

namespace troupe {

// One thread uses it, and handlers are called there. Its destructor abandons all calls.
class CallMultiplexer {
 public:
  static constexpr size_t kMaxCalls = 1024;
  static constexpr size_t kWindowBytes = 256 << 10;
  // A stream is cancelled if its client leaves the window full for this long. A message of several windows gets this
  // time for each, since a browser can report nothing before it has all of it.
  static constexpr Duration kStreamStall = absl::Seconds(30);

  CallMultiplexer(const WebSocketMethods& methods, std::shared_ptr<WebSocketCaller> caller)
      : methods_(methods), caller_(std::move(caller)) {}
  ~CallMultiplexer();
  CallMultiplexer(const CallMultiplexer&) = delete;
  CallMultiplexer& operator=(const CallMultiplexer&) = delete;

  // After an error the connection must close: kResourceExhausted if the client reads too little, else kInvalidArgument.
  absl::Status Receive(JsonFrame frame, Instant now);
  // Returns frames until they exceed `bytes`, taking turns among the calls. Call it only when the previous ones have
  // been written, since they count against the budget until then, and again while has_output().
  std::vector<std::string> TakeFrames(size_t bytes, Instant now);
  bool has_output() const { return !ready_.empty() || !refusals_.empty(); }
  // To be called several times a second.
  void CheckDeadlines(Instant now);

  // For a graceful stop: refuses new calls, and ends streams and calls that mostly wait.
  void Drain();
  // Gives every call a status now. A write that has finished keeps its result.
  void CutOff();
  // Whether the connection should close, because the node is cut off.
  bool must_reconnect() const { return must_reconnect_; }
  bool idle() const { return calls_.empty() && refusals_.empty(); }

  WebSocketCaller& caller() const { return *caller_; }

 private:
  struct OpenCall {
    const WebSocketMethods::Method* method = nullptr;
    std::shared_ptr<WebSocketCall> call;
    std::unique_ptr<RpcStream> stream;
    Instant deadline = Instant::Never();
    bool client_ended = false;
    bool awaits_quorum = false;          // without one, it would stay until its deadline
    bool queued = false;                 // it is in ready_
    std::optional<Instant> read_since;   // set while it counts in reads_
    uint64_t taken = 0;                  // as the client has reported
    std::vector<uint64_t> untaken_ends;  // `sent_bytes` after each frame that is not taken yet
    uint64_t sent_bytes = 0;
    uint64_t taken_bytes = 0;
    Instant window_moved;

    bool window_open() const { return sent_bytes - taken_bytes < kWindowBytes; }
  };
  using Calls = std::map<uint64_t, OpenCall>;

  absl::Status Start(JsonFrame frame, Instant now);
  // Ends all calls and the connection, for the sake of a call of this method. With `at_any_cost`, even workers'
  // streams.
  void SendAwayFor(const WebSocketMethods::Method& method, bool at_any_cost);
  absl::Status Continue(Calls::iterator entry, const JsonFrame& frame, Instant now);
  absl::Status Acknowledge(Calls::iterator entry, uint64_t taken, Instant now);
  void Begin(OpenCall& open, const std::string& request, Instant now) const;
  bool MayBeginRead() const;
  void BeginReads(Instant now);
  void Enqueue(Calls::iterator entry);
  // Returns an empty text if the call has no frame to send.
  std::string NextFrame(Calls::iterator entry, Instant now);
  void Fail(OpenCall& open, const absl::Status& status);
  // Sends the status in place of all that the call has queued.
  void Abort(Calls::iterator entry, const absl::Status& status);
  void QueueRefusal(uint64_t id, const absl::Status& status);
  absl::Status ChargeRefusals();
  void Remove(Calls::iterator entry);

  const WebSocketMethods& methods_;
  const std::shared_ptr<WebSocketCaller> caller_;
  Calls calls_;
  uint64_t last_id_ = 0;
  std::deque<uint64_t> ready_;
  // Frames that end calls which are not in calls_.
  std::vector<std::string> refusals_;
  size_t refusal_bytes_ = 0;
  size_t charged_refusal_bytes_ = 0;
  Amounts being_written_{};
  // The requests that wait for their turn. See RpcMethod::answers_may_be_large.
  std::map<uint64_t, std::string> waiting_reads_;
  size_t reads_ = 0;
  bool draining_ = false;
  const uint64_t opened_in_round_ = methods_.reconnect_rounds().current();
  bool must_reconnect_ = false;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_WEBSOCKET_CALL_MULTIPLEXER_H_
