// A connection that the node's port passes on, after its TLS handshake if it has one.
#ifndef TROUPE_CLUSTER_TRANSPORT_ACCEPTED_CONNECTION_H_
#define TROUPE_CLUSTER_TRANSPORT_ACCEPTED_CONNECTION_H_

#include <memory>
#include <string>

namespace troupe {

class TlsStream;
struct RemotePeer;

// The receiver must close the socket.
struct AcceptedConnection {
  int fd = -1;
  std::string first_bytes;         // already read, and decrypted
  std::shared_ptr<TlsStream> tls;  // null for plaintext
};

// The other side of a connected socket. `tls` may be null.
RemotePeer RemotePeerOf(int fd, const TlsStream* tls);

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TRANSPORT_ACCEPTED_CONNECTION_H_
