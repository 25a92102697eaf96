// Tells users of etcdctl what a command or flag is called here. The hints only explain errors; none is an alias.
#ifndef TROUPE_APPS_CLI_SHELL_ETCD_HINTS_H_
#define TROUPE_APPS_CLI_SHELL_ETCD_HINTS_H_

#include <string>

#include "absl/status/status.h"
#include "apps/cli/shell/tokens.h"

namespace troupe {

// The message of `error`, with which `words` were rejected, and a line of advice if they look like etcdctl's.
std::string WithEtcdHint(const absl::Status& error, const Statement& words);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_ETCD_HINTS_H_
