// Brings calls to the nodes of a cluster, each to the one that leads its shard, and sees to it that each ends.
//
//   Retries: a call is sent again, within its deadline, when its node refuses it for now, does not answer, or goes
//            away. A write has an id, so it is done once all the same. Shards forget ids after a while, so a write ends
//            after kWritesComeAgain at the latest. A node that has too much to do says when the next try makes sense.
//            An unanswered attempt stays open, since it may be waiting for a locked key, and its node gets no second.
//   Nodes:   the endpoints, and all that the nodes' answers name (see node_check.h). A call goes to the node that leads
//            its shard if that is known and the node answers; otherwise to the one that answered last, or the next that
//            can be reached. A node that is no longer named is the last resort. A discovered node is connected in the
//            background, and gets calls once it is ready.
//   Threads: any. The sessions have one thread of their own, on which calls end. It starts with the first call.
//
// Read next: tries.cc (which node gets a call, and what follows then), node_stream.h.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_SESSIONS_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_SESSIONS_H_

#include <grpcpp/alarm.h>

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "clients/cpp/client_target.h"
#include "clients/cpp/internal/calls/failover_policy.h"
#include "clients/cpp/internal/calls/write_ids.h"
#include "clients/cpp/internal/connections/channel_factory.h"
#include "clients/cpp/internal/connections/node_stream.h"

namespace troupe {

class Sessions {
 public:
  using Call = kv::v1::SessionRequest::Call;
  using Answer = kv::v1::SessionResponse::Answer;
  using Done = absl::AnyInvocable<void(absl::StatusOr<Answer>)>;

  // More calls at once get kResourceExhausted.
  static constexpr size_t kMaxCalls = 1 << 16;

  explicit Sessions(const ClientTarget& target);
  // Ends all calls with kCancelled.
  ~Sessions();

  WriteIds& ids() { return ids_; }

  // Gives a write its request ID. `slot` is that of the call's key. `done` must not block.
  void Begin(Call call, uint16_t slot, Duration timeout, Done done);
  // The address of the node that leads the slot, as far as is known; otherwise empty.
  std::string LeaderOf(uint16_t slot);

  // Ends the calls under way with kCancelled.
  void CancelCalls();
  // Waits until no call is under way, and all have been told. Returns false after the timeout.
  bool AwaitNone(Duration timeout);
  // The nodes that are known.
  std::vector<std::string> Addresses();
  // Who must answer at one of these addresses; none for an endpoint.
  std::optional<kv::v1::Routes::Identity> ExpectedAt(const std::string& address);
  // Learns the cluster's nodes in the background, unless that was done recently. Calls about keys do not need it.
  void RefreshNodes();
  const std::shared_ptr<ChannelFactory>& channels() const { return channels_; }

 private:
  // Whether a stream leads to the expected node. It carries calls only after kPassed.
  enum class Check : uint8_t { kPending, kPassed, kFailed };
  struct Node {
    std::string address;
    bool endpoint = false;
    kv::v1::Routes::Identity identity;  // from the latest routes that listed it
    Check check = Check::kPending;
    std::unique_ptr<NodeStream> stream;  // null until the node is needed
    bool open = false;
    bool writing = false;
    bool reconnecting = false;    // the stream was cancelled because the TLS files or the cluster have changed
    std::deque<uint64_t> outbox;  // calls that are to be sent
    size_t calls = 0;             // those that were sent and are not answered; among them are
    size_t writes = 0;
    Instant heard;   // when the node said something last
    Instant failed;  // when it could not be reached, and why
    std::string failure;
    Instant avoid_until;  // other nodes are better until then
    Duration avoid_for;
    bool named = false;         // whether any routes have listed it
    bool left = false;          // whether the latest routes no longer do
    bool wanted = false;        // it should connect, even without a call
    bool closed_early = false;  // after its last failure, a new connection may succeed
    bool retired = false;       // see retired_

    bool ready() const { return open && check == Check::kPassed; }
  };
  struct Leader {
    Node* node = nullptr;
    uint64_t term = 0;
  };
  struct UnderWay {
    Call call;
    std::unique_ptr<const WriteIds::Id> id;  // null for a read
    size_t bytes = 0;
    bool writes = false;
    uint16_t slot = 0;
    Instant begun, deadline;
    Done done;
    Node* node = nullptr;  // that has it, or will get it
    Instant assigned;      // when it was given to that node
    Instant connect_by;    // when to give up that node's connection
    Instant round_began;   // nodes that have failed since then count as tried
    ReconnectPauses reconnects;
    Instant look_at;           // when to see whether the node still answers, or when to try again without a node
    Duration patience;         // with a node that is silent
    RetryBackoff backoff;      // after "too much to do"
    bool maybe_done = false;   // a node may have done it without telling
    bool partly_done = false;  // some writes of the batch are done
    std::string asked;         // the address of the last node that got it
    absl::Status last_error;
    absl::InlinedVector<const Node*, 2> open_at;  // the nodes that got it and have not answered

    bool IsOpenAt(const Node* at) const;
    void CloseAt(const Node* at);
    // A later attempt might not be answered in time, which would make the outcome of a write unknown.
    Instant LastStart() const;
    bool may_have_written() const { return writes && (maybe_done || partly_done || !open_at.empty()); }
  };
  struct Sent {
    uint64_t call = 0;
    Node* node = nullptr;
    bool writes = false;
  };
  using Ended = std::vector<std::pair<Done, absl::StatusOr<Answer>>>;
  using Calls = std::unordered_map<uint64_t, UnderWay>;

