// The calls on one connection, and what nghttp2 says of them. Only the two files of RpcConnection include this.
#ifndef TROUPE_SERVER_RPC_RPC_CALLS_H_
#define TROUPE_SERVER_RPC_RPC_CALLS_H_

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "server/rpc/header_rules.h"
#include "server/rpc/message_reader.h"
#include "server/rpc/request_head.h"
#include "server/rpc/rpc_connection.h"

namespace troupe {

// The members are guarded by the connection's mutex, unless they say otherwise.
class RpcConnection::Call final : public RpcCall, public std::enable_shared_from_this<Call> {
 public:
  Call(std::shared_ptr<RpcConnection> its_connection, int32_t its_id, Instant first_limit)
      : connection(std::move(its_connection)), id(its_id), give_up(first_limit) {}
  // A long poll counts until its handler lets go, or a caller could start any number of them by cancelling each.
  ~Call() override {
    const Held place = poll_place.value_or(Held::kCalls);
    if (const size_t calls = held[static_cast<size_t>(place)]; calls > 0) budget->Give(place, calls);
  }

  absl::Duration timeout() const override { return given_timeout; }
  bool gone() const override { return has_gone; }
  const RemotePeer& peer() const override { return connection->peer_; }
  const std::string& authorization() const override { return head.authorization(); }
  std::string_view traceparent() const override { return head.traceparent(); }
  std::string_view tracestate() const override { return head.tracestate(); }
  bool requires_leader() const override { return head.requires_leader(); }
  uint64_t partial_reads() const override { return connection->partial_reads_; }
  void Send(const google::protobuf::MessageLite& message) override;
  void SendBytes(std::string_view serialized) override;
  size_t untaken() const override { return not_taken; }
  void WhenTaken(std::function<void()> then) override;
  bool Recall() override;
  void KeepUntilOver(std::shared_ptr<void> its_work) override;
  void Finish(const absl::Status& status, const google::protobuf::MessageLite* message) override;

  bool IsHealthCheck() const { return head.path().starts_with("/grpc.health."); }
  CallBudget::Share& ChooseBudget(bool for_operators) const {
    if (IsHealthCheck()) return connection->health_;
    if (waits) return connection->waits_;
    return for_operators ? connection->operators_ : connection->budget_;
  }
  // Anybody may make these calls, and a health check holds only the name of a service. This comes after the budget,
  // whose error clients already know.
  absl::Status CheckAnonymousRequestSize() const {
    constexpr size_t kMaxBytes = size_t{2} << 10;
    return IsHealthCheck() || unadmitted ? reader.CheckStart(kMaxBytes, head.gzip()) : absl::OkStatus();
  }

  // `bytes` begin with the message's prefix.
  void SendFramed(std::string bytes);
  bool AllowsSlowReader() const { return method != nullptr && method->allows_slow_readers && status.ok(); }
  bool ResumesAfterReset() const { return method != nullptr && method->resumes_after_reset; }
  // When the caller must have taken more, counted from now.
  Instant NextTakeBy() const;
  // Whether LookAt may have something to do later.
  bool HasTimer() const { return reads || std::min({give_up, take_by, deadline}) != Instant::Never(); }
  // Decompresses one of the call's messages, within the size limit and the budget. Called without the lock.
  absl::StatusOr<std::string> Decompress(const std::string& compressed);
  // Returns request bytes to the budget before the call ends. Called without the lock.
  void ReleaseRequestBytes(size_t bytes);

  const std::shared_ptr<RpcConnection> connection;
  const int32_t id;
  std::atomic<bool> has_gone{false};
  absl::Duration given_timeout = absl::InfiniteDuration();  // fixed before a handler sees the call

  std::optional<HeaderRules> rules;  // unless nghttp2 checks the headers
  std::optional<Instant> arrived;    // until the call is in the server's MethodStats, if it has any

  RequestHead head;                   // constant once a handler sees the call
  const RpcMethod* method = nullptr;  // null while the headers come, and if the call is refused
  CallBudget::Share* budget = nullptr;
  Amounts held{};
  bool from_node = false;   // a stream between nodes, which has no budget
  bool waits = false;       // see RpcMethod::waits
  bool unadmitted = false;  // see RpcMethod::answers_refusal
  // What a long poll counts as.
  std::optional<Held> poll_place;

