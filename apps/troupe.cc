// The interactive client. Its parts are in apps/cli; commands.h is the place to begin.
#include "absl/synchronization/mutex.h"
#include "apps/cli/main.h"

int main(int argc, char** argv) {
  // Debian's Abseil would check each of gRPC's locks.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  return troupe::CliMain(argc, argv);
}
