#ifndef TROUPE_SUPPORT_VERSION_H_
#define TROUPE_SUPPORT_VERSION_H_

#include <string>
#include <string_view>

namespace troupe {

// The contents of the file VERSION. Bazel generates the definition, so a new version recompiles no user of this header.
extern const char kProductVersion[];

// The abbreviated Git commit of this build, followed by "-dirty" if tracked files were modified. It is empty outside a
// Git checkout, and in programs that do not link //apps:commit.
const char* BuildCommit();

// What --version prints, such as "troupe (commit 97409523) 0.4.0-dev". Scripts rely on the version being the last word.
std::string VersionLine(std::string_view program);

}  // namespace troupe

#endif  // TROUPE_SUPPORT_VERSION_H_
