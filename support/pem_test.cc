#include "support/pem.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"

namespace troupe {
namespace {

using std::string_literals::operator""s;

constexpr char kBase64[] =
    "MIHwMIGjoAMCAQICFDiWn2uRQQonoG2PKufc+U9Ca3iuMAUGAytlcDANMQswCQYD\n"
    "VQQDDAJjYTAgFw0yNzAxMDUxMzE3MDVaGA8yMTI2MTIxMjEzMTcwNVowDTELMAkG\n"
    "A1UEAwwCY2EwKjAFBgMrZXADIQDZVHMJv2LMm5s21jmkqtvWB4YnMYAjaF6VYIG2\n"
    "dlAh76MTMBEwDwYDVR0TAQH/BAUwAwEB/zAFBgMrZXADQQDh5ixhAQwp2IH84gbb\n"
    "mzIrf9RnfOI5zYwa+YVM+NlI5zhIU8pWZ8aMrRUUWjGfHmKjaBBbKGKq01QCPXqy\n"
    "z1YF\n";

std::string Block(const std::string& label, const std::string& base64 = kBase64) {
  return "-----BEGIN " + label + "-----\n" + base64 + "-----END " + label + "-----\n";
}

// Returns the number of certificates, or the error.
std::string Parsed(const std::string& text) {
  const auto certificates = pem::ParseCertificates(text);
  EXPECT_EQ(ERR_peek_error(), 0);
  return certificates.ok() ? std::to_string(certificates->size()) : std::string(certificates.status().message());
}

TEST(PemTest, ReadsEveryCertificateOfABundle) {
  const std::string one = Block("CERTIFICATE");
  for (const std::string& second : {
           one,
           "\xef\xbb\xbf" + absl::StrReplaceAll(one, {{"\n", "\r\n"}}),
           absl::StrReplaceAll(one, {{"\n", " \t\n"}}),
           one.substr(0, one.size() - 1),
           one + '\0',
           "\nsubject=caf\xe9\n" + one,
           "# " + absl::StrReplaceAll(one, {{"\n", "\n# "}}) + "\n" + one,
           Block("TRUSTED CERTIFICATE"),
           Block("EC PARAMETERS") + Block("PRIVATE KEY") + Block("X509 CRL") + Block("CERTIFICATE REQUEST") + one,
       }) {
    EXPECT_EQ(Parsed(one + second), "2") << second;
  }
}

TEST(PemTest, RefusesACertificateThatOpenSslWouldSkip) {
  const std::string one = Block("CERTIFICATE");
  const std::string error = "has a damaged or incomplete certificate, or data in another format than PEM";
  std::string der, utf16;
  ASSERT_TRUE(absl::Base64Unescape(kBase64, &der));
  for (const char c : one) utf16 += {c, '\0'};
  for (const std::string& other : {
           "  " + absl::StrReplaceAll(one, {{"\n", "\n  "}}) + "\n",
           absl::StrReplaceAll(one, {{"\n", "\\n"}}),
           absl::StrReplaceAll(one, {{"\n", "\r"}}),
           absl::StrReplaceAll(one, {{"\n", " "}}),
           "\n\xef\xbb\xbf" + one,
           one.substr(0, one.size() - 1) + one,
           one.substr(0, one.size() / 2),
           Block("CERTIFICATE", "AAAA\n"),
           Block("PKCS7"),
           der,
           utf16,
       }) {
    EXPECT_EQ(Parsed(other), error) << other;
    EXPECT_EQ(Parsed(one + other), error) << other;
    EXPECT_EQ(Parsed(other + one), error) << other;
  }
}

TEST(PemTest, AFileNeedsACertificate) {
  for (const std::string& text : {""s, "# none\n"s, Block("PRIVATE KEY"), std::string(kBase64)}) {
    EXPECT_EQ(Parsed(text), "has no PEM certificate") << text;
  }
}

}  // namespace
}  // namespace troupe
