// One lane of this node: its links to peers, each with at most one stream in use, and the rules by which streams come
// and go.
//
// A stream is a connection (lane_connection.h). It begins with a hello from the end that dialled. The other end accepts
// the stream with a hello of its own, and may send frames with it. Until then only the first hello has been sent, so a
// stream that is not accepted costs no frame.
//
// The hello of a node that is not known yet is checked first: this node asks at the address that the hello names who
// answers there. If it is another node, the stream is refused, and both sides log why. If nobody answers, the stream is
// used as long as no other node has one under that address.
//
// A peer whose host name leads nowhere is dialled at the IP address of its last connection (peer_locations.h). After a
// failed dial, the control lane also asks one of the connected peers at which IP address it has that peer.
//
// With TLS, each end first checks that the other's certificate is for the name in its hello (peer_check.h).
//
// Two nodes may dial each other at once: then a peer's stream comes in while this node dials the peer, and one of the
// two streams gives way. If this node has the larger address, its own stream gives way at once. If it has the smaller
// one, it holds the peer's stream for kCrossing: if the dials have crossed, the peer closes that stream as soon as ours
// arrives. If the peer does not, it knows nothing of our stream (it restarted, or it cannot be reached from here), and
// then its stream replaces ours. A peer's stream always replaces one that the same peer dialled before. Frames that
// wait go over to the stream that replaces the other. Frames that were written may be lost, and OnLost says so.
#ifndef TROUPE_CLUSTER_TRANSPORT_LANE_LINKS_H_
#define TROUPE_CLUSTER_TRANSPORT_LANE_LINKS_H_

#include <cstdint>
#include <deque>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/base/log_limit.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "actor/executor/end_of_turn.h"
#include "cluster/tls/tls_mode.h"
#include "cluster/transport/event_loop.h"
#include "cluster/transport/lane_connection.h"
#include "cluster/transport/lane_dial.h"
#include "cluster/transport/lane_hello.h"
#include "cluster/transport/lane_queue.h"
#include "cluster/transport/lane_stats.h"
#include "cluster/transport/peer_locations.h"
#include "cluster/transport/transport.h"

namespace troupe {

//   Threads: any thread may call Send, Append, Disconnect and Stop. Callbacks come one at a time, on the loop's thread
//            or the dialer's, and may call Send and Disconnect.
class LaneLinks {
 public:
  // The loop's thread must have ended before this object is destroyed.
  LaneLinks(Lane lane, std::shared_ptr<EventLoop> loop, std::shared_ptr<ProvenRuns> proven,
            std::shared_ptr<PeerLocations> locations);
  ~LaneLinks();

  // Dials with `dialer` instead of the TCP framing. Must be called before Start.
  void SetDialer(std::unique_ptr<LaneDialer> dialer) { dialer_ = std::move(dialer); }
  // Must be called before Start.
  void SetTls(std::shared_ptr<const TlsContext> tls) { tls_ = std::move(tls); }
  // Must be called before Start.
  void SetMaxQueuedBytes(size_t bytes) { queue_limits_.max_bytes = bytes; }

  // `self` is what this node says of itself.
  void Start(LaneHello self, FrameReceiver& receiver);
  // Closes all streams and waits until they are gone; no callback comes afterwards. Must not be called on the loop's
  // thread.
  void Stop();

  // Takes over the connection of a peer that has dialled this lane. Called on the loop's thread.
  void Accept(std::shared_ptr<LaneConnection> connection);

  absl::StatusOr<uint64_t> Send(const std::string& peer, std::string frame);
  bool Append(const std::string& peer, uint64_t frame, std::string_view bytes);
  void Disconnect(const std::string& peer);
  LaneStats Stats() const;
  std::string WhyUnreached(const std::string& peer) const;
  // If the last dial of `peer` has failed, dials again once the backoff allows it, and returns why that dial failed.
  std::string RedialIfFailed(const std::string& peer);

 private:
  static constexpr Duration kMinRedial = absl::Milliseconds(100);

  enum class Phase {
    kDialling,  // ours, until the peer's hello
    kGreeting,  // a peer's, until its hello
    kDoubted,   // a peer's, while this node asks who is at its address
    kAsking,    // ours, to ask just that
    kLocating,  // ours, to ask a peer where another one is
    kHeld,      // a peer's, while it is not known whether it has crossed ours
    kOpen,      // the link's stream, in use
    kClosing,   // not in use; at most a farewell is under way on it
  };

