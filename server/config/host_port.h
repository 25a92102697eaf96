// Addresses as people write them: HOST:PORT, with an IPv6 address in brackets.
#ifndef TROUPE_SERVER_CONFIG_HOST_PORT_H_
#define TROUPE_SERVER_CONFIG_HOST_PORT_H_

#include <string>

namespace troupe {

bool IsHostPort(const std::string& text, int lowest_port);

// These split HOST:PORT. When a text has no colon, both return all of it.
std::string HostOf(const std::string& address);
std::string PortOf(const std::string& address);

// Whether the host stands for every address of the machine.
bool IsWildcard(std::string host);
// Whether only programs on this machine can reach the host.
bool IsLoopback(std::string host);

}  // namespace troupe

#endif  // TROUPE_SERVER_CONFIG_HOST_PORT_H_
