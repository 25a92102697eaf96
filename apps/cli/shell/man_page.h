#ifndef TROUPE_APPS_CLI_SHELL_MAN_PAGE_H_
#define TROUPE_APPS_CLI_SHELL_MAN_PAGE_H_

#include <string>

namespace troupe {

// troupe(1) in roff, made from the command table and the help topics.
std::string ManPage();

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_MAN_PAGE_H_
