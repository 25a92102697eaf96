#include "cluster/tls/tls_credentials.h"

#include <glog/logging.h>
#include <openssl/pem.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "cluster/tls/certificate.h"
#include "cluster/tls/tls_context.h"
#include "support/file.h"
#include "support/openssl.h"
#include "support/pem.h"

namespace troupe {
namespace {

using Certificates = OpenSslPtr<STACK_OF(X509)>;
using RevocationLists = std::vector<std::shared_ptr<X509_CRL>>;

constexpr size_t kMaxFileBytes = 1 << 20;
// Browsers offer only client certificates of the CAs that a server names. A long list would bloat every handshake.
constexpr int kMaxNamedCas = 16;
constexpr char kReissue[] = "issue a new certificate, for example with troupe certs";

struct PemFile {
  std::string flag;
  const std::string& path;

  absl::Status Error(const std::string& problem, const std::string& remedy) const {
    return absl::InvalidArgumentError(absl::StrCat(flag, " ", path, " ", problem, "\n  ", remedy));
  }
};

std::string FlagPrefix(const TlsOptions& options) {
  return options.is_for_client_port() ? options.port_flags : "--tls";
}
PemFile CertificateFile(const TlsOptions& options) { return {FlagPrefix(options) + "-cert", options.certificate}; }
PemFile KeyFile(const TlsOptions& options) { return {FlagPrefix(options) + "-key", options.key}; }
PemFile CaFile(const TlsOptions& options) {
  return {options.own_ca ? options.port_flags + "-ca" : "--tls-ca", options.ca};
}

bool HasCa(const TlsOptions& options) { return !options.is_for_client_port() || !options.ca.empty(); }

std::string DateOf(absl::Time time) { return absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", time, absl::UTCTimeZone()); }

absl::Status ReadPemFile(const PemFile& file, std::string& contents) {
  absl::StatusOr<std::string> text = file::Read(file.path, kMaxFileBytes);
  if (text.ok()) {
    contents = *std::move(text);
    return absl::OkStatus();
  }
  const absl::Status& cause = text.status();
  if (absl::IsInvalidArgument(cause) || absl::IsOutOfRange(cause)) {
    return file.Error(absl::StrCat("is ", cause.message()), "give the path of a PEM file");
  }
  return file.Error(absl::StrCat("cannot be read: ", absl::AsciiStrToLower(cause.message())),
                    "check the path, and that the node's user may read the file");
}

// OpenSSL would take the beginning of a BEGIN line for a comment.
bool EndsInPartialMarker(const std::string& pem) {
  const absl::string_view text = absl::StripTrailingAsciiWhitespace(pem);
  const absl::string_view line = text.substr(text.rfind('\n') + 1);
  return !line.empty() && absl::StartsWith("-----BEGIN CERTIFICATE-----", line);
}

absl::StatusOr<Certificates> ParseCertificates(const PemFile& file, const std::string& text) {
  absl::StatusOr<std::vector<pem::Certificate>> parsed = pem::ParseCertificates(text);
  if (!parsed.ok()) return file.Error(std::string(parsed.status().message()), pem::kCertificateRemedy);
  if (EndsInPartialMarker(text)) return file.Error("has a damaged or incomplete certificate", "write the file again");
  Certificates certificates(sk_X509_new_null());
  for (pem::Certificate& each : *parsed) CHECK_GT(sk_X509_push(certificates.get(), each.release()), 0);
  return certificates;
}

absl::StatusOr<RevocationLists> ParseRevocationLists(const PemFile& file, const std::string& text) {
  const OpenSslPtr<BIO> reader = ReadingBio(text);
  RevocationLists lists;
  ERR_clear_error();
  while (X509_CRL* list = PEM_read_bio_X509_CRL(reader.get(), nullptr, NoPassword, nullptr)) {
    // The first look-up would sort the entries, while other threads read them.
    sk_X509_REVOKED_sort(X509_CRL_get_REVOKED(list));
    lists.emplace_back(list, X509_CRL_free);
  }
  if (ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE) return lists;
  return file.Error("has a damaged revocation list", "append the list again, as `openssl crl` prints it");
}

absl::StatusOr<OpenSslPtr<EVP_PKEY>> ParseKey(const PemFile& file, const std::string& pem) {
  bool encrypted = false;
  OpenSslPtr<EVP_PKEY> key(PEM_read_bio_PrivateKey(ReadingBio(pem).get(), nullptr, NoPassword, &encrypted));
  if (key != nullptr) return key;
  if (encrypted) return file.Error("is encrypted", "decrypt it with: openssl pkey -in ENCRYPTED -out PLAIN");
  return file.Error("has no complete PEM private key", pem::kKeyRemedy);
}

// OpenSSL loads keys for which TLS 1.3 has no signature scheme (RFC 8446, 4.2.3), and then fails every handshake.
absl::Status CheckKeyType(const PemFile& file, const EVP_PKEY* key) {
  for (const char* type : {"RSA", "RSA-PSS", "ED25519", "ED448"}) {
    if (EVP_PKEY_is_a(key, type) == 1) return absl::OkStatus();
  }
  std::array<char, 64> group = {};
  EVP_PKEY_get_group_name(key, group.data(), group.size(), nullptr);
  const int curve = OBJ_sn2nid(group.data());
  if (curve == NID_X9_62_prime256v1 || curve == NID_secp384r1 || curve == NID_secp521r1) return absl::OkStatus();
  const char* type = group[0] != '\0' ? group.data() : EVP_PKEY_get0_type_name(key);
  return file.Error(
      absl::StrCat("has a key of type ", type == nullptr ? "unknown" : type, ", which TLS 1.3 cannot use"),
      "issue a certificate for an RSA key, or an EC key on the curve P-256 or P-384");
}

absl::Status CheckUsages(const PemFile& file, X509* certificate) {
  for (const auto& [usage, name] : {std::pair(XKU_SSL_SERVER, "serverAuth"), std::pair(XKU_SSL_CLIENT, "clientAuth")}) {
    if (HasExtendedUsage(certificate, usage)) continue;
    return file.Error(absl::StrCat("lacks the extended key usage ", name),
                      "give a node's certificate, which needs both serverAuth and clientAuth");
  }
  return absl::OkStatus();
}

absl::Status VerifyError(X509_STORE_CTX* verifier, unsigned role, const TlsOptions& options) {
  const PemFile file = CertificateFile(options);
  const int error = X509_STORE_CTX_get_error(verifier);
  X509* culprit = X509_STORE_CTX_get_current_cert(verifier);
  const bool own = X509_STORE_CTX_get_error_depth(verifier) == 0;
  const char* which = own ? "" : "depends on a CA certificate that ";
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return file.Error(absl::StrCat(which, "expired at ", DateOf(NotAfter(culprit))),
                        own ? kReissue : "renew the CA certificate");
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return file.Error(absl::StrCat(which, "is not valid before ", DateOf(NotBefore(culprit))),
                        "check the clocks of this machine and of the issuer");
    case X509_V_ERR_INVALID_PURPOSE:
      return file.Error(absl::StrCat(which, WhyUnfitForRole(culprit, role, /*is_issuer=*/!own)), kReissue);
    default:
      return file.Error(
          absl::StrCat("cannot be verified with --tls-ca ", options.ca, ": ", X509_verify_cert_error_string(error)),
          "put the root CA's certificate in the CA bundle, and any intermediates after the node's certificate");
  }
}

// Returns the chain from the first of `presented` to its root.
absl::StatusOr<Certificates> VerifyChain(X509_STORE* roots, const Certificates& presented, const TlsOptions& options) {
  Certificates chain;
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    const OpenSslPtr<X509_STORE_CTX> verifier(X509_STORE_CTX_new());
    CHECK_EQ(X509_STORE_CTX_init(verifier.get(), roots, sk_X509_value(presented.get(), 0), presented.get()), 1);
    X509_STORE_CTX_set_purpose(verifier.get(), purpose);
    const unsigned role = purpose == X509_PURPOSE_SSL_SERVER ? XKU_SSL_SERVER : XKU_SSL_CLIENT;
    if (X509_verify_cert(verifier.get()) != 1) return VerifyError(verifier.get(), role, options);
    chain.reset(X509_STORE_CTX_get1_chain(verifier.get()));
  }
  return chain;
}

int SelectProtocol(SSL* ssl, const unsigned char** selected, unsigned char* selected_size, const unsigned char* offered,
                   unsigned offered_size, void* /*unused*/) {
  const std::string_view wanted = static_cast<const char*>(SSL_get_app_data(ssl));
  const int outcome = SSL_select_next_proto(const_cast<unsigned char**>(selected), selected_size,
                                            reinterpret_cast<const unsigned char*>(wanted.data()),
                                            static_cast<unsigned>(wanted.size()), offered, offered_size);
  return outcome == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

OpenSslPtr<SSL_CTX> NewSslContext(const Certificates& cas) {
  OpenSslPtr<SSL_CTX> owner(SSL_CTX_new(TLS_method()));
  SSL_CTX* context = owner.get();
  CHECK(context != nullptr) << OpenSslReason();
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  // The TLS 1.2 ciphers that HTTP/2 allows (RFC 9113, section 9.2.2).
  SSL_CTX_set_cipher_list(context, "ECDHE+AESGCM:ECDHE+CHACHA20");
  // A resumed session would skip verification against the current CA bundle.
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  // Without a CA, a client is not asked for a certificate, so no connection has one.
  SSL_CTX_set_verify(context, sk_X509_num(cas.get()) > 0 ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, nullptr);
  SSL_CTX_set_alpn_select_cb(context, SelectProtocol, nullptr);
  for (int i = 0; i < sk_X509_num(cas.get()); ++i) {
    X509* ca = sk_X509_value(cas.get(), i);
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context), ca);
    if (sk_X509_num(cas.get()) <= kMaxNamedCas) SSL_CTX_add_client_CA(context, ca);
  }
  return owner;
}

