// A connection that the node's port passes on, after its TLS handshake if it has one.
#ifndef TROUPE_CLUSTER_TRANSPORT_ACCEPTED_CONNECTION_H_
#define TROUPE_CLUSTER_TRANSPORT_ACCEPTED_CONNECTION_H_

#include <memory>
#include <string>
#include <string_view>

namespace troupe {

class TlsStream;
struct RemotePeer;

// The start of HTTP/2's connection preface. No HTTP/1.1 method has this name.
inline constexpr std::string_view kHttp2PrefaceStart = "PRI ";

// The receiver must close the socket.
struct AcceptedConnection {
  int fd = -1;
  std::string first_bytes;         // already read, and decrypted
  std::shared_ptr<TlsStream> tls;  // null for plaintext

  bool IsHttp2() const { return first_bytes.starts_with(kHttp2PrefaceStart); }
};

// The other side of a connected socket. `tls` may be null.
RemotePeer RemotePeerOf(int fd, const TlsStream* tls);

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_ACCEPTED_CONNECTION_H_
