// Keeps a private CA in a directory, and issues certificates for nodes and users from it.
//
// Everything is checked and signed before the first file is written. Each file is written atomically, a key before its
// certificate, and a key is replaced only while its certificate is from another CA. So a run that was killed can be
// repeated.
//
// Read next: issuer.h, names.h.
#ifndef TROUPE_APPS_CERTS_CERTS_H_
#define TROUPE_APPS_CERTS_CERTS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe::certs {

inline constexpr uint64_t kDefaultDays = 365;
// Also the lifetime of a new CA. No certificate outlives its CA.
inline constexpr uint64_t kMaxDays = 3650;

struct Request {
  std::string directory;
  std::vector<std::string> nodes;
  // DNS names and IP addresses of the nodes, besides their own names and loopback. "{name}" is the node's name.
  std::vector<std::string> hosts;
  // Besides "admin", who may be named only with `renew`.
  std::vector<std::string> users;
  uint64_t days = kDefaultDays;
  // Replaces the certificates of the named nodes and users. They keep their hosts, and their keys unless the CA has
  // changed.
  bool renew = false;
};

enum class CertKind { kCa, kNode, kUser };
enum class CertAction { kCreated, kRenewed, kKept };

struct Entry {
  std::string name;
  CertKind kind = CertKind::kCa;
  CertAction action = CertAction::kKept;
  std::string certificate_path, key_path;
  absl::Time expires;
  std::vector<std::string> hosts;
};

// Returns the CA, the nodes, the administrator and the other users, in this order.
absl::StatusOr<std::vector<Entry>> Issue(const Request& request, absl::Time now);

}  // namespace troupe::certs

#endif  // TROUPE_APPS_CERTS_CERTS_H_
