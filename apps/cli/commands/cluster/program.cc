#include "apps/cli/commands/cluster/program.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "support/file.h"

namespace troupe {
namespace {

constexpr size_t kMaxOutput = 64 << 10;

using file::Descriptor;

// A pipe that a program writes to. Its reading end does not block.
struct Pipe {
  Descriptor from, to;

  bool Open() {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) return false;
    from = Descriptor(ends[0]);
    to = Descriptor(ends[1]);
    return fcntl(ends[0], F_SETFL, O_NONBLOCK) == 0;
  }

  // Reads all that is in the pipe, even past the limit: a full pipe would make the program wait for us.
  void Drain(std::string& text) {
    char buffer[4096];
    while (from.get() >= 0) {
      const ssize_t size = read(from.get(), buffer, sizeof(buffer));
      if (size < 0 && errno == EINTR) continue;
      if (size < 0 && errno == EAGAIN) return;
      if (size <= 0) {
        from.Close();
        return;
      }
      text.append(buffer, std::min(static_cast<size_t>(size), kMaxOutput - text.size()));
    }
  }
};

// Starts the program. Returns its process id, or a negated errno.
pid_t Spawn(const std::vector<std::string>& words, const Pipe& out, const Pipe& err) {
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_adddup2(&files, out.to.get(), STDOUT_FILENO);
  posix_spawn_file_actions_adddup2(&files, err.to.get(), STDERR_FILENO);
  // This process blocks SIGINT, and the program would inherit that.
  sigset_t none, all;
  sigemptyset(&none);
  sigfillset(&all);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setsigdefault(&attributes, &all);

  std::vector<char*> arguments;
  for (const std::string& word : words) arguments.push_back(const_cast<char*>(word.c_str()));
  arguments.push_back(nullptr);
  pid_t pid = 0;
  const int error = posix_spawnp(&pid, arguments[0], &files, &attributes, arguments.data(), environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  return error == 0 ? pid : -error;
}

int ExitCodeOf(pid_t pid) {
  int status = 0;
  while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
  }
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

// Reads the program's output until the program has ended. Returns false when it has not ended by `deadline`.
bool AwaitEnd(const Descriptor& process, absl::Time deadline, Pipe& out, Pipe& err, ProgramResult& result) {
  while (true) {
    const int64_t left = absl::ToInt64Milliseconds(absl::Ceil(deadline - absl::Now(), absl::Milliseconds(1)));
    if (left <= 0) return false;
    pollfd waits[] = {{process.get(), POLLIN, 0}, {out.from.get(), POLLIN, 0}, {err.from.get(), POLLIN, 0}};
    poll(waits, 3, static_cast<int>(std::min<int64_t>(left, 60'000)));
    // The end is looked at before the pipes, which then hold everything that the program wrote before it ended.
    const bool ended = (waits[0].revents & POLLIN) != 0;
    out.Drain(result.out);
    err.Drain(result.err);
    if (ended) return true;
  }
}

}  // namespace

absl::StatusOr<ProgramResult> RunProgram(const std::vector<std::string>& words, absl::Duration timeout) {
  const absl::Time deadline = absl::Now() + timeout;
  Pipe out, err;
  if (!out.Open() || !err.Open()) return absl::NotFoundError(absl::StrCat("no pipe: ", std::strerror(errno)));
  const pid_t pid = Spawn(words, out, err);
  if (pid < 0) return absl::NotFoundError(absl::StrCat("cannot run ", words[0], ": ", std::strerror(-pid)));
  out.to.Close();
  err.to.Close();

  ProgramResult result;
  // <sys/pidfd.h> is no help: glibc 2.36 declares this as C++.
  const Descriptor process(static_cast<int>(syscall(SYS_pidfd_open, pid, 0)));
  if (process.get() < 0 || !AwaitEnd(process, deadline, out, err, result)) {
    kill(-pid, SIGKILL);
    ExitCodeOf(pid);
    return absl::DeadlineExceededError(absl::StrCat(words[0], " did not end within ", absl::FormatDuration(timeout)));
  }
  result.exit_code = ExitCodeOf(pid);
  return result;
}

}  // namespace troupe
