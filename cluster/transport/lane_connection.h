// One connection of a lane, whatever its protocol. LaneLinks holds the rules; a connection only moves messages.
//
// tcp_connection.h implements it with Troupe's own framing, and server/peer with gRPC streams.
#ifndef TROUPE_CLUSTER_TRANSPORT_LANE_CONNECTION_H_
#define TROUPE_CLUSTER_TRANSPORT_LANE_CONNECTION_H_

#include <memory>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "cluster/tls/remote_peer.h"
#include "cluster/transport/event_loop.h"
#include "cluster/transport/lane_socket.h"
#include "cluster/transport/resolve.h"

namespace troupe {

class TlsContext;

enum class LaneProtocol { kTcp, kGrpc };

// Add and Flush belong to one writer at a time, on any thread. No function blocks or calls the listener itself.
class LaneConnection {
 public:
  // The first messages and the end are reported on the lane's loop. Other calls may come from another thread.
  class Listener {
   public:
    virtual ~Listener() = default;
    // One call at a time, in order. The listener may move the bytes out.
    virtual void OnMessages(std::vector<LaneMessage>& messages) = 0;
    virtual void OnWritable() = 0;
    // No message follows. The status gives the cause:
    //   kNotFound         the connection could not be established
    //   kUnimplemented    the peer does not serve this protocol, or has no TLS
    //   kPermissionDenied one side has rejected the other's certificate, or its lack of one
    //   kInvalidArgument  the peer violated the format
    //   kUnavailable      the connection was lost, or, without a message, closed by the peer
    virtual void OnEnd(const absl::Status& status) = 0;
  };

  virtual ~LaneConnection() = default;

  virtual LaneProtocol protocol() const = 0;
  // Valid at once for an accepted connection, and from the first message on for a dialled one.
  virtual const RemotePeer& peer() const = 0;

  // Must be called on the lane's loop, first in the task that created the connection.
  virtual void SetListener(std::weak_ptr<Listener> listener) = 0;
  // Lowers the size limit of incoming messages. Called in the same task. gRPC streams ignore it, since the access check
  // turns away callers that are not nodes before a stream opens.
  virtual void LimitMessages(size_t /*bytes*/) {}

  // Add buffers a message, and Flush sends the buffered ones. After Flush has returned false, the writer adds nothing
  // until OnWritable. A broken connection discards messages and reports OnEnd.
  virtual void Add(LaneMessage::Kind kind, std::string_view bytes) = 0;
  virtual bool Flush() = 0;
  // Requests one call of OnWritable.
  virtual void AwaitWritable() = 0;

  // Tells the peer that nothing follows the flushed messages.
  virtual void EndWrites() = 0;
  // Closes the connection; flushed messages may still arrive. The owner must call it, on any thread, at least once.
  virtual void Shutdown() = 0;
};

// Opens the connections of one lane with another protocol than the TCP framing.
class LaneDialer {
 public:
  // No listener is called after this.
  virtual ~LaneDialer() = default;

  // Starts to connect, and sends `first` when connected. Called on `loop`, which outlives the dialer. It uses TLS
  // unless `tls` is null.
  virtual std::shared_ptr<LaneConnection> Dial(const SocketAddress& address, const TlsContext* tls,
                                               const LaneMessage& first, EventLoop& loop) = 0;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_LANE_CONNECTION_H_
