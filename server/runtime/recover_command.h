// The command line of `troupe-node recover`.
#ifndef TROUPE_SERVER_RUNTIME_RECOVER_COMMAND_H_
#define TROUPE_SERVER_RUNTIME_RECOVER_COMMAND_H_

#include <cstdint>
#include <string>
#include <vector>

namespace troupe {

// `args` are those after "recover", and `default_shards` is the number of shards of release 0.2. Returns the exit code.
int RunRecoverCommand(const std::vector<std::string>& args, uint32_t default_shards);

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_RECOVER_COMMAND_H_
