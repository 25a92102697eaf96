// Finds what OpenSSL would silently skip in a file of certificates. It takes everything outside a well-formed PEM block
// for a comment, so a CA that was appended in another form would not be trusted, and nobody would be told.
#ifndef TROUPE_SUPPORT_PEM_TEXT_H_
#define TROUPE_SUPPORT_PEM_TEXT_H_

#include <optional>
#include <string>

namespace troupe {

struct PemFault {
  std::string problem;  // follows the file's name, as in "has binary data in line 12"
  std::string remedy;
};

// Comments, keys and revocation lists are no faults. The contents of blocks are left to OpenSSL.
std::optional<PemFault> FindPemFault(const std::string& text);

}  // namespace troupe

#endif  // TROUPE_SUPPORT_PEM_TEXT_H_
