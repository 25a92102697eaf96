#include "apps/cli/commands/coordination/command_guard.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <tuple>

#include "absl/strings/numbers.h"
#include "apps/cli/commands/coordination/process_tree.h"
#include "apps/cli/output/exit_code.h"
#include "clients/cpp/boot_clock.h"
#include "support/text.h"

namespace troupe {
namespace {

// The timeout of poll stands still while the machine is suspended, so waits are cut into pieces of this length.
constexpr absl::Duration kLongestGuardWait = absl::Milliseconds(100);

// Reports errno, and returns the exit code that a shell would give.
int CannotRun(const char* program) {
  const int error = errno;
  dprintf(STDERR_FILENO, "error: cannot run %s: %s%s\n", Quoted(program, 200).c_str(), std::strerror(error),
          error == ENOENT && std::strchr(program, ' ') != nullptr ? "; for a shell, write: -- sh -c '...'" : "");
  return static_cast<int>(error == ENOENT ? ExitCode::kCommandNotFound : ExitCode::kCannotRun);
}

class CommandGuard {
 public:
  CommandGuard(int socket, char** command) : socket_(socket), command_(command) {}

  GuardReport Run() {
    ReadOrders();
    if (parent_gone_ || TimeSinceBoot() >= schedule_.terminate) return {.stopped = true};
    if (!Start()) return {.exit_code = CannotRun(command_[0])};
    while (true) {
      // The time is checked first: a command that has ended meanwhile may have run beyond its deadline.
      if (running_ && TimeSinceBoot() >= schedule_.terminate) report_.stopped = true;
      if (!Reap()) return report_;
      if (parent_gone_ || TimeSinceBoot() >= schedule_.kill) break;
      if (!terminating_ && (report_.stopped || !running_)) Terminate();
      Wait();
      ReadOrders();
    }
    report_.stopped = report_.stopped || running_;
    report_.survivors = !KillDescendants();
    return report_;
  }

 private:
  bool Start() {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    // If SIGCHLD were still ignored, the kernel would discard the exit status.
    std::ignore = signal(SIGCHLD, SIG_DFL);
    child_signals_ = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    if (child_signals_ < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) != 0) return false;
    const pid_t guard = getpid();
    pid_ = fork();
    if (pid_ < 0) return false;
    if (pid_ == 0) Exec(guard);
    running_ = true;
    setsid();
    // These were meant for the command, but came before it existed.
    sigpending(&signals);
    for (const int number : {SIGINT, SIGQUIT}) {
      if (sigismember(&signals, number) == 1) kill(pid_, number);
    }
    if (early_signal_ != 0) kill(pid_, early_signal_);
    return true;
  }

  [[noreturn]] void Exec(pid_t guard) {
    // For the case that the guard and its parent are killed together.
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != guard) _exit(static_cast<int>(ExitCode::kCannotRun));
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    execvp(command_[0], command_);
    _exit(CannotRun(command_[0]));
  }

  void ReadOrders() {
    GuardOrder order;
    ssize_t size = 0;
    while ((size = recv(socket_, &order, sizeof order, MSG_DONTWAIT)) == sizeof order) {
      // A late renewal does not take back a SIGTERM.
      if (terminating_) order.schedule.kill = std::min(order.schedule.kill, schedule_.kill);
      schedule_ = order.schedule;
      if (order.signal != 0 && pid_ == 0) early_signal_ = order.signal;
      if (order.signal != 0 && running_) kill(pid_, order.signal);
    }
    parent_gone_ = size >= 0 || (errno != EAGAIN && errno != EINTR);
  }

  // Returns whether any child is left. As a subreaper, the guard has no other descendants without one.
  bool Reap() {
    signalfd_siginfo ignored;
    std::ignore = read(child_signals_, &ignored, sizeof ignored);
    int status = 0;
    pid_t pid = 0;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
      if (pid != pid_ || !running_) continue;
      running_ = false;
      report_.exit_code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    }
    return pid == 0;
  }

  void Terminate() {
    terminating_ = true;
    if (!report_.stopped) schedule_.kill = std::min(schedule_.kill, TimeSinceBoot() + kCommandStopGrace);
    for (const pid_t pid : DescendantProcesses()) kill(pid, SIGTERM);
  }

  void Wait() const {
    const absl::Duration left = (terminating_ ? schedule_.kill : schedule_.terminate) - TimeSinceBoot();
    const timespec timeout = absl::ToTimespec(std::clamp(left, absl::ZeroDuration(), kLongestGuardWait));
    pollfd waits[] = {{socket_, POLLIN, 0}, {child_signals_, POLLIN, 0}};
    ppoll(waits, 2, &timeout, nullptr);
  }

  const int socket_;
  char** const command_;
  int child_signals_ = -1;
  pid_t pid_ = 0;
  int early_signal_ = 0;
  bool running_ = false;
  bool terminating_ = false;
  bool parent_gone_ = false;
  StopSchedule schedule_;
  GuardReport report_;
};

}  // namespace

int CommandGuardMain(int argc, char** argv) {
  int socket = -1;
  if (argc < 3 || !absl::SimpleAtoi(argv[1], &socket) || fcntl(socket, F_SETFD, FD_CLOEXEC) != 0) {
    return static_cast<int>(ExitCode::kUsage);
  }
  // The name has no "troupe", so that `pkill troupe` leaves the guard to clean up.
  prctl(PR_SET_NAME, "lock-guard");
  const GuardReport report = CommandGuard(socket, argv + 2).Run();
  // Closing a socket with unread packets would fail the parent's next read, in place of the report.
  shutdown(socket, SHUT_RD);
  for (GuardOrder unread; recv(socket, &unread, sizeof unread, MSG_DONTWAIT) > 0;) {
  }
  send(socket, &report, sizeof report, MSG_NOSIGNAL);
  return 0;
}

}  // namespace troupe
