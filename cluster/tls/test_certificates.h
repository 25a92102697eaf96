// Makes certificates for tests, including invalid ones.
#ifndef TROUPE_CLUSTER_TLS_TEST_CERTIFICATES_H_
#define TROUPE_CLUSTER_TLS_TEST_CERTIFICATES_H_

#include <memory>
#include <string>

#include "absl/time/time.h"
#include "cluster/tls/tls_context.h"

struct evp_pkey_st;
struct x509_st;

namespace troupe {

class TestCertificate {
 public:
  struct Fields {
    std::string name;
    std::string usages = "serverAuth,clientAuth";  // empty for a CA
    std::string alternative_names = "DNS:localhost";
    // Relative to now.
    absl::Duration begins = -absl::Hours(1);
    absl::Duration ends = absl::Hours(24);
  };

  static TestCertificate NewCa(const std::string& name, absl::Duration ends = absl::Hours(48));
  TestCertificate Issue(const Fields& fields) const { return TestCertificate(fields, this); }

  std::string pem() const;
  // Encrypted if there is a password.
  std::string key_pem(const std::string& password = "") const;

 private:
  TestCertificate(const Fields& fields, const TestCertificate* issuer);

  std::shared_ptr<evp_pkey_st> key_;
  std::shared_ptr<x509_st> certificate_;
};

void WriteTestFile(const std::string& path, const std::string& contents);
// Writes the three files to a new directory.
TlsOptions WriteTestFiles(const std::string& node_name, const TestCertificate& own, const std::string& ca_pem);

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TLS_TEST_CERTIFICATES_H_
