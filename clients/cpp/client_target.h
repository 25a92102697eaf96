// Where and as whom a client connects: its arguments, completed from the environment.
#ifndef TROUPE_CLIENTS_CPP_CLIENT_TARGET_H_
#define TROUPE_CLIENTS_CPP_CLIENT_TARGET_H_

#include <string>
#include <vector>

#include "clients/cpp/client_options.h"

namespace troupe {

struct ClientTarget {
  // Each of `given` may be a list with commas.
  ClientTarget(std::vector<std::string> given, ClientOptions given_options);

  std::vector<std::string> endpoints;  // at least one, in the order in which to try them
  ClientOptions options;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_CLIENT_TARGET_H_