  // What has arrived of a call that waits for RpcServer::Open.
  struct Parked {
    std::string bytes;
    bool caller_ended = false;
  };
  std::optional<Parked> parked;

  MessageReader reader;
  bool whole = false;  // the one message of a method that takes one has come
  // A message could not be decompressed, so the later ones are dropped. Only the loop's thread touches this.
  bool undecodable = false;

  bool handed = false;  // whether any of it was passed on to its handler
  bool counted = false;
  bool reads = false;     // it is one of the connection's reads_
  Instant since;          // when it began to wait for its turn to read, or to read
  bool answered = false;  // by the handler
  bool ended = false;     // nothing more is added to `out`
  bool begun_answer = false;
  HttpStatus http_status = HttpStatus::kOk;
  absl::Status status;
  std::string out;
  size_t out_sent = 0;
  std::atomic<size_t> not_taken = 0;  // the rest of `out`
  std::optional<size_t> recalled;     // the bytes that the last message lacks
  std::function<void()> when_taken;
  Instant give_up;                     // when the rest of the message must have come
  Instant take_by = Instant::Never();  // when the answer must be taken
  // The caller's deadline. A handler that has a unary call keeps to it by itself.
  Instant deadline = Instant::Never();
  std::shared_ptr<RpcStream> stream;
  std::shared_ptr<void> work;  // see KeepUntilOver
};

struct RpcConnection::Callbacks {
  static RpcConnection& Of(void* user_data) { return *static_cast<RpcConnection*>(user_data); }
  static Call* CallOf(nghttp2_session* session, int32_t stream) {
    return static_cast<Call*>(nghttp2_session_get_stream_user_data(session, stream));
  }

  static int OnBeginHeaders(nghttp2_session* session, const nghttp2_frame* frame, void* user_data);
  static int OnHeader(nghttp2_session* session, const nghttp2_frame* frame, const uint8_t* name, size_t name_size,
                      const uint8_t* value, size_t value_size, uint8_t flags, void* user_data);
  static int OnFrame(nghttp2_session* session, const nghttp2_frame* frame, void* user_data);
  static int OnData(nghttp2_session* session, uint8_t flags, int32_t stream, const uint8_t* data, size_t size,
                    void* user_data);
  static int OnClosed(nghttp2_session* session, int32_t stream, uint32_t error, void* user_data);
  static int OnSent(nghttp2_session* session, const nghttp2_frame* frame, void* user_data);
  static ssize_t Read(nghttp2_session* session, int32_t stream, uint8_t* buffer, size_t size, uint32_t* flags,
                      nghttp2_data_source* source, void* user_data);

  static bool IsMalformed(const Call& call, const nghttp2_frame& frame);
  // The headers are whole.
  static void Begin(Call& call);
  static void BeginPeerStream(Call& call, const RpcMethod& method);
  static void Park(Call& call);
  static void Unpark(Call& call);
  static void TakeMessages(Call& call, std::string_view bytes);
  static void StartMessage(Call& call);
  static void MessageCame(Call& call);
  static void CallerEnded(Call& call);
  static void Hand(Call& call, Message::Kind kind);
  // Begins reads that wait, as far as there is room for them.
  static void BeginReads(RpcConnection& connection);
  static bool MayBeginRead(const RpcConnection& connection);
  static bool Take(Call& call, Held kind, size_t amount);
  static void Refuse(Call& call, const absl::Status& status);
  // Counts what the caller of a stream has not taken yet, with a new message. Returns false if that is too much.
  static bool CountUntaken(Call& call, size_t message_bytes);
  static void GiveBack(Call& call, Held kind, size_t at_most = SIZE_MAX);
  // Ends a call's answer, or adds to it.
  static void Answer(Call& call, std::string bytes, const std::optional<absl::Status>& end);
  static void CountEnd(Call& call, const absl::Status& status);
  static void Gone(Call& call);
  // Takes the place of a read that lasts too long, and ends a call that has waited for too long.
  static void LookAt(Call& call, Instant now);
  static void LeaveIfDone(Call& call);

  static nghttp2_session_callbacks* Make();
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_RPC_CALLS_H_
