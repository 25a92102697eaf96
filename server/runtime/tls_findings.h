// The rules for what a node reports about its TLS setup. Pure functions; tls_monitor.h applies them.
#ifndef TROUPE_SERVER_RUNTIME_TLS_FINDINGS_H_
#define TROUPE_SERVER_RUNTIME_TLS_FINDINGS_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "cluster/health/health.h"
#include "cluster/tls/tls_context.h"
#include "server/config/node_config.h"

namespace troupe {

// The warning for plaintext beyond loopback, or for transitional mode.
std::optional<Problem> TlsModeWarning(const NodeConfig& config);

struct TlsFinding {
  enum class Level { kFine, kWarning, kProblem };

  std::string subject;
  Level level = Level::kFine;
  // For kFine, the summary is what to log if the subject had a warning or a problem before.
  Problem text;
};

// Returns one finding each for the certificate, the CA and the reload. A certificate draws a warning in its last 30
// days or the last quarter of its lifetime, whichever is shorter, and is a problem once it has expired.
std::vector<TlsFinding> AssessTls(const TlsState& state, const std::string& node, absl::Time now);

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_TLS_FINDINGS_H_
