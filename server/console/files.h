// The files of the console, as they are in the program.
#ifndef TROUPE_SERVER_CONSOLE_FILES_H_
#define TROUPE_SERVER_CONSOLE_FILES_H_

#include <string_view>
#include <vector>

namespace troupe {

struct ConsoleFile {
  std::string_view name;
  std::string_view type;  // for Content-Type
  std::string_view text;
};

const std::vector<ConsoleFile>& ConsoleFiles();

}  // namespace troupe

#endif  // TROUPE_SERVER_CONSOLE_FILES_H_
