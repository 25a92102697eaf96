// Keeps a socket open for a client that reads slowly, or pauses.
//
// TCP_USER_TIMEOUT (socket_options.h) is meant for a host that has vanished, but the kernel also applies it to one that
// answers with a closed window. So it is off while this object lives, and PeerVanished tells the two apart.
#ifndef TROUPE_SERVER_RPC_SLOW_READER_SOCKET_H_
#define TROUPE_SERVER_RPC_SLOW_READER_SOCKET_H_

namespace troupe {

// The socket must outlive it.
class SlowReaderSocket {
 public:
  explicit SlowReaderSocket(int fd);
  SlowReaderSocket(const SlowReaderSocket&) = delete;
  SlowReaderSocket& operator=(const SlowReaderSocket&) = delete;
  ~SlowReaderSocket();

  // Whether the kernel has bytes that the peer has had no space for.
  bool HasUnsentBytes() const;
  bool PeerVanished() const;

 private:
  const int fd_;
  unsigned usual_timeout_ms_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_SLOW_READER_SOCKET_H_
