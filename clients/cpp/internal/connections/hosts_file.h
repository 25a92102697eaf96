// Resolves names from /etc/hosts for gRPC. Its own resolver asks DNS for the address family that the file lacks, and
// waits for seconds if no server answers.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_HOSTS_FILE_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_HOSTS_FILE_H_

#include <grpcpp/support/channel_arguments.h>

#include <istream>
#include <optional>
#include <string>

namespace troupe {

// A target such as "ipv4:10.0.0.1:7101,10.0.0.2:7101", if `hosts` has addresses of exactly one family for the host.
std::optional<std::string> TargetInHosts(const std::string& host_port, std::istream& hosts);

// The same for /etc/hosts. It keeps the name as the channel's authority, which TLS verifies.
std::optional<std::string> TargetInHostsFile(const std::string& host_port, grpc::ChannelArguments& arguments);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_HOSTS_FILE_H_
