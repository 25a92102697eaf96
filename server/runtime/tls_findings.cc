#include "server/runtime/tls_findings.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "server/access/expiring_credentials.h"
#include "support/text.h"

namespace troupe {
namespace {

using Level = TlsFinding::Level;

struct Validity {
  std::string what;
  absl::Time expires;
  absl::Duration lifetime;
  std::string remedy;
};

TlsFinding AssessExpiry(const Validity& validity, const std::string& node, absl::Time now) {
  const std::string& what = validity.what;
  const std::string when = absl::FormatTime("%Y-%m-%d %H:%M UTC", validity.expires, absl::UTCTimeZone());
  if (now > validity.expires) {
    return {
        what,
        Level::kProblem,
        {.summary = absl::StrCat("the ", what, " of node ", node, " expired at ", when, ", so new connections fail"),
         .remedy = validity.remedy,
         .own = true}};
  }
  if (ExpiresSoon(validity.expires, validity.lifetime, now)) {
    return {what,
            Level::kWarning,
            {.summary = absl::StrCat("the ", what, " expires at ", when), .remedy = validity.remedy}};
  }
  return {what, Level::kFine, {.summary = absl::StrCat("the ", what, " is now valid until ", when)}};
}

TlsFinding AssessReload(const absl::Status& error) {
  const std::string subject = "TLS files";
  if (error.ok()) return {subject, Level::kFine, {.summary = "the TLS files are valid again"}};
  return {subject,
          Level::kWarning,
          {.summary =
               "the TLS files cannot be reloaded: " + Harmless(absl::StrReplaceAll(error.message(), {{"\n  ", "; "}})),
           .remedy = "correct the files; the node keeps using the previous ones, but could not restart"}};
}

}  // namespace

std::optional<Problem> TlsModeWarning(const NodeConfig& config) {
  const TlsMode mode = TlsModeOf(config);
  if (mode == TlsMode::kTransitional) {
    return Problem{.summary = "TLS is transitional, so plaintext and anonymous callers still have full access",
                   .remedy = "once all nodes and clients use TLS, restart each node with --tls-mode=required"};
  }
  if (mode == TlsMode::kRequired || (ListensOnLoopback(config) && !ExposesEtcdApi(config))) return std::nullopt;
  const char* exposure = ListensOnLoopback(config) ? "the etcd port can read and change the default keyspace"
                                                   : "the gRPC port can read and change all data";
  return Problem{.summary = absl::StrCat("TLS is off, so anyone who reaches ", exposure),
                 .remedy = "see `troupe-node --help=security` to turn on TLS, or listen on loopback only"};
}

std::vector<TlsFinding> AssessTls(const TlsState& state, const std::string& node, absl::Time now) {
  const Validity certificate{.what = "TLS certificate",
                             .expires = state.certificate_expires,
                             .lifetime = state.certificate_lifetime,
                             .remedy =
                                 "run `troupe certs DIR NODE --renew` or ask your CA, and replace the files of "
                                 "--tls-cert and --tls-key; no restart is needed"};
  const Validity ca{.what = "CA certificate",
                    .expires = state.ca_expires,
                    .lifetime = state.ca_lifetime,
                    .remedy = "add a new CA to --tls-ca on all nodes and clients, then replace their certificates"};
  return {AssessExpiry(certificate, node, now), AssessExpiry(ca, node, now), AssessReload(state.reload_error)};
}

}  // namespace troupe
