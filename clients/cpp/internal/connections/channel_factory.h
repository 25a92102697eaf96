// Makes a client's gRPC channels according to its ClientOptions, and explains why they could not connect.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CHANNEL_FACTORY_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CHANNEL_FACTORY_H_

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "clients/cpp/client_options.h"
#include "clients/cpp/fork_guard.h"
#include "clients/cpp/internal/connections/cluster_binding.h"
#include "clients/cpp/internal/connections/connection_watchdog.h"
#include "clients/cpp/internal/connections/tls_diagnosis.h"
#include "clients/cpp/tls_files.h"

namespace troupe {

struct ConnectFailure {
  std::string address;
  std::string cause;  // from GrpcCause, or "no answer in ..."
};

// "no node answers at a:1 (connection refused), b:2 (...)"
std::string DescribeFailures(const std::vector<ConnectFailure>& failures);

// Thread-safe.
class ChannelFactory {
 public:
  // With `endpoints`, only their cluster serves the calls on its channels.
  explicit ChannelFactory(ClientOptions options, const std::vector<std::string>& endpoints = {});

  bool uses_tls() const { return uses_tls_; }
  const ClusterBinding& cluster() const { return *cluster_; }
  ConnectionWatchdog& watchdog() { return watchdog_; }

  // Fails like CheckClientOptions until the options have been valid once, and like CheckNotForked. Every call must
  // pass this before it touches gRPC.
  absl::Status Check();

  // Starts to connect to host:port, with the files as they are now. If they have become invalid, as in the middle of a
  // rotation, it uses the last valid ones.
  std::shared_ptr<grpc::Channel> Connect(const std::string& address);
  // Whether to replace the channel before a call. An outdated one has old credentials, a failed one would back off,
  // and an idle one would reconnect to the IP address that its host had when it was made.
  bool ShouldReplace(const std::shared_ptr<grpc::Channel>& channel);
  // Whether the files have changed since the channel was made. Its connection would be refused once the old credentials
  // expire. This reads the files at most once a second.
  bool IsOutdated(const std::shared_ptr<grpc::Channel>& channel);
  // Whether a node has refused the channel's credentials with this error, and the files hold others by now. The call
  // should then be repeated on a new channel.
  bool HasNewCredentials(const absl::Status& error, const std::shared_ptr<grpc::Channel>& channel);

  // The error for a call that could connect to no node: UNAUTHENTICATED if TLS was the cause at all of them, and
  // otherwise a NoNodeAnsweredError. It may block for a second, to repeat failed handshakes.
  absl::Status Explain(std::vector<ConnectFailure> failures);

 private:
  struct Diagnosis {
    absl::Time expires;
    std::optional<TlsProblem> problem;
  };

  absl::StatusOr<std::shared_ptr<const TlsFiles>> Reload();
  std::optional<TlsProblem> Diagnose(const std::string& address, absl::Time deadline);

  internal::GrpcUse grpc_;
  const ClientOptions options_;
  const bool uses_tls_;
  const std::shared_ptr<ClusterBinding> cluster_;
  Mutex mutex_;
  std::shared_ptr<const TlsFiles> files_ TROUPE_GUARDED_BY(mutex_);
  std::chrono::steady_clock::time_point next_reload_ TROUPE_GUARDED_BY(mutex_);
  // The channels that were made with files_.
  std::set<std::weak_ptr<grpc::Channel>, std::owner_less<>> current_ TROUPE_GUARDED_BY(mutex_);
  std::map<std::string, Diagnosis> diagnoses_ TROUPE_GUARDED_BY(mutex_);
  ConnectionWatchdog watchdog_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CHANNEL_FACTORY_H_
