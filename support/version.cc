#include "support/version.h"

#include <string>
#include <string_view>

namespace troupe {

// //apps:commit overrides this definition.
[[gnu::weak]] const char* BuildCommit() { return ""; }

std::string VersionLine(std::string_view program) {
  const std::string commit = BuildCommit();
  return std::string(program) + (commit.empty() ? " " : " (commit " + commit + ") ") + kProductVersion;
}

}  // namespace troupe
