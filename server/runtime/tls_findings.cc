#include "server/runtime/tls_findings.h"

#include <optional>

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

TlsFinding AssessReload(const std::string& subject, const absl::Status& error) {
  if (error.ok()) return {subject, Level::kFine, {.summary = "the " + subject + " are valid again"}};
  return {subject,
          Level::kWarning,
          {.summary = "the " + subject +
                      " cannot be reloaded: " + Harmless(absl::StrReplaceAll(error.message(), {{"\n  ", "; "}})),
           .remedy = "correct the files; the node keeps using the previous ones, but could not restart"}};
}

std::optional<Problem> TlsModeWarning(const NodeConfig& config, bool etcd_auth_enabled) {
  const TlsMode mode = TlsModeOf(config);
  if (mode == TlsMode::kTransitional) {
    return Problem{.summary = "TLS is transitional, so plaintext and anonymous callers still have full access",
                   .remedy = "once all nodes and clients use TLS, restart each node with --tls-mode=required"};
  }
  const bool exposes_etcd = ExposesEtcdApi(config) && !etcd_auth_enabled && config.etcd_tls_ca.empty();
  if (mode == TlsMode::kRequired || (ListensOnLoopback(config) && !exposes_etcd)) return std::nullopt;
  if (ListensOnLoopback(config) && !TlsIsTurnedOff(config)) {
    return Problem{.summary = "etcd's port serves only callers on loopback, because it needs no login",
                   .remedy = "run `etcdctl auth enable` on this machine, or pass --tls-mode=off to admit anybody"};
  }
  const char* exposure = ListensOnLoopback(config) ? "the etcd port can read and change the default keyspace"
                                                   : "the gRPC port can read and change all data";
  return Problem{.summary = absl::StrCat(config.etcd_tls_cert.empty() ? "TLS" : "the nodes' TLS",
                                         " is off, so anyone who reaches ", exposure),
                 .remedy = "see `troupe-node --help=security` to turn on TLS, or listen on loopback only"};
}

constexpr char kRequireTls[] =
    "see `troupe-node --help=security` to make the nodes require TLS, or keep those ports behind a firewall";

std::optional<Problem> EtcdProtectionWarning(const NodeConfig& config, bool etcd_auth_enabled) {
  if (etcd_auth_enabled || !config.etcd_tls_ca.empty()) {
    return Problem{
        .summary =
            "only etcd's port is protected: anyone who reaches --listen or --http can read and change the same data",
        .remedy = kRequireTls};
  }
  if (config.etcd_tls_cert.empty()) return std::nullopt;
  return Problem{.summary =
                     "--etcd-tls-cert authenticates nobody: anyone who reaches etcd's port, --listen or --http can "
                     "read and change the data",
                 .remedy = kRequireTls};
}

std::optional<Problem> EtcdPasswordWarning(const NodeConfig& config, bool etcd_auth_enabled) {
  if (!etcd_auth_enabled || !config.etcd_tls_cert.empty()) return std::nullopt;
  return Problem{.summary = "etcd's port accepts passwords and tokens in plaintext",
                 .remedy = "give the port --etcd-tls-cert and --etcd-tls-key, or make the nodes require TLS"};
}

std::optional<Problem> HttpCertificateWarning(const NodeConfig& config) {
  if (config.http_tls_cert.empty() || config.http == "off") return std::nullopt;
  return Problem{
      .summary =
          "--http-tls-cert authenticates nobody: anyone who reaches --http or --listen can read and change all data",
      .remedy = kRequireTls};
}

TlsFinding ExposureFinding(const std::string& subject, const std::optional<Problem>& warning) {
  if (warning.has_value()) return {subject, Level::kWarning, *warning};
  return {subject, Level::kFine, {.summary = "the warning about the " + subject + " no longer applies"}};
}

}  // namespace

std::vector<TlsFinding> AssessExposure(const NodeConfig& config, bool etcd_auth_enabled) {
  std::vector<TlsFinding> findings = {ExposureFinding("TLS mode", TlsModeWarning(config, etcd_auth_enabled))};
  // Every port then needs TLS and a login.
  if (TlsModeOf(config) == TlsMode::kRequired) return findings;
  if (!config.etcd_listen.empty()) {
    findings.push_back(ExposureFinding("etcd port", EtcdProtectionWarning(config, etcd_auth_enabled)));
    findings.push_back(ExposureFinding("etcd passwords", EtcdPasswordWarning(config, etcd_auth_enabled)));
  }
  findings.push_back(ExposureFinding("HTTP port", HttpCertificateWarning(config)));
  return findings;
}

bool EtcdAuthEnabled(const PolicySource& policy) {
  const std::shared_ptr<const AuthPolicy> latest = policy.Latest();
  return latest != nullptr && latest->etcd_auth_enabled();
}

std::vector<TlsFinding> AssessPortTls(const TlsState& state, const std::string& port_flags, const std::string& node,
                                      absl::Time now) {
  const Validity certificate{.what = absl::StrCat("certificate in ", port_flags, "-cert"),
                             .expires = state.certificate_expires,
                             .lifetime = state.certificate_lifetime,
                             .remedy = absl::StrCat("renew it, and replace the files of ", port_flags, "-cert and ",
                                                    port_flags, "-key; no restart is needed")};
  std::vector<TlsFinding> findings = {
      AssessExpiry(certificate, node, now),
      AssessReload(absl::StrCat("files for ", port_flags, "-cert"), state.reload_error)};
  if (state.ca_expires == absl::InfiniteFuture()) return findings;  // the port has no CA of its own
  const Validity ca{
      .what = absl::StrCat("CA certificate in ", port_flags, "-ca"),
      .expires = state.ca_expires,
      .lifetime = state.ca_lifetime,
      .remedy = absl::StrCat("add a new CA to ", port_flags, "-ca, then replace the clients' certificates")};
  findings.push_back(AssessExpiry(ca, node, now));
  return findings;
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
  return {AssessExpiry(certificate, node, now), AssessExpiry(ca, node, now),
          AssessReload("TLS files", state.reload_error)};
}

}  // namespace troupe
