// Asks each endpoint which cluster it belongs to.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_ENDPOINT_PROBE_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_ENDPOINT_PROBE_H_

#include <map>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "clients/cpp/client_options.h"

namespace troupe {

// Asks all at once. Returns the cluster IDs by endpoint, without those that have no cluster or do not answer in time.
std::map<std::string, std::string> ClustersAt(const std::vector<std::string>& endpoints, const ClientOptions& options,
                                              absl::Duration timeout);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_ENDPOINT_PROBE_H_
