#include "apps/peer/grpc_tls.h"

#include <grpcpp/grpcpp.h>
#include <grpcpp/security/tls_credentials_options.h>

#include <future>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "cluster/tls/certificate.h"
#include "cluster/tls/tls_context.h"
#include "cluster/tls/tls_credentials.h"
#include "cluster/transport/lane_dial.h"

namespace troupe {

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

RemotePeer ServerOf(const grpc::ClientContext& context, bool tls) {
  RemotePeer server;
  server.tls = tls;
  const std::shared_ptr<const grpc::AuthContext> auth = tls ? context.auth_context() : nullptr;
  if (auth == nullptr) return server;
  const std::vector<grpc::string_ref> pem = auth->FindPropertyValues(GRPC_X509_PEM_CERT_PROPERTY_NAME);
  if (!pem.empty()) server.certificate = IdentityOfPem({pem[0].data(), pem[0].size()});
  return server;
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
