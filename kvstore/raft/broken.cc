#include "kvstore/raft/broken.h"

#include <cstdio>
#include <cstdlib>
#include <utility>

namespace troupe::raft {
namespace {

void PrintAndAbort(const char* reason) {
  std::fprintf(stderr, "Raft invariant broken: %s\n", reason);
  std::abort();
}

BrokenHandler handler = PrintAndAbort;

}  // namespace

BrokenHandler SetBrokenHandler(BrokenHandler replacement) { return std::exchange(handler, replacement); }

void Broken(const char* reason) {
  handler(reason);
  std::abort();
}

}  // namespace troupe::raft