  struct Stream final : public LaneConnection::Listener,
                        public EndOfTurnHook,
                        public std::enable_shared_from_this<Stream> {
    Stream(LaneLinks& owner, bool from_here) : links(owner), dialled(from_here) {}
    void OnMessages(std::vector<LaneMessage>& messages) override { links.OnMessages(shared_from_this(), messages); }
    void OnWritable() override { links.OnWritable(shared_from_this()); }
    void OnEnd(const absl::Status& status) override { links.OnEnd(shared_from_this(), status); }
    void EndOfTurn() override { links.WriteWhatWaits(shared_from_this()); }

    LaneLinks& links;
    const bool dialled;
    bool untrusted = false;  // accepted without the credentials of a node, so it can only get a farewell
    Phase phase = Phase::kGreeting;
    // The stream's key in links_: the address that was dialled, or, for a peer's stream, the one in its hello; empty
    // until then.
    std::string link;
    // The peer's own name for its address, which may differ from what was dialled (localhost).
    std::string peer;
    LaneHello hello;                  // the peer's
    std::shared_ptr<Stream> doubted;  // the stream for which this one asks
    std::string sought;               // the peer whose location this one asks for
    // The IP:port that was dialled in place of the name in `link`.
    std::optional<std::string> detour;
    std::shared_ptr<LaneDial> dial;
    Duration dial_timeout;
    // Null until a dial is answered. Whoever has set `writing` writes.
    std::shared_ptr<LaneConnection> connection;
    bool writing = false;
    bool write_soon = false;  // somebody will call WriteWhatWaits
    std::vector<LaneQueue::Frame> out;
    bool gone = false;
    uint64_t last_written = 0;
    std::optional<FrameLoss> loss;
    std::string reason;  // why the stream ended
  };

  using StreamPtr = std::shared_ptr<Stream>;

  struct Link {
    explicit Link(const LaneQueue::Limits& limits) : waiting(limits) {}

    // The stream that is dialling or open. When there is none, no frame waits.
    StreamPtr stream;
    StreamPtr held;
    LaneQueue waiting;
    // After a failed dial: the time before which there is no other, and the reason of the failure.
    Instant redial_at = Instant::FromNanos(std::numeric_limits<int64_t>::min());
    Duration redial_after = kMinRedial;
    std::string failure;
  };

  // The address at which a dial has found a peer that calls it otherwise. The peer's own name may lead nowhere from
  // here, or it may have moved: dials try the two in turns until one is answered.
  struct Way {
    std::string address;
    bool in_use = true;
  };

  void OnMessages(const StreamPtr& stream, std::vector<LaneMessage>& messages);
  void OnWritable(const StreamPtr& stream);
  // These run on the loop's thread.
  void OnDialled(const StreamPtr& stream, std::shared_ptr<LaneConnection> connection,
                 std::vector<LaneMessage>& messages);
  void OnEnd(const StreamPtr& stream, const absl::Status& status);
  void OnTimer(const StreamPtr& stream, Phase phase);
  // Forgets a stream that is closed, and tells of its losses.
  void Finish(const StreamPtr& stream);

  // Writes what the stream has taken out, and what comes meanwhile. Only whoever has set `writing` may call it.
  // Has what waits written when the sender has sent all that it has to send now: at the end of a worker's batch, or of
  // a loop's round. Returns false if the sender is neither, and must write at once.
  static bool WriteLater(const StreamPtr& stream);
  void WriteWhatWaits(const StreamPtr& stream);
  void Write(const StreamPtr& stream);
  // Takes out what the stream writes next, and sets `writing`. Returns false if there is nothing to write now.
  bool BeginWrite(Stream& stream) TROUPE_REQUIRES(mutex_);
  // Lets the loop's thread write what the connection holds already, and the frames that wait.
  void WriteSoon(Stream& stream) TROUPE_REQUIRES(mutex_);

