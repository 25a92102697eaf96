#ifndef TROUPE_CLUSTER_TLS_TLS_MODE_H_
#define TROUPE_CLUSTER_TLS_TLS_MODE_H_

namespace troupe {

enum class TlsMode {
  kOff,
  // For the move from plaintext: both are accepted, and callers without credentials may do everything.
  kTransitional,
  kRequired,
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TLS_TLS_MODE_H_
