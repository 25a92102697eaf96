#include "server/peer/grpc_tls.h"

#include <grpcpp/alarm.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/security/tls_credentials_options.h>

#include <future>
#include <mutex>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "cluster/tls/certificate.h"
#include "cluster/tls/revocation_check.h"
#include "cluster/tls/tls_context.h"
#include "cluster/tls/tls_credentials.h"
#include "cluster/transport/lane_dial.h"

namespace troupe {
namespace {

// As in socket_options.h, a vanished host is noticed within 30 s.
constexpr int kKeepaliveTimeMs = 10'000;
constexpr int kKeepaliveTimeoutMs = 20'000;
constexpr int kReconnectBackoffMs = 3'600'000;
constexpr int kReleaseCheckMs = 100;
// An attempt that outlasts the keepalive is in the TCP or TLS handshake, which gRPC cancels without a leak. The limit
// is a count, so that it does not expire while this process is paused.
constexpr int kMaxReleaseChecks = (kKeepaliveTimeMs + kKeepaliveTimeoutMs + 5'000) / kReleaseCheckMs;

// If a channel is destroyed while it waits for the server's HTTP/2 SETTINGS, and they then arrive, gRPC 1.51 never
// closes the connection. So a channel is kept until its attempt has ended, for at most 35 s. Towards a peer that does
// not answer, a lane thus holds a socket for each dial of that period.
void ReleaseAfterConnecting(std::shared_ptr<grpc::Channel> channel, int checks_left) {
  if (checks_left == 0 || channel->GetState(/*try_to_connect=*/false) != GRPC_CHANNEL_CONNECTING) return;
  // The alarm owns itself, because an attempt may outlive the node that started it.
  auto* const alarm = new grpc::Alarm;
  alarm->Set(gpr_time_from_millis(kReleaseCheckMs, GPR_TIMESPAN),
             [alarm, channel = std::move(channel), checks_left](bool /*expired*/) mutable {
               ReleaseAfterConnecting(std::move(channel), checks_left - 1);
               delete alarm;
             });
}

// Current versions of gRPC deprecate this way to provide certificates, but Debian's versions have no other.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
std::shared_ptr<grpc::ChannelCredentials> PeerCredentials(const TlsContext* tls) {
  namespace experimental = grpc::experimental;
  if (tls == nullptr) return grpc::InsecureChannelCredentials();
  const std::shared_ptr<const TlsCredentials> credentials = tls->credentials();
  const NodeTlsFiles& files = credentials->files();
  const std::vector<experimental::IdentityKeyCertPair> identity = {
      {.private_key = files.key, .certificate_chain = files.certificate}};
  experimental::TlsChannelCredentialsOptions options;
  options.set_certificate_provider(std::make_shared<experimental::StaticDataCertificateProvider>(files.ca, identity));
  options.watch_root_certs();
  options.watch_identity_key_cert_pairs();
  options.set_verify_server_certs(true);
  // Replaces only the check of the host name, which follows that of the chain.
  options.set_certificate_verifier(std::make_shared<experimental::NoOpCertificateVerifier>());
  options.set_check_call_host(false);
  return experimental::TlsCredentials(options);
}
#pragma GCC diagnostic pop

}  // namespace

std::shared_ptr<grpc::Channel> PeerChannel(const std::string& target, const TlsContext* tls,
                                           grpc::ChannelArguments arguments) {
  // gRPC stays initialized for the rest of the process, because its shutdown can block for 10 s.
  static std::once_flag initialized;
  std::call_once(initialized, grpc_init);
  // No connection is shared with another channel, and no backoff is inherited from an earlier one.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // Size limits would apply only after decompression.
  arguments.SetInt(GRPC_ARG_ENABLE_PER_MESSAGE_DECOMPRESSION, 0);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepaliveTimeMs);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kKeepaliveTimeoutMs);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  // A second attempt would not show in the channel's state, and could leak. The backoff is also gRPC's connect timeout,
  // after which it retries at once, so the keepalive has to end an attempt that gets no SETTINGS.
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, kReconnectBackoffMs);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  std::shared_ptr<grpc::Channel> channel = grpc::CreateCustomChannel(target, PeerCredentials(tls), arguments);
  return {channel.get(),
          [channel](grpc::Channel*) mutable { ReleaseAfterConnecting(std::move(channel), kMaxReleaseChecks); }};
}

RemotePeer ServerOf(const grpc::ClientContext& context, bool tls) {
  RemotePeer server;
  server.tls = tls;
  const std::shared_ptr<const grpc::AuthContext> auth = tls ? context.auth_context() : nullptr;
  if (auth == nullptr) return server;
  const std::vector<grpc::string_ref> pem = auth->FindPropertyValues(GRPC_X509_PEM_CERT_PROPERTY_NAME);
  if (!pem.empty()) server.certificate = IdentityOfPem({pem[0].data(), pem[0].size()});
  return server;
}

void WatchServer(const grpc::ClientContext& context, RevocationCheck& check) {
  const std::shared_ptr<const grpc::AuthContext> auth = context.auth_context();
  if (auth == nullptr) return;
  std::string chain;
  for (const char* property : {GRPC_X509_PEM_CERT_PROPERTY_NAME, GRPC_X509_PEM_CERT_CHAIN_PROPERTY_NAME}) {
    for (const grpc::string_ref& pem : auth->FindPropertyValues(property)) chain.append(pem.data(), pem.size());
  }
  check.SetPresentedChain(chain);
}

absl::Status RejectionIn(const grpc::Status& status) {
  constexpr size_t kMaxMessageBytes = 200;
  const grpc::StatusCode code = status.error_code();
  if (code != grpc::StatusCode::UNAUTHENTICATED && code != grpc::StatusCode::PERMISSION_DENIED) return absl::OkStatus();
  const std::string message = absl::CEscape(status.error_message().substr(0, kMaxMessageBytes));
  return absl::PermissionDeniedError(absl::StrCat("it says: ", absl::StrReplaceAll(message, {{"\\'", "'"}})));
}

std::vector<absl::Status> DiagnoseTls(const TlsContext& tls, const std::vector<std::string>& addresses,
                                      absl::Duration timeout) {
  std::vector<absl::Status> results(addresses.size());
  if (addresses.empty()) return results;
  size_t pending = addresses.size();
  std::promise<void> finished;
  const auto loop = std::make_shared<EventLoop>();
  std::vector<std::shared_ptr<LaneDial>> dials;
  for (size_t i = 0; i < addresses.size(); ++i) {
    const auto done = [&, i](const absl::StatusOr<std::shared_ptr<LaneConnection>>& connection,
                             std::vector<LaneMessage>& /*answer*/) {
      const absl::Status& status = connection.status();
      if (connection.ok()) (*connection)->Shutdown();
      if (absl::IsUnimplemented(status) || absl::IsPermissionDenied(status)) results[i] = status;
      if (--pending == 0) finished.set_value();
    };
    dials.push_back(std::make_shared<LaneDial>(Lane::kControl, *loop, LaneDial::Options{.tls = &tls},
                                               LaneMessage{LaneMessage::Kind::kWho, ""}, done));
    dials.back()->Start(addresses[i], loop);
  }
  finished.get_future().wait_for(absl::ToChronoNanoseconds(timeout));
  loop->Stop();
  return results;
}

}  // namespace troupe