  // Keeps an untrusted stream from taking the places of peers, or much memory.
  void LimitUntrusted(const StreamPtr& stream) TROUPE_REQUIRES(mutex_);
  void Dial(const std::string& peer, Link& link) TROUPE_REQUIRES(mutex_);
  // Connects a stream of ours to the peer in its `link`, wherever that is most likely to answer.
  void ConnectToPeer(const StreamPtr& stream, LaneDialer* dialer, LaneMessage first) TROUPE_REQUIRES(mutex_);
  void Connect(const StreamPtr& stream, const std::string& host_port, LaneDial::Options options, LaneMessage first)
      TROUPE_REQUIRES(mutex_);
  // Checks a message by the rules, and handles all but frames. Returns false if the stream is closed.
  bool Take(const StreamPtr& stream, const LaneMessage& message) TROUPE_REQUIRES(mutex_);
  // Closes the stream and returns false unless its connection may speak for the node in its hello.
  bool Authenticate(const StreamPtr& stream) TROUPE_REQUIRES(mutex_);
  void AnswerWho(const StreamPtr& stream, const std::string& question) TROUPE_REQUIRES(mutex_);
  // Asks a connected peer where `sought` is, if this is the control lane and `sought` may have moved.
  void Locate(const std::string& sought) TROUPE_REQUIRES(mutex_);
  // The other end of that question: the IP address, if this lane has a connection with `sought`.
  std::optional<std::string> LocationFor(const RemotePeer& asker, const std::string& sought) const
      TROUPE_REQUIRES(mutex_);
  // Like FindOrAdd, for a frame to `address`. Gossip keeps calling a seed that is only another name for a connected
  // peer. A new stream for that name would replace the peer's, and lose the frames that are under way.
  Link* LinkFor(const std::string& address) TROUPE_REQUIRES(mutex_);
  // The stream in use on which the node that advertises `peer` has answered; null if there is none.
  const Stream* OpenStreamOf(const std::string& peer) const TROUPE_REQUIRES(mutex_);
  // The peer has accepted our stream.
  void Opened(const StreamPtr& stream) TROUPE_REQUIRES(mutex_);
  // A peer has said hello on a stream that it dialled.
  void Greet(const StreamPtr& stream) TROUPE_REQUIRES(mutex_);
  // Asks who is at the address that the stream's hello names.
  void Ask(const StreamPtr& stream) TROUPE_REQUIRES(mutex_);
  // `answer` came from there; null if nobody answered, for this reason.
  void Answered(const StreamPtr& stream, const LaneHello* answer, const std::string& reason) TROUPE_REQUIRES(mutex_);
  void Refuse(const StreamPtr& stream, const std::string& why) TROUPE_REQUIRES(mutex_);
  // The peer is who it says, as far as can be known.
  void Admit(const StreamPtr& stream) TROUPE_REQUIRES(mutex_);
  // Makes a peer's stream the link's.
  void Adopt(Link& link, const StreamPtr& stream) TROUPE_REQUIRES(mutex_);
  // Breaks the stream. After a dial that failed there is no other for a while.
  void Fail(const StreamPtr& stream, const std::string& reason, const std::string& farewell = "")
      TROUPE_REQUIRES(mutex_);
  // Takes a stream out of use, and drops the frames that wait for it unless another stream is at hand.
  void Break(const StreamPtr& stream, const std::string& reason, const std::string& farewell = "")
      TROUPE_REQUIRES(mutex_);
  // Notes what OnLost will say when the stream has finished. `dropped` is the queue that is lost with the stream, or
  // null.
  void NoteLoss(Stream& stream, const LaneQueue* dropped) TROUPE_REQUIRES(mutex_);
  void Junk(const StreamPtr& stream, const std::string& what) TROUPE_REQUIRES(mutex_);
  // Closes the connection, after a farewell if there is one and it can be said at once.
  void Close(const StreamPtr& stream, const std::string& farewell = "") TROUPE_REQUIRES(mutex_);
  void SetPhase(Stream& stream, Phase phase) TROUPE_REQUIRES(mutex_);
  // Limits the stream's present phase.
  void SetTimer(const StreamPtr& stream, Duration after) TROUPE_REQUIRES(mutex_);
  // Returns null when there are too many peers.
  Link* FindOrAdd(const std::string& peer) TROUPE_REQUIRES(mutex_);
  void Forget(std::map<std::string, Link>::iterator link) TROUPE_REQUIRES(mutex_);

  TlsMode tls_mode() const;
  // Doubles a timeout for the round trips of TLS.
  Duration WithHandshakes(Duration timeout) const { return tls_ == nullptr ? timeout : 2 * timeout; }

  // Fixed at construction.
  const Lane lane_;
  LaneQueue::Limits queue_limits_ = LaneQueue::LimitsOf(lane_);
  const std::shared_ptr<EventLoop> loop_;
  const std::shared_ptr<ProvenRuns> proven_;
  const std::shared_ptr<PeerLocations> locations_;
  std::shared_ptr<const TlsContext> tls_;  // null without TLS; constant after Start

  // Held during callbacks, because the loop and the dialer both deliver frames. Taken before mutex_.
  Mutex callback_mutex_;
  mutable Mutex mutex_;
  CondVar gone_;
  LaneHello self_ TROUPE_GUARDED_BY(mutex_);
  // Set under mutex_, and unchanged from Start to the last callback, so that callbacks need no lock to read it.
  FrameReceiver* receiver_ = nullptr;
  bool running_ TROUPE_GUARDED_BY(mutex_) = false;
  uint64_t last_number_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::map<std::string, Link> links_ TROUPE_GUARDED_BY(mutex_);
  std::set<StreamPtr> streams_ TROUPE_GUARDED_BY(mutex_);
  int greeting_ TROUPE_GUARDED_BY(mutex_) = 0;                 // without the untrusted streams
  std::deque<StreamPtr> untrusted_ TROUPE_GUARDED_BY(mutex_);  // oldest first
  LaneStats stats_ TROUPE_GUARDED_BY(mutex_);
  std::map<std::string, Way> ways_ TROUPE_GUARDED_BY(mutex_);  // by the peers' own names for their addresses
  size_t location_questions_ TROUPE_GUARDED_BY(mutex_) = 0;
  LogLimit junk_log_;
  LogLimit refusal_log_;
  LogLimit unreachable_log_;
  std::unique_ptr<LaneDialer> dialer_;  // destroyed first, because its thread uses the other members
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_LANE_LINKS_H_
