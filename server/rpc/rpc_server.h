// A server of gRPC calls over HTTP/2. The front door of this room.
//
// It is our own, on nghttp2, because Debian's gRPC cannot keep what this node promises: it takes a message of any size
// into memory before it looks at the limit, unpacks what is compressed first, knows no limits for one caller, and gives
// up accepting when descriptors run out. It also cost a quarter of all CPU time of three busy nodes.
//
// The way of a call: node_port.h hands the connection over; rpc_connection.h reads it, on the thread of its loop, and
// calls the method's handler with each message; the answer is written to the connection by the thread that has it.
//
// Read next: rpc_call.h, rpc_connection.h, call_budget.h.
#ifndef TROUPE_SERVER_RPC_RPC_SERVER_H_
#define TROUPE_SERVER_RPC_RPC_SERVER_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "cluster/transport/accepted_connection.h"
#include "cluster/transport/event_loop.h"
#include "server/rpc/call_budget.h"
#include "server/rpc/cluster_names.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

class MethodStats;
class RpcConnection;

struct RpcLimits {
  size_t message_bytes = 4 << 20;
  size_t metadata_bytes = 16 << 10;
  // What all callers may hold at once, and those who look after the node besides. No connection gets more than an
  // eighth.
  Amounts held = {4096, 128 << 20, 256 << 20, 512 << 20, 128};
  Amounts held_for_operators = {1024, 4 << 20, 64 << 20, 64 << 20, 1024};
  // A request must be whole after this time. Progress extends it, and the next one (transfer_deadline.h).
  absl::Duration request_patience = absl::Seconds(30);
  // An answer must be taken so long after the call's deadline, and a connection must take something in this time.
  absl::Duration answer_patience = absl::Seconds(30);
  // How long a call waits for RpcServer::Open. A write that waited longer may have left the deduplication table.
  absl::Duration open_timeout = EventLoop::kStandstill;
  // For streams between nodes.
  size_t peer_message_bytes = (4 << 20) + (64 << 10);
  size_t peer_streams = 8192;
  // What a connection may get of `held` even if that is more than an eighth. For nodes with little memory.
  Amounts min_connection_share = {};
  // Calls that mostly wait (RpcMethod::waits). They are shared out like `held`, and may hold as many bytes again.
  size_t subscriptions = 65'536;
  size_t long_polls = 8192;
};

// Thread-safe.
class RpcServer {
 public:
  // Whether a call of an unknown method fails, or waits for Open.
  enum class Methods { kComplete, kMoreToCome };

  // `methods` have names such as "/troupe.kv.v1.KvService/Get".
  RpcServer(RpcLimits limits, std::map<std::string, RpcMethod> methods, Methods state = Methods::kComplete);
  // Close must have been called, and no unary call may still be with its handler.
  ~RpcServer();

  // Adds the remaining methods, and starts the calls that waited for them. Call it once, after kMoreToCome.
  void Open(std::map<std::string, RpcMethod> methods);

  // From now on, responses name the cluster, and a call that names another is refused. Call it at most once.
  // While `hidden` returns true, they do not name it, so that no new client takes it for its own. `origin` gives
  // ClusterNames::origin.
  void SetIdentity(std::string cluster_id, std::string node_name, std::function<bool()> hidden,
                   std::function<std::string()> origin);
  // What responses name now.
  ClusterNames cluster() const {
    return has_identity_ && !cluster_hidden_() ? ClusterNames{cluster_id_, cluster_origin_()} : ClusterNames();
  }

  // Until Open, calls go to these methods instead of waiting. The one named "" must be there, and gets those of all
  // other names. Call it at most once.
  void ServeUntilOpen(std::map<std::string, RpcMethod> methods);

  // The hooks must be set before the first connection. They run under a connection's lock, so they must be short
  // and must not use an RpcCall. `path` is the caller's text, and may name no method.
  using Admission =
      std::function<absl::Status(const std::string& path, const RemotePeer& peer, const std::string& authorization)>;
  using RefusalObserver = std::function<void(const std::string& path, absl::StatusCode code)>;
  // Sees every call when its headers are complete, before it takes any budget, and again if it has waited for Open. An
  // error finishes the call.
  void SetAdmission(Admission admission) { admission_ = std::move(admission); }
  // Sees every call that the server ends by itself, also for an error of the admission.
  void SetRefusalObserver(RefusalObserver observer) { refusal_observer_ = std::move(observer); }
  // Replaces each error before it is sent, for clients that expect other errors than the server's own.
  using ErrorTranslation = absl::Status (*)(const absl::Status& error);
  void SetErrorTranslation(ErrorTranslation translation) { translate_ = translation; }
  // Counts each call when it ends, whoever ends it. If its caller leaves first, a unary call counts with its handler's
  // status, and any other as CANCELLED. `stats` must outlive the server.
  void SetStats(MethodStats& stats) { stats_ = &stats; }
  // Serves requests whose :authority is not a host and port. See header_rules.h.
  void AcceptAnyAuthority() { any_authority_ = true; }

