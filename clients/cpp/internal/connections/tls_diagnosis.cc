#include "clients/cpp/internal/connections/tls_diagnosis.h"

#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "support/pem.h"

namespace troupe {
namespace {

constexpr size_t kMaxHostsShown = 10;
// The HTTP/2 preface and empty settings. A node that has accepted the handshake answers them.
constexpr std::string_view kHttp2Greeting("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0", 33);

bool AwaitSocket(int fd, short events, absl::Time deadline) {
  pollfd waiting = {.fd = fd, .events = events, .revents = 0};
  while (true) {
    const int64_t milliseconds = absl::ToInt64Milliseconds(deadline - absl::Now());
    if (milliseconds <= 0) return false;
    const int ready = poll(&waiting, 1, static_cast<int>(milliseconds));
    if (ready >= 0 || errno != EINTR) return ready > 0;
  }
}

// Returns a non-blocking socket, or -1. gRPC has just resolved the name, so the resolver is known to answer.
int ConnectSocket(const std::string& host, const std::string& port, absl::Time deadline) {
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), port.c_str(), &hints, &found) != 0) return -1;
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> addresses(found, freeaddrinfo);
  for (const addrinfo* address = found; address != nullptr; address = address->ai_next) {
    const int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) continue;
    int error = 0;
    socklen_t size = sizeof(error);
    if ((connect(fd, address->ai_addr, address->ai_addrlen) == 0 || errno == EINPROGRESS) &&
        AwaitSocket(fd, POLLOUT, deadline) && getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0 && error == 0) {
      return fd;
    }
    close(fd);
  }
  return -1;
}

std::string DateText(const ASN1_TIME* time) {
  return absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", TimeOf(time), absl::UTCTimeZone());
}

std::string NameText(const X509_NAME* name) {
  std::array<char, 128> text = {};
  X509_NAME_get_text_by_NID(name, NID_commonName, text.data(), text.size());
  return absl::StrCat("\"", absl::CHexEscape(text.data()), "\"");
}

// The text is empty if the client has no such file. Otherwise LoadTlsFiles has checked it.
std::vector<pem::Certificate> CertificatesIn(std::string_view text) {
  return pem::ParseCertificates(text).value_or(std::vector<pem::Certificate>());
}

