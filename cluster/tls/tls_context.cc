#include "cluster/tls/tls_context.h"

#include <glog/logging.h>
#include <openssl/ssl.h>

#include <utility>

#include "absl/strings/str_replace.h"
#include "absl/time/clock.h"
#include "cluster/tls/tls_credentials.h"
#include "cluster/tls/tls_stream.h"

namespace troupe {
namespace {

// Rejected files are parsed again after this time, because a certificate may become valid.
constexpr absl::Duration kRetryRejectedAfter = absl::Seconds(5);

SSL* NewSsl(const TlsCredentials& credentials) {
  SSL* ssl = SSL_new(credentials.ssl_context());
  CHECK(ssl != nullptr) << "out of memory";
  return ssl;
}

}  // namespace

TlsContext::TlsContext(TlsOptions options, std::shared_ptr<const TlsCredentials> credentials)
    : options_(std::move(options)), credentials_(std::move(credentials)) {}

absl::StatusOr<std::shared_ptr<TlsContext>> TlsContext::Load(TlsOptions options) {
  CHECK(options.mode != TlsMode::kOff) << "a node without TLS has no context";
  absl::StatusOr<NodeTlsFiles> files = NodeTlsFiles::Read(options);
  if (!files.ok()) return files.status();
  auto credentials = TlsCredentials::Parse(*std::move(files), options);
  if (!credentials.ok()) return credentials.status();
  return std::shared_ptr<TlsContext>(new TlsContext(std::move(options), *std::move(credentials)));
}

void TlsContext::Reload() {
  MutexLock reloading(reload_mutex_);
  const absl::StatusOr<NodeTlsFiles> files = NodeTlsFiles::Read(options_);
  const std::shared_ptr<const NodeTlsFiles> rejected = std::exchange(rejected_, nullptr);
  if (!files.ok()) return SetReloadError(files.status());
  if (*files == credentials()->files()) return SetReloadError(absl::OkStatus());
  if (rejected != nullptr && *files == *rejected &&
      absl::AbsDuration(absl::Now() - rejected_at_) < kRetryRejectedAfter) {
    rejected_ = rejected;
    return;
  }
  auto parsed = TlsCredentials::Parse(*files, options_);
  if (!parsed.ok()) {
    // The files may have been replaced between the three reads.
    if (const absl::StatusOr<NodeTlsFiles> again = NodeTlsFiles::Read(options_); again.ok() && *again != *files) return;
    rejected_ = std::make_shared<NodeTlsFiles>(*files);
    rejected_at_ = absl::Now();
    return SetReloadError(parsed.status());
  }
  LOG(INFO) << "reloaded the TLS files" << (options_.is_for_client_port() ? " of " + options_.port_flags + "-cert" : "")
            << "; the certificate expires on "
            << absl::FormatTime("%Y-%m-%d", (*parsed)->certificate().expires, absl::UTCTimeZone());
  MutexLock lock(mutex_);
  credentials_.swap(*parsed);
  reload_error_ = absl::OkStatus();
  ++reloads_;
}

void TlsContext::SetReloadError(const absl::Status& error) {
  MutexLock lock(mutex_);
  reload_error_ = error;
}

TlsState TlsContext::state() const {
  MutexLock lock(mutex_);
  return {.certificate_expires = credentials_->certificate().expires,
          .ca_expires = credentials_->ca().expires,
          .certificate_lifetime = credentials_->certificate().lifetime,
          .ca_lifetime = credentials_->ca().lifetime,
          .reload_error = reload_error_,
          .reloads = reloads_,
          .failed_handshakes = failed_handshakes_};
}

std::shared_ptr<const TlsCredentials> TlsContext::credentials() const {
  MutexLock lock(mutex_);
  return credentials_;
}

std::unique_ptr<TlsStream> TlsContext::Accept(int fd, Protocol protocol) const {
  SSL* ssl = NewSsl(*credentials());
  SSL_set_accept_state(ssl);
  // For SelectProtocol in tls_credentials.cc: names by preference, each after its length.
  const char* names = protocol == Protocol::kHttp2   ? "\x02h2"
                      : protocol == Protocol::kHttp1 ? "\x08http/1.1"
                                                     : "\x08http/1.1\x02h2";
  SSL_set_app_data(ssl, const_cast<char*>(names));
  return std::make_unique<TlsStream>(fd, ssl, *this);
}

std::unique_ptr<TlsStream> TlsContext::Connect(int fd) const {
  CHECK(!options_.is_for_client_port()) << "a client port's certificate never makes a peer";
  SSL* ssl = NewSsl(*credentials());
  SSL_set_connect_state(ssl);
  return std::make_unique<TlsStream>(fd, ssl, *this);
}

void TlsContext::ReportFailedHandshake(const std::string& address, const absl::Status& cause) {
  ReleasableMutexLock lock(mutex_);
  ++failed_handshakes_;
  uint64_t hidden = 0;
  if (const absl::Time now = absl::Now(); absl::AbsDuration(now - failure_log_since_) >= LogLimit::Interval()) {
    failure_log_since_ = now;
    hidden = failure_log_.EndInterval();
  }
  if (failure_log_.Next() == LogLimit::Line::kHide) return;
  lock.Unlock();
  LOG_IF(WARNING, hidden > 0) << hidden << " more TLS handshakes failed and were not logged";
  // A stream does not know which flag has named its CA.
  const std::string reason = options_.own_ca
                                 ? absl::StrReplaceAll(cause.message(), {{"--tls-ca", options_.port_flags + "-ca"}})
                                 : std::string(cause.message());
  // A node that cancels a dial also closes the connection during the handshake.
  const bool closed = absl::IsUnavailable(cause);
  LOG_IF(INFO, closed) << "the TLS handshake with " << address << " failed: " << reason;
  LOG_IF(WARNING, !closed) << "the TLS handshake with " << address << " failed: " << reason;
}

}  // namespace troupe