void VerifyClientsAsEtcdDoes(SSL_CTX* context) {
  // The port's CA may be an intermediate one. Trusting its root instead would admit more clients.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
  // OpenSSL would demand the key usage digitalSignature, which the certificates from Kubernetes' manual lack.
  // TlsStream still checks the extended key usage.
  SSL_CTX_set_purpose(context, X509_PURPOSE_ANY);
}

// Presents the first `links` certificates of the chain.
bool UseChain(SSL_CTX* context, const Certificates& chain, int links, EVP_PKEY* key) {
  ERR_clear_error();
  if (SSL_CTX_use_certificate(context, sk_X509_value(chain.get(), 0)) != 1) return false;
  for (int i = 1; i < links; ++i) {
    if (SSL_CTX_add1_chain_cert(context, sk_X509_value(chain.get(), i)) != 1) return false;
  }
  return SSL_CTX_use_PrivateKey(context, key) == 1;
}

// Returns the chain from the node's certificate to its root.
absl::StatusOr<Certificates> CheckNodeCertificate(SSL_CTX* context, const Certificates& presented,
                                                  const TlsOptions& options) {
  const PemFile file = CertificateFile(options);
  if (absl::Status usable = CheckUsages(file, sk_X509_value(presented.get(), 0)); !usable.ok()) return usable;
  absl::StatusOr<Certificates> chain = VerifyChain(SSL_CTX_get_cert_store(context), presented, options);
  if (!chain.ok()) return chain.status();
  const CertificateIdentity identity = IdentityOfChain(chain->get());
  if (identity.IsForNode(options.node_name)) return chain;
  return file.Error(absl::StrCat("is for ", PrintableName(identity), ", but this node is ", options.node_name),
                    absl::StrCat("give a certificate with the common name ", options.node_name, ", or correct --name"));
}

