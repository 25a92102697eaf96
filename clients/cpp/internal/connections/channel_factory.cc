#include "clients/cpp/internal/connections/channel_factory.h"

#include <glog/logging.h>

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "clients/cpp/internal/connections/cluster_interceptor.h"
#include "clients/cpp/internal/connections/hosts_file.h"
#include "clients/cpp/internal/connections/traceparent_interceptor.h"
#include "clients/cpp/kv_api.h"
#include "proto/call_status.h"

namespace troupe {
namespace {

// Enough for the largest response of today's servers, a page of 2 MiB, and for servers with larger limits.
constexpr int kMaxMessageBytes = 8 << 20;
constexpr absl::Duration kDiagnosisTimeout = absl::Seconds(1);
// Calls that fail together share one diagnosis.
constexpr absl::Duration kDiagnosisLifetime = absl::Seconds(2);
constexpr std::chrono::seconds kReloadInterval(1);

// gRPC's words for a failed handshake vary, so this rules out the failures that come before one.
bool MayBeHandshakeFailure(const std::string& cause) {
  constexpr std::array kEarlier = {"refused", "no answer in", "unreachable", "no route",  "timed out",
                                   "dns",     "not found",    "not known",   "resolution"};
  const std::string lower = absl::AsciiStrToLower(cause);
  return std::ranges::none_of(kEarlier, [&](const char* words) { return absl::StrContains(lower, words); });
}

std::shared_ptr<grpc::Channel> NewClientChannel(const std::string& address,
                                                const std::shared_ptr<grpc::ChannelCredentials>& credentials,
                                                const std::string& traceparent,
                                                const std::shared_ptr<ClusterBinding>& cluster,
                                                grpc::ChannelArguments arguments) {
  arguments.SetMaxReceiveMessageSize(kMaxMessageBytes);
  // Channels share connections by default, and with them the backoff of an earlier failure.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  // A proxy meant for the web does not lead to the cluster.
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  const std::string target = TargetInHostsFile(address, arguments).value_or(address);
  std::vector<std::unique_ptr<grpc::experimental::ClientInterceptorFactoryInterface>> interceptors;
  if (cluster->has_endpoints()) interceptors.push_back(std::make_unique<ClusterInterceptorFactory>(cluster, address));
  if (!traceparent.empty()) interceptors.push_back(std::make_unique<TraceparentInterceptorFactory>(traceparent));
  return grpc::experimental::CreateCustomChannelWithInterceptors(target, credentials, arguments,
                                                                 std::move(interceptors));
}

}  // namespace

std::string DescribeFailures(const std::vector<ConnectFailure>& failures) {
  const auto format = [](std::string* out, const ConnectFailure& failure) {
    absl::StrAppend(out, failure.address, " (", failure.cause, ")");
  };
  return absl::StrCat("no node answers at ", absl::StrJoin(failures, ", ", format));
}

ChannelFactory::ChannelFactory(ClientOptions options, const std::vector<std::string>& endpoints)
    : options_(std::move(options)), uses_tls_(UsesTls(options_)), cluster_(ClusterBinding::Of(endpoints)) {}

absl::Status ChannelFactory::Check() {
  if (absl::Status usable = grpc_.Begin(); !usable.ok()) return usable;
  if (!uses_tls_) return CheckTraceparent(options_.traceparent);
  {
    const MutexLock lock(mutex_);
    if (files_ != nullptr) return absl::OkStatus();
  }
  return Reload().status();
}

absl::StatusOr<std::shared_ptr<const TlsFiles>> ChannelFactory::Reload() {
  absl::StatusOr<TlsFiles> loaded = LoadTlsFiles(options_);
  const MutexLock lock(mutex_);
  if (!loaded.ok() && files_ == nullptr) return loaded.status();
  if (loaded.ok() && (files_ == nullptr || *files_ != *loaded)) {
    files_ = std::make_shared<const TlsFiles>(*std::move(loaded));
    current_.clear();
    diagnoses_.clear();
  }
  return files_;
}

std::shared_ptr<grpc::Channel> ChannelFactory::Connect(const std::string& address) {
  const auto connect = [&](const std::shared_ptr<grpc::ChannelCredentials>& credentials) {
    return watchdog_.Connect(std::bind_front(NewClientChannel, address, credentials, options_.traceparent, cluster_));
  };
  if (!uses_tls_) return connect(grpc::InsecureChannelCredentials());

  const absl::StatusOr<std::shared_ptr<const TlsFiles>> files = Reload();
  CHECK(files.ok()) << "Check() must succeed before Connect()";
  std::shared_ptr<grpc::ChannelCredentials> credentials = grpc::SslCredentials(
      {.pem_root_certs = (*files)->ca, .pem_private_key = (*files)->key, .pem_cert_chain = (*files)->certificate});
  if (!(*files)->token.empty()) {
    credentials = grpc::CompositeChannelCredentials(credentials, grpc::AccessTokenCredentials((*files)->token));
  }
  std::shared_ptr<grpc::Channel> channel = connect(credentials);
  channel->GetState(/*try_to_connect=*/true);
  const MutexLock lock(mutex_);
  std::erase_if(current_, [](const auto& each) { return each.expired(); });
  if (*files == files_) current_.insert(channel);
  return channel;
}

bool ChannelFactory::ShouldReplace(const std::shared_ptr<grpc::Channel>& channel) {
  const grpc_connectivity_state state = channel->GetState(/*try_to_connect=*/false);
  return state == GRPC_CHANNEL_TRANSIENT_FAILURE || state == GRPC_CHANNEL_IDLE || IsOutdated(channel);
}

bool ChannelFactory::IsOutdated(const std::shared_ptr<grpc::Channel>& channel) {
  if (!uses_tls_) return false;
  {
    const MutexLock lock(mutex_);
    const auto now = std::chrono::steady_clock::now();
    if (now < next_reload_) return !current_.contains(channel);
    next_reload_ = now + kReloadInterval;
  }
  Reload().IgnoreError();
  const MutexLock lock(mutex_);
  return !current_.contains(channel);
}

bool ChannelFactory::HasNewCredentials(const absl::Status& error, const std::shared_ptr<grpc::Channel>& channel) {
  // An error with a CallError may be a handler's own, or come after the delivery.
  if (!uses_tls_ || !absl::IsUnauthenticated(error) || CallErrorOf(error).has_value()) return false;
  Reload().IgnoreError();
  const MutexLock lock(mutex_);
  return !current_.contains(channel);
}

absl::Status ChannelFactory::Explain(std::vector<ConnectFailure> failures) {
  const absl::Time deadline = absl::Now() + kDiagnosisTimeout;
  size_t diagnosed = 0;
  for (ConnectFailure& failure : failures) {
    if (!uses_tls_ || !MayBeHandshakeFailure(failure.cause)) continue;
    if (const std::optional<TlsProblem> problem = Diagnose(failure.address, deadline)) {
      failure.cause = problem->text;
      if (problem->certain) ++diagnosed;
    }
  }
  if (diagnosed == 0 || diagnosed < failures.size()) return NoNodeAnsweredError(DescribeFailures(failures));
  const ConnectFailure& first = failures.front();
  return TlsHandshakeError(absl::StrCat("no TLS connection to ", first.address,
                                        failures.size() > 1 ? " or any other node" : "", ": ", first.cause));
}

std::optional<TlsProblem> ChannelFactory::Diagnose(const std::string& address, absl::Time deadline) {
  std::shared_ptr<const TlsFiles> files;
  {
    const MutexLock lock(mutex_);
    const absl::Time now = absl::Now();
    std::erase_if(diagnoses_, [&](const auto& entry) { return entry.second.expires < now; });
    if (const auto known = diagnoses_.find(address); known != diagnoses_.end()) return known->second.problem;
    files = files_;
  }
  if (files == nullptr) return std::nullopt;
  std::optional<TlsProblem> problem = DiagnoseTls(address, *files, deadline);
  const MutexLock lock(mutex_);
  diagnoses_[address] = {absl::Now() + kDiagnosisLifetime, problem};
  return problem;
}

}  // namespace troupe
