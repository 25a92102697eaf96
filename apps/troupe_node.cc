// troupe-node: one node of a cluster, as a process.
#include <utility>

#include "apps/builtin/counter.h"
#include "server/runtime/node_main.h"

int main(int argc, char** argv) {
  troupe::TuneGrpc();
  troupe::App app;
  troupe::AddCounter(app);
  return troupe::NodeMain(argc, argv, std::move(app));
}