// Only the clients know the issuer of a port's certificate, so its chain cannot be verified here.
absl::Status CheckPortCertificate(const PemFile& file, X509* certificate) {
  if (X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, /*ca=*/0) != 1) {
    return file.Error("is not a server's certificate", "give one with the extended key usage serverAuth");
  }
  const absl::Time now = absl::Now();
  if (now > NotAfter(certificate))
    return file.Error("expired at " + DateOf(NotAfter(certificate)), "renew the certificate");
  if (now >= NotBefore(certificate)) return absl::OkStatus();
  return file.Error("is not valid before " + DateOf(NotBefore(certificate)),
                    "check the clocks of this machine and of the issuer");
}

std::vector<TlsCredentials::Expiry> ExpiriesOf(const Certificates& certificates) {
  std::vector<TlsCredentials::Expiry> expiries;
  for (int i = 0; i < sk_X509_num(certificates.get()); ++i) {
    const X509* each = sk_X509_value(certificates.get(), i);
    expiries.push_back({.expires = NotAfter(each), .lifetime = NotAfter(each) - NotBefore(each)});
  }
  return expiries;
}

}  // namespace

absl::StatusOr<NodeTlsFiles> NodeTlsFiles::Read(const TlsOptions& options) {
  NodeTlsFiles files;
  absl::Status status = ReadPemFile(CertificateFile(options), files.certificate);
  if (status.ok()) status = ReadPemFile(KeyFile(options), files.key);
  if (status.ok() && HasCa(options)) status = ReadPemFile(CaFile(options), files.ca);
  if (!status.ok()) return status;
  return files;
}

