#include "apps/cli/commands/local_path.h"

#include <filesystem>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "support/text.h"

namespace troupe {

namespace {

// s3:bucket and user@host:dir, but not a time of day or a number, as in at-10:30 and backup:7.
bool BeginsWithRemoteName(std::string_view first) {
  const size_t colon = first.find(':');
  if (colon == std::string_view::npos || colon == 0) return false;
  std::error_code error;
  const bool has_user = first.find('@') < colon;
  return (has_user || !absl::ascii_isdigit(first[colon + 1])) && !std::filesystem::exists(first, error);
}

}  // namespace

absl::Status CheckLocalPath(std::string_view path, const char* url_remedy) {
  const std::string_view first = path.substr(0, path.find('/'));
  if (first.ends_with(':') || BeginsWithRemoteName(first)) {
    // The rest of a URL may hold a password.
    const std::string_view scheme = first.substr(0, first.find(':') + 1);
    return absl::InvalidArgumentError(absl::StrCat("a path that starts with ", Quoted(scheme, 64),
                                                   " looks like a URL; ", url_remedy,
                                                   " (or put ./ before a path that really has this name)"));
  }
  if (first == "~") return absl::InvalidArgumentError("only a shell expands ~; write the full path");
  if (path == "-") {
    return absl::InvalidArgumentError("a directory cannot be streamed through -; give the path of a local directory");
  }
  return absl::OkStatus();
}

}  // namespace troupe
