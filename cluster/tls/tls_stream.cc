#include "cluster/tls/tls_stream.h"

#include <glog/logging.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "cluster/tls/certificate.h"
#include "support/openssl.h"

namespace troupe {
namespace {

constexpr size_t kMaxReadBytes = 256 << 10;
// More than the plaintext of the partial record that OpenSSL may hold from an earlier read.
constexpr size_t kPartialRecordBytes = SSL3_RT_MAX_PLAIN_LENGTH + 1024;
static_assert(kPartialRecordBytes < TlsStream::kMinReceiveBytes);
constexpr size_t kMaxEncryptedAtOnce = 256 << 10;
// Reached only by a peer that provokes alerts and never reads them.
constexpr size_t kMaxOutputBytes = 2 * kMaxEncryptedAtOnce;
constexpr size_t kKeptOutputBytes = 64 << 10;

absl::Status ConnectionLost(int error) {
  if (error == 0 || error == ECONNRESET || error == EPIPE) {
    return absl::UnavailableError("it closed the connection during the TLS handshake");
  }
  return absl::UnavailableError(absl::AsciiStrToLower(std::strerror(error)));
}

std::string WhyCertificateIsRejected(long result) {
  switch (result) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return "its certificate has expired";
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return "its certificate is not valid yet; check both clocks";
    case X509_V_ERR_EE_KEY_TOO_SMALL:
    case X509_V_ERR_CA_KEY_TOO_SMALL:
      return "its certificate or an issuer has a key that is too short; RSA needs at least 2,048 bits";
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
      return "its certificate is not signed by a CA in this node's --tls-ca";
    default:
      return absl::StrCat("its certificate is invalid: ", X509_verify_cert_error_string(result));
  }
}

absl::Status ProtocolError() {
  const int reason = ERR_GET_REASON(ERR_peek_error());
  switch (reason) {
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_PACKET_LENGTH_TOO_LONG:
      return absl::UnimplementedError("it does not use TLS");
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
      return absl::PermissionDeniedError("it supports neither TLS 1.2 nor TLS 1.3");
    case SSL_R_NO_APPLICATION_PROTOCOL:
      return absl::PermissionDeniedError(
          "it asks for another protocol than this port serves; gRPC is on --listen, "
          "and HTTP on --http");
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
    case SSL_R_TLSV1_ALERT_DECRYPT_ERROR:  // sent for a CA with the same name and another key
      return absl::PermissionDeniedError("it does not trust the CA of this node's certificate");
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      return absl::PermissionDeniedError("it says that this node's certificate has expired");
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
      return absl::PermissionDeniedError("it says that this node's certificate is revoked");
    default:
      return absl::PermissionDeniedError(
          absl::StrCat(reason >= SSL_AD_REASON_OFFSET ? "it ended TLS with " : "TLS failed with ", OpenSslReason()));
  }
}

}  // namespace

// OpenSSL's view of the connection. It is called under the stream's mutex.
struct TlsStream::Bio {
  static int Read(BIO* bio, char* buffer, int size) {
    TlsStream& stream = *static_cast<TlsStream*>(BIO_get_data(bio));
    stream.mutex_.AssertHeld();
    BIO_clear_retry_flags(bio);
    if (stream.established_) {
      const size_t count = stream.input_.copy(buffer, static_cast<size_t>(size));
      stream.input_.remove_prefix(count);
      if (count > 0) return static_cast<int>(count);
    } else {
      // OpenSSL asks for one record at a time, so what follows the handshake stays in the socket.
      const ssize_t got = recv(stream.fd_, buffer, static_cast<size_t>(size), 0);
      if (got > 0) return static_cast<int>(got);
      if (got == 0 || (errno != EAGAIN && errno != EINTR)) {
        stream.error_ = ConnectionLost(got == 0 ? 0 : errno);
        return -1;
      }
    }
    BIO_set_retry_read(bio);
    return -1;
  }

  static int Write(BIO* bio, const char* data, int size) {
    TlsStream& stream = *static_cast<TlsStream*>(BIO_get_data(bio));
    stream.mutex_.AssertHeld();
    if (stream.output_.size() > kMaxOutputBytes) return -1;
    stream.output_.append(data, static_cast<size_t>(size));
    return size;
  }

