#include "apps/cli/local_path.h"

#include "absl/strings/str_cat.h"
#include "apps/cli/text.h"

namespace troupe {

absl::Status CheckLocalPath(std::string_view path) {
  const std::string_view first = path.substr(0, path.find('/'));
  // The rest of a URL may hold a password.
  if (first.ends_with(':')) {
    return absl::InvalidArgumentError(
        absl::StrCat("a path that starts with ", Quoted(first, 64),
                     " looks like a URL, and only local paths are supported; give a local path, and copy the files "
                     "with another tool (or put ./ before a path that really has this name)"));
  }
  if (first == "~") return absl::InvalidArgumentError("only a shell expands ~; write the full path");
  if (path == "-") {
    return absl::InvalidArgumentError("a directory cannot be streamed through -; give the path of a local directory");
  }
  return absl::OkStatus();
}

}  // namespace troupe
