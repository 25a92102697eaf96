#ifndef TROUPE_SUPPORT_SHA256_H_
#define TROUPE_SUPPORT_SHA256_H_

#include <glog/logging.h>
#include <openssl/evp.h>

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

namespace troupe {

// OpenSSL's SHA-256, of bytes that come in pieces.
class Sha256 {
 public:
  static constexpr size_t kBytes = 32;

  Sha256() { CHECK_EQ(EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr), 1); }

  void Add(std::string_view bytes) { CHECK_EQ(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()), 1); }

  // Returns the digest, and begins the next one.
  std::string Finish() {
    std::string digest(kBytes, '\0');
    CHECK_EQ(EVP_DigestFinal_ex(context_.get(), reinterpret_cast<unsigned char*>(digest.data()), nullptr), 1);
    CHECK_EQ(EVP_DigestInit_ex(context_.get(), nullptr, nullptr), 1);
    return digest;
  }

 private:
  std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context_{EVP_MD_CTX_new(), EVP_MD_CTX_free};
};

}  // namespace troupe

#endif  // TROUPE_SUPPORT_SHA256_H_