// One handshake. It moves the bytes between OpenSSL and the socket itself, because OpenSSL's own writes raise SIGPIPE.
class HandshakeProbe {
 public:
  HandshakeProbe(int fd, std::string host, const TlsFiles& files, absl::Time deadline)
      : fd_(fd),
        host_(std::move(host)),
        deadline_(deadline),
        system_roots_(files.ca.empty()),
        own_chain_(CertificatesIn(files.certificate)),
        context_(SSL_CTX_new(TLS_client_method())) {
    if (system_roots_) {
      const absl::Time began = absl::Now();
      SSL_CTX_set_default_verify_paths(context_.get());
      // OpenSSL's defaults are Debian's, also where the tarball runs. gRPC finds Red Hat's file too.
      SSL_CTX_load_verify_file(context_.get(), "/etc/pki/tls/certs/ca-bundle.crt");
      // On a busy machine, parsing these could use up all the time that the node has to answer.
      deadline_ += absl::Now() - began;
    }
    for (const pem::Certificate& ca : CertificatesIn(files.ca)) {
      X509_STORE_add_cert(SSL_CTX_get_cert_store(context_.get()), ca.get());
    }
    ssl_.reset(SSL_new(context_.get()));
    SSL_set_bio(ssl_.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    if (!own_chain_.empty()) {
      SSL_use_certificate(ssl_.get(), own_chain_.front().get());
      SSL_use_PrivateKey(ssl_.get(), pem::ParseKey(files.key).get());
      for (size_t i = 1; i < own_chain_.size(); ++i) SSL_add1_chain_cert(ssl_.get(), own_chain_[i].get());
    }
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl_.get()), host_.c_str()) != 1) {
      SSL_set1_host(ssl_.get(), host_.c_str());
      SSL_set_tlsext_host_name(ssl_.get(), host_.c_str());
    }
    constexpr std::array<unsigned char, 3> kAlpn = {2, 'h', '2'};
    SSL_set_alpn_protos(ssl_.get(), kAlpn.data(), kAlpn.size());
    SSL_set_app_data(ssl_.get(), this);
    SSL_set_verify(ssl_.get(), SSL_VERIFY_PEER, OnVerify);
  }
  HandshakeProbe(const HandshakeProbe&) = delete;
  HandshakeProbe& operator=(const HandshakeProbe&) = delete;

  std::optional<TlsProblem> Run() {
    char byte = 0;
    // In TLS 1.3 a node rejects a client certificate only after the client's handshake has ended.
    if (Drive([&] { return SSL_connect(ssl_.get()); }) &&
        Drive([&] { return SSL_write(ssl_.get(), kHttp2Greeting.data(), kHttp2Greeting.size()); }) &&
        Drive([&] { return SSL_read(ssl_.get(), &byte, 1); })) {
      return std::nullopt;
    }
    if (certificate_problem_.has_value()) return TlsProblem{*certificate_problem_};
    if (!first_byte_.has_value()) {
      if (!closed_) return std::nullopt;
      return TlsProblem{"closed without answering the TLS handshake; the node may have no TLS, or be stopping", false};
    }
    if (*first_byte_ != SSL3_RT_HANDSHAKE && *first_byte_ != SSL3_RT_ALERT) {
      return TlsProblem{
          "the node does not speak TLS; connect without a CA (also in TROUPE_TLS_CA), certificate or token, or "
          "start the node with --tls-cert, --tls-key and --tls-ca"};
    }
    const int alert = ERR_GET_REASON(ERR_peek_error()) - SSL_AD_REASON_OFFSET;
    if (alert > 0 && alert <= UINT8_MAX) return TlsProblem{DescribeAlert(alert)};
    return std::nullopt;
  }

 private:
  static int OnVerify(int ok, X509_STORE_CTX* store) {
    if (ok == 1) return 1;
    auto* ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
    auto* probe = static_cast<HandshakeProbe*>(SSL_get_app_data(ssl));
    probe->certificate_problem_ = probe->DescribeCertificate(store);
    return 0;
  }

  // Repeats an OpenSSL call until it succeeds, fails or runs out of input.
  bool Drive(const std::function<int()>& step) {
    std::array<char, 4096> buffer;
    while (true) {
      ERR_clear_error();
      const int result = step();
      const int error = SSL_get_error(ssl_.get(), result);
      for (int size = 0; (size = BIO_read(SSL_get_wbio(ssl_.get()), buffer.data(), buffer.size())) > 0;) {
        // A handshake fits into the socket's buffer. After a failure, the node's alert may still be there to read.
        send(fd_, buffer.data(), static_cast<size_t>(size), MSG_NOSIGNAL);
      }
      if (error != SSL_ERROR_WANT_READ) return result > 0;
      if (!AwaitSocket(fd_, POLLIN, deadline_)) return false;
      const ssize_t received = recv(fd_, buffer.data(), buffer.size(), 0);
      closed_ = received <= 0;
      if (closed_) return false;
      if (!first_byte_.has_value()) first_byte_ = buffer[0];
      BIO_write(SSL_get_rbio(ssl_.get()), buffer.data(), static_cast<int>(received));
    }
  }

  std::string DescribeCertificate(const X509_STORE_CTX* store) const {
    const X509* leaf = X509_STORE_CTX_get0_cert(store);
    const X509* culprit = X509_STORE_CTX_get_current_cert(store);
    if (culprit == nullptr) culprit = leaf;
    const std::string subject = X509_STORE_CTX_get_error_depth(store) == 0
                                    ? "the node's certificate"
                                    : absl::StrCat("the CA certificate ", NameText(X509_get_subject_name(culprit)));
    switch (const int error = X509_STORE_CTX_get_error(store)) {
      case X509_V_ERR_CERT_HAS_EXPIRED:
        return absl::StrCat(subject, " expired on ", DateText(X509_get0_notAfter(culprit)),
                            "; renew it, or check this machine's clock");
      case X509_V_ERR_CERT_NOT_YET_VALID:
        return absl::StrCat(subject, " is not valid before ", DateText(X509_get0_notBefore(culprit)),
                            "; check this machine's clock");
      case X509_V_ERR_HOSTNAME_MISMATCH:
      case X509_V_ERR_IP_ADDRESS_MISMATCH: {
        std::vector<std::string> hosts = pem::HostsOf(*leaf);
        if (hosts.size() > kMaxHostsShown) {
          hosts.resize(kMaxHostsShown);
          hosts.emplace_back("...");
        }
        return absl::StrCat(
            "the node's certificate is not valid for ", host_, ", but for ",
            hosts.empty() ? "no host" : absl::CHexEscape(absl::StrJoin(hosts, ", ")),
            "; connect by a name that it lists, or reissue it with troupe certs --renew --host=", host_);
      }
      case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
      case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
      case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
      case X509_V_ERR_CERT_SIGNATURE_FAILURE:
      case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
      case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
        return absl::StrCat("the node's certificate is from another CA, ", NameText(X509_get_issuer_name(culprit)),
                            system_roots_ ? ", which this system does not trust" : ", which is not in the CA file",
                            "; give the cluster's CA certificate (--tls-ca)");
      default:
        return absl::StrCat(subject, " cannot be used: ", X509_verify_cert_error_string(error), "; reissue it");
    }
  }

  std::string DescribeAlert(int alert) const {
    const char* const description = SSL_alert_desc_string_long(alert);
    if (own_chain_.empty()) return absl::StrCat("the node refused the handshake: ", description, "; see its log");
    const X509* own = own_chain_.front().get();
    switch (alert) {
      case SSL_AD_UNKNOWN_CA:
      case SSL_AD_DECRYPT_ERROR:  // a CA with the same name and another key
        return absl::StrCat("the node rejected the client certificate, because it does not trust its CA, ",
                            NameText(X509_get_issuer_name(own)), "; use a certificate from the cluster's CA");
      case SSL_AD_CERTIFICATE_EXPIRED:
        return absl::StrCat(
            "the node rejected the client certificate, because it or its CA has expired (it is valid until ",
            DateText(X509_get0_notAfter(own)), "); renew it");
      case SSL_AD_UNSUPPORTED_CERTIFICATE:
        return "the node rejected the client certificate; use one with the extended key usage clientAuth";
      default:
        return absl::StrCat("the node refused the handshake: ", description,
                            "; check the client certificate and the clocks, and see the node's log");
    }
  }

  const int fd_;
  const std::string host_;
  absl::Time deadline_;
  const bool system_roots_;
  const std::vector<pem::Certificate> own_chain_;
  const OpenSslPtr<SSL_CTX> context_;
  OpenSslPtr<SSL> ssl_;
  std::optional<std::string> certificate_problem_;
  std::optional<char> first_byte_;
  bool closed_ = false;
};

}  // namespace

std::optional<TlsProblem> DiagnoseTls(const std::string& address, const TlsFiles& files, absl::Time deadline) {
  const size_t colon = address.rfind(':');
  if (colon == std::string::npos || absl::Now() >= deadline) return std::nullopt;
  const std::string host(absl::StripSuffix(absl::StripPrefix(absl::string_view(address.data(), colon), "["), "]"));
  const int fd = ConnectSocket(host, address.substr(colon + 1), deadline);
  if (fd < 0) return std::nullopt;
  const absl::Cleanup cleanup = [fd] {
    close(fd);
    // gRPC shares this thread's error queue.
    ERR_clear_error();
  };
  return HandshakeProbe(fd, host, files, deadline).Run();
}

}  // namespace troupe