  static long Control(BIO* /*bio*/, int command, long /*number*/, void* /*pointer*/) {
    return command == BIO_CTRL_FLUSH ? 1 : 0;
  }

  static BIO* New(TlsStream& stream) {
    static const BIO_METHOD* const method = [] {
      BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "troupe");
      BIO_meth_set_read(made, Read);
      BIO_meth_set_write(made, Write);
      BIO_meth_set_ctrl(made, Control);
      return made;
    }();
    BIO* bio = BIO_new(method);
    CHECK(bio != nullptr) << "out of memory";
    BIO_set_data(bio, &stream);
    BIO_set_init(bio, 1);
    return bio;
  }
};

// Adds to OpenSSL's checks of the other side's chain. It is called under the stream's mutex, for each certificate.
struct TlsStream::Verifier {
  static int Verify(int valid, X509_STORE_CTX* verifier) {
    const auto* ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(verifier, SSL_get_ex_data_X509_STORE_CTX_idx()));
    TlsStream& stream = *static_cast<TlsStream*>(BIO_get_data(SSL_get_rbio(ssl)));
    stream.mutex_.AssertHeld();
    X509* certificate = X509_STORE_CTX_get_current_cert(verifier);
    const unsigned role = SSL_is_server(ssl) == 1 ? XKU_SSL_CLIENT : XKU_SSL_SERVER;
    const bool is_issuer = X509_STORE_CTX_get_error_depth(verifier) > 0;
    // A port with a CA of its own has OpenSSL check no purpose, so the extended key usage is checked here.
    const bool wrong_purpose = valid == 1 ? !AllowsExtendedUsage(certificate, role)
                                          : X509_STORE_CTX_get_error(verifier) == X509_V_ERR_INVALID_PURPOSE;
    if (wrong_purpose) {
      stream.error_.Update(absl::PermissionDeniedError(absl::StrCat(
          is_issuer ? "an issuer of " : "", "its certificate ", WhyUnfitForRole(certificate, role, is_issuer))));
      X509_STORE_CTX_set_error(verifier, X509_V_ERR_INVALID_PURPOSE);
      return 0;
    }
    if (valid != 1 || is_issuer) return valid;
    // The other side's own certificate comes last, so the whole chain is valid by now.
    stream.revocation_.SetChain(X509_STORE_CTX_get0_chain(verifier));
    stream.error_.Update(stream.revocation_.Check());
    if (stream.error_.ok()) return 1;
    X509_STORE_CTX_set_error(verifier, X509_V_ERR_CERT_REVOKED);
    return 0;
  }
};

TlsStream::TlsStream(int fd, ssl_st* ssl, const TlsContext& context) : fd_(fd), revocation_(context), ssl_(ssl) {
  BIO* bio = Bio::New(*this);
  SSL_set_bio(ssl_, bio, bio);
  SSL_set_verify(ssl_, SSL_get_verify_mode(ssl_), Verifier::Verify);
}

TlsStream::~TlsStream() { SSL_free(ssl_); }

absl::StatusOr<TlsStream::Progress> TlsStream::Handshake() {
  MutexLock lock(mutex_);
  if (!established_ && error_.ok()) {
    ERR_clear_error();
    const int result = SSL_do_handshake(ssl_);
    established_ = result == 1;
    if (!established_ && SSL_get_error(ssl_, result) != SSL_ERROR_WANT_READ) RecordError();
    if (established_ && SSL_get0_peer_certificate(ssl_) != nullptr) {
      certificate_ = IdentityOfChain(SSL_get0_verified_chain(ssl_));
    }
  }
  // After an error, this sends the alert that tells the other side why.
  sending_.append(std::exchange(output_, {}));
  const bool sent = SendEncrypted();
  if (!error_.ok()) return error_;
  if (sent) return established_ ? Progress::kDone : Progress::kNeedsRead;
  if (errno == EAGAIN) return Progress::kNeedsWrite;
  return ConnectionLost(errno);
}

