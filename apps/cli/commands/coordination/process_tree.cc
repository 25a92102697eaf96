#include "apps/cli/commands/coordination/process_tree.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "clients/cpp/boot_clock.h"

namespace troupe {
namespace {

constexpr absl::Duration kKillTimeout = absl::Seconds(5);
constexpr absl::Duration kKillInterval = absl::Milliseconds(2);

// The file reads "PID (NAME) STATE PARENT ...", and the name may contain parentheses and spaces.
std::optional<pid_t> ParentOf(pid_t pid) {
  const int file = open(absl::StrCat("/proc/", pid, "/stat").c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return std::nullopt;
  char buffer[256];
  const ssize_t size = read(file, buffer, sizeof buffer);
  close(file);
  std::string_view stat(buffer, size > 0 ? static_cast<size_t>(size) : 0);
  const size_t name_end = stat.rfind(')');
  if (name_end == std::string_view::npos || name_end + 4 > stat.size()) return std::nullopt;
  stat.remove_prefix(name_end + 4);
  pid_t parent = 0;
  if (!absl::SimpleAtoi(std::string(stat.substr(0, stat.find(' '))), &parent)) return std::nullopt;
  return parent;
}

std::map<pid_t, std::vector<pid_t>> ChildrenByParent() {
  std::map<pid_t, std::vector<pid_t>> children;
  DIR* const proc = opendir("/proc");
  if (proc == nullptr) return children;
  while (const dirent* const entry = readdir(proc)) {
    pid_t pid = 0;
    if (!absl::SimpleAtoi(entry->d_name, &pid)) continue;
    if (const std::optional<pid_t> parent = ParentOf(pid)) children[*parent].push_back(pid);
  }
  closedir(proc);
  return children;
}

}  // namespace

bool ProcIsUsable() {
  char target[32] = {};
  return readlink("/proc/self", target, sizeof target - 1) > 0 && absl::StrCat(getpid()) == target;
}

std::set<pid_t> DescendantProcesses(const std::set<pid_t>& spared) {
  // Reading all of /proc takes milliseconds, and a process without children has no other descendants.
  siginfo_t ignored;
  if (waitid(P_ALL, 0, &ignored, WEXITED | WNOHANG | WNOWAIT | __WALL) != 0 && errno == ECHILD) return {};
  std::map<pid_t, std::vector<pid_t>> children = ChildrenByParent();
  std::set<pid_t> found;
  for (std::vector<pid_t> parents = {getpid()}; !parents.empty();) {
    const pid_t parent = parents.back();
    parents.pop_back();
    for (const pid_t child : children[parent]) {
      if (!spared.contains(child) && found.insert(child).second) parents.push_back(child);
    }
  }
  return found;
}

bool KillDescendants(const std::set<pid_t>& spared) {
  for (const absl::Duration deadline = TimeSinceBoot() + kKillTimeout; TimeSinceBoot() < deadline;) {
    const std::set<pid_t> left = DescendantProcesses(spared);
    if (left.empty()) return true;
    for (const pid_t pid : left) kill(pid, SIGKILL);
    absl::SleepFor(kKillInterval);
    for (const pid_t pid : left) waitpid(pid, nullptr, WNOHANG);
  }
  return DescendantProcesses(spared).empty();
}

}  // namespace troupe
