// The main function of a program that is a node. troupe-node is this with an empty App.
#ifndef TROUPE_SERVER_RUNTIME_NODE_MAIN_H_
#define TROUPE_SERVER_RUNTIME_NODE_MAIN_H_

#include "cluster/app/app.h"
#include "server/runtime/node_options.h"

namespace troupe {

// Reads troupe-node's flags, environment and config file, and the App's flags, and runs the node until SIGTERM or
// Ctrl-C. It takes over signals and logging, so call it before starting threads. Once the node has started, it ends the
// process itself; before that it returns the exit code. It sets the config, join_timeout, on_fatal and
// on_not_ready of `options`. With NOTIFY_SOCKET set, it tells systemd when the node waits, serves and stops.
int NodeMain(int argc, char** argv, App app = App(), NodeOptions options = {});

// Speeds up messages between nodes, as troupe-node does. Call it first in main, before any thread or use of gRPC. It is
// optional because both of its changes affect the whole process:
//  - It turns off the deadlock detection of absl::Mutex, which Debian's Abseil runs on each of gRPC's locks.
//  - It sets GRPC_POLL_STRATEGY=poll, unless that is set. This slows a grpc++ server with hundreds of connections.
void TuneGrpc();

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_NODE_MAIN_H_