ssize_t TlsStream::Receive(char* buffer, size_t size) {
  CHECK_GE(size, kMinReceiveBytes);
  static thread_local std::vector<char> encrypted(kMaxReadBytes);
  // Reads so little that all of it fits into `buffer` when it is decrypted.
  const ssize_t got = ended_ ? 0 : recv(fd_, encrypted.data(), std::min(kMaxReadBytes, size - kPartialRecordBytes), 0);
  if (got < 0) return got;
  MutexLock lock(mutex_);
  error_.Update(revocation_.Check());
  size_t total = 0;
  if (got > 0 && error_.ok()) {
    input_ = {encrypted.data(), static_cast<size_t>(got)};
    // Small records are the rule, and each call of OpenSSL costs more than their decryption.
    if (ERR_peek_error() != 0) ERR_clear_error();
    int stop = SSL_ERROR_NONE;
    while (stop == SSL_ERROR_NONE && (!input_.empty() || SSL_has_pending(ssl_) == 1)) {
      size_t count = 0;
      if (SSL_read_ex(ssl_, buffer + total, size - total, &count) == 1) {
        total += count;
      } else {
        stop = SSL_get_error(ssl_, 0);
      }
    }
    input_ = {};
    ended_ = stop != SSL_ERROR_NONE && stop != SSL_ERROR_WANT_READ;
    if (ended_ && stop != SSL_ERROR_ZERO_RETURN) RecordError();
    // Makes the socket readable, so that the owner calls again and learns of the end.
    if (ended_ && total > 0) shutdown(fd_, SHUT_RD);
  }
  if (total > 0) return static_cast<ssize_t>(total);
  if (error_.ok() && (got == 0 || ended_)) return 0;
  errno = error_.ok() ? EAGAIN : EPROTO;
  return -1;
}

absl::Status TlsStream::error() const {
  MutexLock lock(mutex_);
  return error_;
}

ssize_t TlsStream::Send(const char* data, size_t size) {
  CHECK_GE(size, unreported_) << "bytes that were not sent must be offered again";
  if (size == 0) return 0;
  if (unreported_ == 0 && !Encrypt({data, std::min(size, kMaxEncryptedAtOnce)})) {
    errno = EPROTO;
    return -1;
  }
  const size_t sent_before = sent_;
  if (SendEncrypted()) return static_cast<ssize_t>(std::exchange(unreported_, 0));
  if (errno != EAGAIN) {
    unreported_ = 0;
    sent_ = 0;
    sending_.clear();
    return -1;
  }
  // Progress is reported, but the last byte only when everything has gone, so that the caller comes back.
  const size_t reported = std::min(sent_ - sent_before, unreported_ - 1);
  unreported_ -= reported;
  return reported > 0 ? static_cast<ssize_t>(reported) : -1;
}

void TlsStream::SendClose() {
  MutexLock lock(mutex_);
  if (!established_ || unreported_ > 0) return;
  if (error_.ok()) SSL_shutdown(ssl_);
  ERR_clear_error();
  sending_.append(std::exchange(output_, {}));
  SendEncrypted();
}

bool TlsStream::Encrypt(std::string_view bytes) {
  MutexLock lock(mutex_);
  error_.Update(revocation_.Check());
  if (!error_.ok()) return false;
  // One buffer goes back and forth, and keeps its capacity.
  sending_.reserve(bytes.size() + bytes.size() / 256 + 256);
  sending_.append(output_);
  output_.clear();
  output_.swap(sending_);
  size_t written = 0;
  const bool encrypted = SSL_write_ex(ssl_, bytes.data(), bytes.size(), &written) == 1;
  output_.swap(sending_);
  if (!encrypted) RecordError();
  unreported_ = written;
  return encrypted;
}

bool TlsStream::SendEncrypted() {
  while (sent_ < sending_.size()) {
    const ssize_t sent = send(fd_, sending_.data() + sent_, sending_.size() - sent_, MSG_NOSIGNAL);
    if (sent < 0 && errno != EINTR) return false;
    if (sent > 0) sent_ += static_cast<size_t>(sent);
  }
  sent_ = 0;
  sending_.clear();
  if (sending_.capacity() > kKeptOutputBytes) sending_.shrink_to_fit();
  return true;
}

void TlsStream::RecordError() {
  if (const long result = SSL_get_verify_result(ssl_); result != X509_V_OK) {
    error_.Update(absl::PermissionDeniedError(WhyCertificateIsRejected(result)));
  }
  error_.Update(ProtocolError());
  ERR_clear_error();
}

}  // namespace troupe
