#include "cluster/tls/certificate.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "support/openssl.h"

namespace troupe {
namespace {

constexpr size_t kMaxPrintedNameBytes = 64;

// If the subject has several common names, the last is the most specific.
std::string CommonNameOf(const X509* certificate) {
  const X509_NAME* subject = X509_get_subject_name(certificate);
  int last = -1;
  for (int next = -1; (next = X509_NAME_get_index_by_NID(subject, NID_commonName, next)) >= 0;) last = next;
  if (last < 0) return "";
  unsigned char* text = nullptr;
  const int size = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
  if (size < 0) return "(unreadable name)";
  std::string name(reinterpret_cast<const char*>(text), static_cast<size_t>(size));
  OPENSSL_free(text);
  return name;
}

CertificateIdentity IdentityOf(X509* certificate) {
  CertificateIdentity identity;
  identity.common_name = CommonNameOf(certificate);
  identity.server_auth = HasExtendedUsage(certificate, XKU_SSL_SERVER);
  identity.expires = NotAfter(certificate);
  identity.lifetime = identity.expires - NotBefore(certificate);
  const OpenSslPtr<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_DNS) continue;
    identity.dns_names.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(name->d.dNSName)),
                                    static_cast<size_t>(ASN1_STRING_length(name->d.dNSName)));
  }
  return identity;
}

}  // namespace

CertificateIdentity IdentityOfChain(const stack_st_X509* chain) {
  CertificateIdentity identity = IdentityOf(sk_X509_value(chain, 0));
  for (int i = 1; i < sk_X509_num(chain); ++i) {
    const X509* issuer = sk_X509_value(chain, i);
    if (NotAfter(issuer) >= identity.expires) continue;
    identity.expires = NotAfter(issuer);
    identity.lifetime = identity.expires - NotBefore(issuer);
  }
  return identity;
}

std::optional<CertificateIdentity> IdentityOfPem(std::string_view pem) {
  const OpenSslPtr<X509> certificate(PEM_read_bio_X509(ReadingBio(pem).get(), nullptr, NoPassword, nullptr));
  ERR_clear_error();
  if (certificate == nullptr) return std::nullopt;
  return IdentityOf(certificate.get());
}

absl::Time NotBefore(const x509_st* certificate) { return TimeOf(X509_get0_notBefore(certificate)); }
absl::Time NotAfter(const x509_st* certificate) { return TimeOf(X509_get0_notAfter(certificate)); }

bool HasExtendedUsage(x509_st* certificate, unsigned usage) {
  return (X509_get_extension_flags(certificate) & EXFLAG_XKUSAGE) != 0 &&
         (X509_get_extended_key_usage(certificate) & usage) != 0;
}

// Without the extension in question, OpenSSL's getters return all usages.
bool AllowsExtendedUsage(x509_st* certificate, unsigned usage) {
  return (X509_get_extended_key_usage(certificate) & (usage | XKU_ANYEKU)) != 0;
}

std::string WhyUnfitForRole(x509_st* certificate, unsigned role, bool is_issuer) {
  const char* name = role == XKU_SSL_CLIENT ? "clientAuth" : "serverAuth";
  if ((X509_get_extended_key_usage(certificate) & role) == 0)
    return absl::StrCat("lacks the extended key usage ", name);
  if ((X509_get_key_usage(certificate) & (is_issuer ? KU_KEY_CERT_SIGN : KU_DIGITAL_SIGNATURE)) == 0) {
    return absl::StrCat("lacks the key usage ", is_issuer ? "keyCertSign" : "digitalSignature");
  }
  return absl::StrCat("has a type or a trust setting that rules out ", name);
}

std::string PrintableName(const CertificateIdentity& identity) {
  const std::string name =
      identity.common_name.empty() ? absl::StrJoin(identity.dns_names, ", ") : identity.common_name;
  return name.empty() ? "no name" : absl::CEscape(name.substr(0, kMaxPrintedNameBytes));
}

}  // namespace troupe
