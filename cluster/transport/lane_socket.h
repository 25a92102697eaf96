// Messages on one TCP connection of a lane, in both directions. No thread and no rule: see lane_links.h for those.
//
// The node that dials says first "TROUPE", the version of this format and the lane, a byte each. Then come messages, in
// both directions: the length in three bytes (the lowest first), the kind in one, and the bytes.
#ifndef TROUPE_CLUSTER_TRANSPORT_LANE_SOCKET_H_
#define TROUPE_CLUSTER_TRANSPORT_LANE_SOCKET_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "cluster/transport/transport.h"

namespace troupe {

class TlsStream;

struct LaneMessage {
  enum class Kind : uint8_t {
    kFrame = 0,
    kHello = 1,     // who the sender is (lane_hello.h); the first message of each direction
    kFarewell = 2,  // the reason for which the sender closes the connection, for people; the last message
    kWho = 3,       // in place of a hello: asks for the other's, and for nothing else
  };
  Kind kind = Kind::kFrame;
  std::string bytes;
};

// What an errno means, to stand in the middle of a sentence: "connection refused".
std::string SystemCause(int error);

// The first bytes of a connection that carries a lane.
inline constexpr size_t kLaneGreetingBytes = 8;
std::string LaneGreeting(Lane lane);
// Nothing if this is not a greeting of this version.
std::optional<Lane> LaneOf(std::string_view greeting);

//   Threads: one may write while another reads. Shutdown may be called at any time.
class LaneSocket {
 public:
  // Owns `fd`, a socket that does not block.
  explicit LaneSocket(int fd) : fd_(fd) {}
  // With `tls`, nothing may be flushed or received before its handshake is done.
  LaneSocket(int fd, std::shared_ptr<TlsStream> tls) : fd_(fd), tls_(std::move(tls)) {}
  ~LaneSocket();
  LaneSocket(const LaneSocket&) = delete;
  LaneSocket& operator=(const LaneSocket&) = delete;

  int fd() const { return fd_; }
  TlsStream* tls() const { return tls_.get(); }

  // Add puts bytes behind those that wait here, and Flush hands over what the system takes. Flush returns false if some
  // still wait. When the connection is broken it drops them: whoever reads hears of that.
  void AddGreeting(Lane lane);
  void Add(LaneMessage::Kind kind, std::string_view bytes);
  bool Flush();

  // Reads once, as much as `buffer` holds, and adds the whole messages to `messages`. An error is the end of the
  // connection: kInvalidArgument if the peer broke the format, otherwise kUnavailable with the reason, which is empty
  // if the peer has ended it in good order. A TLS error is returned as it is.
  absl::Status Receive(std::vector<char>& buffer, std::vector<LaneMessage>& messages);
  // The same for bytes that were read elsewhere.
  absl::Status Parse(std::string_view data, std::vector<LaneMessage>& messages);

  // Lowers the size of the largest message that Receive and Parse accept.
  void LimitMessages(size_t bytes) { max_message_bytes_ = bytes; }

  // Ends the sending, or both directions.
  void EndWrites();
  void Shutdown();

 private:
  const int fd_;
  const std::shared_ptr<TlsStream> tls_;
  size_t max_message_bytes_ = kMaxRaftFrameBytes;
  std::string out_;
  size_t sent_ = 0;  // the bytes of out_ that have gone
  // What has arrived of the next message.
  std::string header_;
  std::string body_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_LANE_SOCKET_H_