absl::StatusOr<std::shared_ptr<const TlsCredentials>> TlsCredentials::Parse(NodeTlsFiles files,
                                                                            const TlsOptions& options) {
  // Errors left in this thread's queue would confuse its next user, which may be gRPC.
  const absl::Cleanup clear_errors = [] { ERR_clear_error(); };
  const PemFile file = CertificateFile(options);
  absl::StatusOr<Certificates> presented = ParseCertificates(file, files.certificate);
  if (!presented.ok()) return presented.status();
  const absl::StatusOr<OpenSslPtr<EVP_PKEY>> key = ParseKey(KeyFile(options), files.key);
  if (!key.ok()) return key.status();
  const absl::StatusOr<Certificates> cas =
      HasCa(options) ? ParseCertificates(CaFile(options), files.ca) : Certificates(sk_X509_new_null());
  if (!cas.ok()) return cas.status();
  absl::StatusOr<RevocationLists> lists = ParseRevocationLists(CaFile(options), files.ca);
  if (!lists.ok()) return lists.status();

  X509* own = sk_X509_value(presented->get(), 0);
  if (X509_check_private_key(own, key->get()) != 1) {
    return KeyFile(options).Error(absl::StrCat("does not match the certificate in ", options.certificate),
                                  "give the key of the first certificate in that file");
  }
  if (absl::Status usable = CheckKeyType(KeyFile(options), key->get()); !usable.ok()) return usable;
  OpenSslPtr<SSL_CTX> context = NewSslContext(*cas);
  auto credentials = std::make_shared<TlsCredentials>();
  credentials->revocation_lists_ = *std::move(lists);
  Certificates chain;
  int sent_links = 0;
  if (options.is_for_client_port()) {
    if (absl::Status usable = CheckPortCertificate(file, own); !usable.ok()) return usable;
    if (options.own_ca) VerifyClientsAsEtcdDoes(context.get());
    chain = *std::move(presented);
    sent_links = sk_X509_num(chain.get());
    // A public issuer's chain may end in an expired cross-certificate that clients do not need, so only the first
    // counts.
    credentials->certificate_ = ExpiriesOf(chain).front();
    if (options.own_ca) credentials->ca_ = std::ranges::max(ExpiriesOf(*cas), {}, &Expiry::expires);
  } else {
    absl::StatusOr<Certificates> verified = CheckNodeCertificate(context.get(), *presented, options);
    if (!verified.ok()) return verified.status();
    chain = *std::move(verified);
    if (credentials->RevokesAny(chain.get())) {
      return file.Error(absl::StrCat("is revoked by a list in --tls-ca ", options.ca), kReissue);
    }
    sent_links = sk_X509_num(chain.get()) - 1;  // the other side has the root
    credentials->certificate_ = std::ranges::min(ExpiriesOf(chain), {}, &Expiry::expires);
    credentials->ca_ = ExpiriesOf(chain).back();
  }
  if (!UseChain(context.get(), chain, sent_links, key->get())) {
    return file.Error(absl::StrCat("is rejected by OpenSSL: ", OpenSslReason()), kReissue);
  }
  credentials->files_ = std::move(files);
  credentials->ssl_context_ = std::move(context);
  return std::shared_ptr<const TlsCredentials>(std::move(credentials));
}

// X509_V_FLAG_CRL_CHECK would refuse all certificates of a CA that has no list, or whose list is past its next update.
// As in etcd, a list only ever refuses the certificates that it names. Its signature is not checked, since the file
// that holds it is trusted anyway.
bool TlsCredentials::RevokesAny(const stack_st_X509* chain) const {
  for (const std::shared_ptr<X509_CRL>& list : revocation_lists_) {
    for (int i = 0; i < sk_X509_num(chain); ++i) {
      // The result is 2 for an entry that takes a certificate off a list.
      if (X509_CRL_get0_by_cert(list.get(), nullptr, sk_X509_value(chain, i)) == 1) return true;
    }
  }
  return false;
}

}  // namespace troupe
