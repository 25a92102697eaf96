#include "cluster/tls/test_certificates.h"

#include <glog/logging.h>
#include <gtest/gtest.h>
#include <openssl/pem.h>

#include <cstdlib>
#include <fstream>

#include "support/openssl.h"

namespace troupe {
namespace {

void AddExtension(X509* certificate, int nid, const std::string& value) {
  X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, nullptr, nid, value.c_str());
  CHECK(extension != nullptr) << value;
  X509_add_ext(certificate, extension, -1);
  X509_EXTENSION_free(extension);
}

std::string ContentsOf(const OpenSslPtr<BIO>& bio) {
  char* data = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &data);
  return {data, static_cast<size_t>(size)};
}

}  // namespace

TestCertificate TestCertificate::NewCa(const std::string& name, absl::Duration ends) {
  return TestCertificate({.name = name, .usages = "", .ends = ends}, nullptr);
}

TestCertificate::TestCertificate(const Fields& fields, const TestCertificate* issuer)
    : key_(EVP_EC_gen("P-256"), EVP_PKEY_free), certificate_(X509_new(), X509_free) {
  if (issuer == nullptr) issuer = this;
  X509* made = certificate_.get();
  X509_set_version(made, X509_VERSION_3);
  X509_set_pubkey(made, key_.get());
  X509_gmtime_adj(X509_getm_notBefore(made), absl::ToInt64Seconds(fields.begins));
  X509_gmtime_adj(X509_getm_notAfter(made), absl::ToInt64Seconds(fields.ends));
  const std::string text = fields.name.empty() ? "Test" : fields.name;
  X509_NAME_add_entry_by_txt(X509_get_subject_name(made), fields.name.empty() ? "O" : "CN", MBSTRING_UTF8,
                             reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()), -1, 0);
  X509_set_issuer_name(made, X509_get_subject_name(issuer->certificate_.get()));
  if (fields.usages.empty()) {
    AddExtension(made, NID_basic_constraints, "critical,CA:TRUE");
  } else {
    AddExtension(made, NID_ext_key_usage, fields.usages);
    AddExtension(made, NID_subject_alt_name, fields.alternative_names);
  }
  CHECK_GT(X509_sign(made, issuer->key_.get(), EVP_sha256()), 0);
}

std::string TestCertificate::pem() const {
  const OpenSslPtr<BIO> bio(BIO_new(BIO_s_mem()));
  PEM_write_bio_X509(bio.get(), certificate_.get());
  return ContentsOf(bio);
}

std::string TestCertificate::key_pem(const std::string& password) const {
  const OpenSslPtr<BIO> bio(BIO_new(BIO_s_mem()));
  PEM_write_bio_PKCS8PrivateKey(bio.get(), key_.get(), password.empty() ? nullptr : EVP_aes_128_cbc(), password.data(),
                                static_cast<int>(password.size()), nullptr, nullptr);
  return ContentsOf(bio);
}

void WriteTestFile(const std::string& path, const std::string& contents) {
  CHECK(std::ofstream(path) << contents << std::flush) << path;
}

TlsOptions WriteTestFiles(const std::string& node_name, const TestCertificate& own, const std::string& ca_pem) {
  std::string directory = testing::TempDir() + "/tls-XXXXXX";
  PCHECK(mkdtemp(directory.data()) != nullptr);
  TlsOptions options{.certificate = directory + "/tls.crt",
                     .key = directory + "/tls.key",
                     .ca = directory + "/ca.crt",
                     .node_name = node_name};
  WriteTestFile(options.certificate, own.pem());
  WriteTestFile(options.key, own.key_pem());
  WriteTestFile(options.ca, ca_pem);
  return options;
}

}  // namespace troupe