  // Takes over the socket of a caller, which has said `first_bytes`. Must be called on the loop's thread.
  void Serve(int fd, const std::string& first_bytes, std::shared_ptr<EventLoop> loop);
  void Serve(AcceptedConnection accepted, std::shared_ptr<EventLoop> loop);

  // The highest usage of the limits on the number of calls and streams.
  size_t PercentOfCallsUsed() const;
  // The calls that were refused since their callers held too much.
  uint64_t refused_as_too_much() const { return refused_as_too_much_; }

  // Tells clients to make their next calls on new connections. Their calls and streams in flight go on.
  void AskToReconnect();
  // While this is set, a client is also told so when one of its calls fails (reconnect_rounds.h).
  void SetCutOff(bool cut_off) { cut_off_ = cut_off; }

  // Stops gracefully: takes no new connections, and tells clients to go elsewhere (goaway_sequence.h). The calls that
  // they have already sent are served, and streams are drained (RpcStream::Drain). Returns when no client call is left,
  // or after `timeout`. Streams between nodes go on until Close.
  void Drain(absl::Duration timeout);
  // Unary calls that arrive from now on are refused.
  void StartRefusing() { refusing_ = true; }
  // Waits until no unary call is under way. Returns false after the timeout.
  [[nodiscard]] bool AwaitNone(absl::Duration timeout);
  // Tells all callers that the server goes, and that calls which it has not begun are not done. Gives them `patience`
  // to hang up. Then ends what is left, with CANCELLED if it may have written and otherwise with UNAVAILABLE, and
  // closes all connections. All streams are destroyed when it returns.
  void Close(absl::Duration patience);

 private:
  friend class RpcConnection;

  std::set<std::shared_ptr<RpcConnection>> Connections();
  absl::Status Admit(const std::string& path, const RpcCall& call) const;
  void ReportRefusal(const std::string& path, absl::StatusCode code) const;
  absl::Status Translated(const absl::Status& status) const {
    return status.ok() || translate_ == nullptr ? status : translate_(status);
  }
  absl::Status CheckCluster(const std::string& meant) const;

  const RpcLimits limits_;
  const std::map<std::string, RpcMethod> methods_;
  std::map<std::string, RpcMethod> later_methods_;  // constant once open_ is set
  Admission admission_;
  RefusalObserver refusal_observer_;
  ErrorTranslation translate_ = nullptr;
  MethodStats* stats_ = nullptr;
  bool any_authority_ = false;
  std::atomic<bool> open_;
  std::map<std::string, RpcMethod> interim_methods_;  // constant once has_interim_ is set
  std::atomic<bool> has_interim_{false};
  std::string cluster_id_, node_name_;           // constant once has_identity_ is set
  std::function<bool()> cluster_hidden_;         // likewise
  std::function<std::string()> cluster_origin_;  // likewise
  std::atomic<bool> has_identity_{false};
  // Shared with the connections, which live as long as a handler holds one of their calls.
  const std::shared_ptr<CallBudget> budget_;
  const std::shared_ptr<CallBudget> operators_;
  // Anybody may make health checks, so they must not use the operators' budget. Theirs has the same size.
  const std::shared_ptr<CallBudget> health_;
  const std::shared_ptr<CallBudget> waits_;  // counts subscriptions as watches, and long polls as calls
  std::atomic<size_t> peer_streams_{0};
  std::atomic<bool> refusing_{false};
  std::atomic<bool> cut_off_{false};
  std::atomic<uint64_t> refused_as_too_much_{0};

  Mutex mutex_;
  CondVar changed_;
  bool closed_ TROUPE_GUARDED_BY(mutex_) = false;
  int unary_calls_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::set<std::shared_ptr<RpcConnection>> connections_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_RPC_SERVER_H_
