#include "apps/certs/issuer.h"

#include <glog/logging.h>
#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "apps/certs/names.h"

namespace troupe::certs {
namespace {

// A new certificate must be valid on a machine whose clock is behind.
constexpr absl::Duration kBackdating = absl::Hours(1);
constexpr int kSerialBits = 127;

absl::Status OpenSslError(const char* action) {
  const std::string reason = OpenSslReason();
  ERR_clear_error();
  return absl::InternalError(absl::StrCat("OpenSSL cannot ", action, ": ", reason));
}

// Two CAs get different names, so that they can share a bundle and errors tell them apart.
std::string CaNameOf(const X509& certificate) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> hash = {};
  X509_pubkey_digest(&certificate, EVP_sha256(), hash.data(), nullptr);
  return absl::StrFormat("Troupe CA %02x%02x%02x%02x", hash[0], hash[1], hash[2], hash[3]);
}

bool AddExtensions(const Profile& profile, X509* certificate, X509* issuer) {
  const bool ca = profile.kind == CertKind::kCa;
  std::vector<std::pair<int, const char*>> extensions = {
      {NID_basic_constraints, ca ? "critical,CA:TRUE" : "critical,CA:FALSE"},
      {NID_key_usage, ca ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature"},
      {NID_subject_key_identifier, "hash"}};
  if (!ca) {
    extensions.emplace_back(NID_authority_key_identifier, "keyid,issuer");
    extensions.emplace_back(NID_ext_key_usage,
                            profile.kind == CertKind::kNode ? "serverAuth,clientAuth" : "clientAuth");
  }
  X509V3_CTX context = {};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  for (const auto& [nid, value] : extensions) {
    const OpenSslPtr<X509_EXTENSION> extension(X509V3_EXT_conf_nid(nullptr, &context, nid, value));
    if (extension == nullptr || X509_add_ext(certificate, extension.get(), -1) != 1) return false;
  }
  if (profile.hosts.empty()) return true;
  const OpenSslPtr<GENERAL_NAMES> names(GENERAL_NAMES_new());
  for (const std::string& host : profile.hosts) {
    GENERAL_NAME* name =
        a2i_GENERAL_NAME(nullptr, nullptr, nullptr, IsIpAddress(host) ? GEN_IPADD : GEN_DNS, host.c_str(), 0);
    if (name == nullptr || sk_GENERAL_NAME_push(names.get(), name) <= 0) return false;
  }
  return X509_add1_ext_i2d(certificate, NID_subject_alt_name, names.get(), 0, X509V3_ADD_DEFAULT) == 1;
}

template <typename Write>
std::string Written(Write write) {
  const OpenSslPtr<BIO> memory(BIO_new(BIO_s_mem()));
  CHECK(write(memory.get()) == 1);
  char* text = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(memory.get(), &text));
  return {text, size};
}

}  // namespace

absl::StatusOr<pem::Key> GenerateKey() {
  pem::Key key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  if (key == nullptr) return OpenSslError("generate a key");
  return key;
}

absl::StatusOr<pem::Certificate> Sign(const Profile& profile, EVP_PKEY& key, const KeyPair* ca) {
  pem::Certificate result(X509_new());
  X509* const certificate = result.get();
  if (certificate == nullptr || X509_set_pubkey(certificate, &key) != 1) return OpenSslError("use the key");
  X509* const issuer = ca == nullptr ? certificate : ca->certificate.get();
  EVP_PKEY* const signing_key = ca == nullptr ? &key : ca->key.get();
  const std::string name = profile.kind == CertKind::kCa ? CaNameOf(*certificate) : profile.name;
  const OpenSslPtr<BIGNUM> serial(BN_new());
  const bool signed_ok =
      X509_set_version(certificate, X509_VERSION_3) == 1 &&
      BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
      BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr &&
      X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), NID_commonName, MBSTRING_UTF8,
                                 reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0) == 1 &&
      X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
      ASN1_TIME_set(X509_getm_notBefore(certificate), absl::ToTimeT(profile.now - kBackdating)) != nullptr &&
      ASN1_TIME_set(X509_getm_notAfter(certificate), absl::ToTimeT(profile.expires)) != nullptr &&
      AddExtensions(profile, certificate, issuer) &&
      // Without a digest, OpenSSL takes the key's default: SHA-256 for EC and RSA.
      X509_sign(certificate, signing_key, nullptr) > 0;
  if (!signed_ok) return OpenSslError("sign a certificate");
  return result;
}

CertKind KindOf(X509& certificate) {
  if (X509_check_ca(&certificate) != 0) return CertKind::kCa;
  const bool lists_usages = (X509_get_extension_flags(&certificate) & EXFLAG_XKUSAGE) != 0;
  return lists_usages && (X509_get_extended_key_usage(&certificate) & XKU_SSL_SERVER) != 0 ? CertKind::kNode
                                                                                           : CertKind::kUser;
}

std::string ToPem(const EVP_PKEY& key) {
  return Written([&](BIO* out) { return PEM_write_bio_PrivateKey(out, &key, nullptr, nullptr, 0, nullptr, nullptr); });
}

std::string ToPem(const X509& certificate) {
  return Written([&](BIO* out) { return PEM_write_bio_X509(out, &certificate); });
}

}  // namespace troupe::certs
