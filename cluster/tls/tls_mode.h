#ifndef TROUPE_CLUSTER_TLS_TLS_MODE_H_
#define TROUPE_CLUSTER_TLS_TLS_MODE_H_

namespace troupe {

enum class TlsMode {
  kOff,
  // For the move from plaintext: both are accepted, and callers without credentials may do everything.
  kTransitional,
  kRequired,
};

// As in --tls-mode and in responses.
constexpr const char* TlsModeName(TlsMode mode) {
  if (mode == TlsMode::kOff) return "off";
  return mode == TlsMode::kTransitional ? "transitional" : "required";
}

}  // namespace troupe

#endif  // TROUPE_CLUSTER_TLS_TLS_MODE_H_
