// TLS over a non-blocking socket, with the calling conventions of recv(2) and send(2).
//
//   std::unique_ptr<TlsStream> tls = context.Accept(fd, TlsContext::Protocol::kHttp1);
//   absl::StatusOr<TlsStream::Progress> progress = tls->Handshake();   // again when the socket is ready, until kDone
//   ssize_t got = tls->Receive(buffer.data(), buffer.size());          // when the socket is readable
//   ssize_t sent = tls->Send(out.data() + offset, out.size() - offset);
//
// It holds back no received bytes, so level-triggered epoll on the socket is all that its owner needs.
#ifndef TROUPE_CLUSTER_TLS_TLS_STREAM_H_
#define TROUPE_CLUSTER_TLS_TLS_STREAM_H_

#include <sys/types.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "cluster/tls/remote_peer.h"
#include "cluster/tls/revocation_check.h"

struct ssl_st;

namespace troupe {

// The first byte that a TLS client sends.
inline constexpr char kTlsHandshakeByte = 0x16;

// After the handshake, one thread may send while another receives. It neither owns the socket nor raises SIGPIPE.
// Once the other side's certificate is revoked, sending and receiving fail with EPROTO.
class TlsStream {
 public:
  enum class Progress { kDone, kNeedsRead, kNeedsWrite };

  static constexpr size_t kMinReceiveBytes = 32 << 10;

  // Takes over `ssl`. TlsContext creates streams.
  TlsStream(int fd, ssl_st* ssl, const TlsContext& context);
  ~TlsStream();
  TlsStream(const TlsStream&) = delete;
  TlsStream& operator=(const TlsStream&) = delete;

  // An error's message is a cause such as "its certificate has expired". Its code is one of:
  //   kPermissionDenied  one side has rejected the other
  //   kUnimplemented     the other side does not speak TLS
  //   kUnavailable       the connection was closed or lost
  absl::StatusOr<Progress> Handshake();
  // The other side's verified certificate, if it has presented one. Constant after the handshake.
  const std::optional<CertificateIdentity>& certificate() const { return certificate_; }

  // Returns the number of bytes, 0 at the end, or -1 with errno: EAGAIN if no record is complete, and EPROTO for a TLS
  // error. `size` must be at least kMinReceiveBytes.
  ssize_t Receive(char* buffer, size_t size);
  // The cause of EPROTO. In TLS 1.3 a client learns only this way that its certificate was rejected.
  absl::Status error() const;

  // Returns the number of bytes sent, or -1 with errno. After a short count or EAGAIN, the next call must begin with
  // the bytes that were not sent, since they may be encrypted already.
  ssize_t Send(const char* data, size_t size);
  // Sends close_notify, if the socket takes it at once. It counts as sending.
  void SendClose();

 private:
  struct Bio;
  struct Verifier;

  // Adds the records for `bytes` to `sending_`.
  bool Encrypt(std::string_view bytes);
  // Returns false, with errno, if some of `sending_` is left.
  bool SendEncrypted();
  // Keeps the first error of the connection.
  void RecordError() TROUPE_REQUIRES(mutex_);

  const int fd_;
  std::optional<CertificateIdentity> certificate_;
  RevocationCheck revocation_;
  bool ended_ = false;  // only the receiving thread uses this

  mutable Mutex mutex_;
  ssl_st* const ssl_;  // used under mutex_
  bool established_ TROUPE_GUARDED_BY(mutex_) = false;
  absl::Status error_ TROUPE_GUARDED_BY(mutex_);
  std::string_view input_ TROUPE_GUARDED_BY(mutex_);  // for OpenSSL to read, during Receive
  std::string output_ TROUPE_GUARDED_BY(mutex_);      // written by OpenSSL

  // Only the sending thread uses these, so that its system call does not block the receiver.
  std::string sending_;
  size_t sent_ = 0;        // the offset in sending_
  size_t unreported_ = 0;  // the caller's bytes that are encrypted, but not yet reported as sent
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TLS_TLS_STREAM_H_