  // Null for a read.
  static kv::v1::RequestId* IdFieldOf(Call& call);
  void Run();
  void Take(const NodeStream::Tag& tag, bool ok, Ended& ended) TROUPE_REQUIRES(mutex_);
  void BeginCheck(Node& node) TROUPE_REQUIRES(mutex_);
  void TakeMessage(Node& node, kv::v1::SessionResponse& message, Ended& ended) TROUPE_REQUIRES(mutex_);
  void TakeRoutes(const Node& sender, const kv::v1::Routes& routes) TROUPE_REQUIRES(mutex_);
  // Stops using the discovered nodes if the routes are those of another cluster, as after a restore.
  void ForgetOtherCluster(const kv::v1::Routes& routes) TROUPE_REQUIRES(mutex_);
  void LookAtCalls(Instant now, Ended& ended) TROUPE_REQUIRES(mutex_);
  // Returns whether the call goes on.
  bool LookAt(uint64_t id, UnderWay& call, Instant now) TROUPE_REQUIRES(mutex_);
  // The same for a call whose node is still connecting.
  bool LookAtConnecting(uint64_t id, UnderWay& call, Instant now) TROUPE_REQUIRES(mutex_);
  // Gives an endpoint a new connection if its node has asked for that and leaves calls waiting.
  void RetireIfSentAway(std::unique_ptr<Node>& node, Instant now) TROUPE_REQUIRES(mutex_);
  Node* OwnerOf(const NodeStream* stream) TROUPE_REQUIRES(mutex_);
  Node* FindNode(const std::string& address) TROUPE_REQUIRES(mutex_);
  Node& NodeAt(const std::string& address) TROUPE_REQUIRES(mutex_);
  // The node that should get the call; null if none can be reached.
  Node* Choose(const UnderWay& call, Instant now) TROUPE_REQUIRES(mutex_);
  // Gives the call to a node. Returns false if that makes no sense any more.
  bool Assign(uint64_t id, UnderWay& call, Instant now) TROUPE_REQUIRES(mutex_);
  // Whether the call goes on, with a retry or with the attempts that are open at other nodes.
  bool MayTryAgain(UnderWay& call, const absl::Status& error, Instant now) TROUPE_REQUIRES(mutex_);
  // Whether the call is sent again for the sake of writes that were refused for now, or because of their ID.
  bool MayTryRestAgain(UnderWay& call, kv::v1::BatchWriteResponse& response, Instant now) TROUPE_REQUIRES(mutex_);
  // For a call that no attempt has applied, and whose ID a copy of the client has used.
  void RetryUnderNewId(UnderWay& call, Instant now) TROUPE_REQUIRES(mutex_);
  static void Failed(Node& node, std::string why, Instant now);
  void Lost(Node& node, Ended& ended) TROUPE_REQUIRES(mutex_);
  // Handles a call whose node has ended the stream with `why`. Returns the call's result, or none if it goes on.
  std::optional<absl::Status> AfterStreamEnd(uint64_t id, UnderWay& call, const absl::Status& why, bool turned_away,
                                             Instant now) TROUPE_REQUIRES(mutex_);
  void Send(Node& node) TROUPE_REQUIRES(mutex_);
  void SendAll() TROUPE_REQUIRES(mutex_);
  absl::Status WhyNoAnswer(const UnderWay& call) TROUPE_REQUIRES(mutex_);
  // Adds the diagnosis of failed TLS handshakes to "no node answers". It may block, so it runs without the lock.
  absl::Status ExplainNoAnswer(const absl::Status& status);
  void End(Calls::iterator call, absl::StatusOr<Answer> answer, Ended& ended) TROUPE_REQUIRES(mutex_);
  // Calls back those that have ended.
  void Tell(Ended& ended);

  const bool endpoints_only_;
  const std::shared_ptr<ChannelFactory> channels_;
  WriteIds ids_;
  // This and `wake_` start gRPC, so they wait for the first call, like the thread. A fork before that is harmless.
  std::optional<grpc::CompletionQueue> queue_;

  Mutex mutex_;
  CondVar none_under_way_;
  std::vector<std::unique_ptr<Node>> nodes_ TROUPE_GUARDED_BY(mutex_);  // the endpoints come first
  // Former connections of endpoints. They stay until their calls are answered, so that the outcome of writes is known.
  std::vector<std::unique_ptr<Node>> retired_ TROUPE_GUARDED_BY(mutex_);
  Node* answered_last_ TROUPE_GUARDED_BY(mutex_) = nullptr;
  std::map<uint16_t, Leader> leaders_ TROUPE_GUARDED_BY(mutex_);  // by a shard's last slot
  Calls calls_ TROUPE_GUARDED_BY(mutex_);
  size_t telling_ TROUPE_GUARDED_BY(mutex_) = 0;  // those that have ended and were not called back yet
  uint64_t last_call_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::unordered_map<uint64_t, Sent> sent_ TROUPE_GUARDED_BY(mutex_);  // by the id on the wire
  uint64_t last_sent_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::vector<std::unique_ptr<NodeStream>> ending_ TROUPE_GUARDED_BY(mutex_);
  Instant next_look_ TROUPE_GUARDED_BY(mutex_);
  Instant next_refresh_ TROUPE_GUARDED_BY(mutex_);
  Instant last_begun_ TROUPE_GUARDED_BY(mutex_);
  bool sleeps_ TROUPE_GUARDED_BY(mutex_) = false;  // the thread looks at no clock
  bool stopping_ TROUPE_GUARDED_BY(mutex_) = false;
  std::optional<grpc::Alarm> wake_;

  std::thread thread_;  // the last member, since it uses the others
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_SESSIONS_H_
