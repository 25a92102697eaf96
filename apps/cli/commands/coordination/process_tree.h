// Finds and signals the descendants of this process, through /proc. Unlike a process group, this includes those that
// have called setsid. Orphans are included only while this process is a subreaper.
#ifndef TROUPE_APPS_CLI_COMMANDS_COORDINATION_PROCESS_TREE_H_
#define TROUPE_APPS_CLI_COMMANDS_COORDINATION_PROCESS_TREE_H_

#include <sys/types.h>

#include <set>

namespace troupe {

// Whether /proc is mounted and belongs to this process's PID namespace. The functions below need that.
bool ProcIsUsable();

// Includes zombies. The `spared` processes and their descendants are left out.
std::set<pid_t> DescendantProcesses(const std::set<pid_t>& spared = {});

// Sends SIGKILL and reaps until no descendant is left. Returns false if some are still there after 5 s, for example
// because they belong to another user.
bool KillDescendants(const std::set<pid_t>& spared = {});

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_COORDINATION_PROCESS_TREE_H_
