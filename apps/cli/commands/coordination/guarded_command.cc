#include "apps/cli/commands/coordination/guarded_command.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/coordination/process_tree.h"
#include "clients/cpp/boot_clock.h"

namespace troupe {
namespace {

std::vector<char*> NullTerminated(const std::vector<std::string>& strings) {
  std::vector<char*> pointers;
  pointers.reserve(strings.size() + 1);
  for (const std::string& each : strings) pointers.push_back(const_cast<char*>(each.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

// Returns 0 or an errno.
int SpawnGuard(const GuardedCommand::Spec& spec, int socket, pid_t& pid) {
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  // The socket keeps its number, since any fixed one may be a descriptor that the user passes to the command.
  posix_spawn_file_actions_adddup2(&files, socket, socket);
  if (!spec.inherit_stdin) posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  sigset_t all;
  sigfillset(&all);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
  posix_spawnattr_setsigmask(&attributes, &all);
  std::vector<std::string> words = {kCommandGuardName, absl::StrCat(socket)};
  words.insert(words.end(), spec.words.begin(), spec.words.end());
  const int error = posix_spawn(&pid, "/proc/self/exe", &files, &attributes, NullTerminated(words).data(),
                                NullTerminated(spec.environment).data());
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  return error;
}

absl::Status CannotStart(const char* cause) {
  return absl::InternalError(absl::StrCat("cannot start the command: ", cause));
}

}  // namespace

GuardedCommand::~GuardedCommand() {
  if (socket_ >= 0) close(socket_);
  ReapGuard();
  prctl(PR_SET_CHILD_SUBREAPER, 0);
}

absl::Status GuardedCommand::Start(const Spec& spec, const StopSchedule& schedule) {
  if (!ProcIsUsable()) return CannotStart("its processes could not be found to stop them; mount /proc");
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) return CannotStart(std::strerror(errno));
  socket_ = ends[0];
  Reschedule(schedule);
  earlier_processes_ = DescendantProcesses();
  // If the guard is killed, this process inherits its descendants.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  const int error = SpawnGuard(spec, ends[1], guard_);
  close(ends[1]);
  return error == 0 ? absl::OkStatus() : CannotStart(std::strerror(error));
}

void GuardedCommand::Reschedule(const StopSchedule& schedule) {
  if (schedule == schedule_) return;
  schedule_ = schedule;
  Signal(0);
}

void GuardedCommand::Stop() {
  const absl::Duration now = TimeSinceBoot();
  Reschedule({std::min(schedule_.terminate, now), std::min(schedule_.kill, now + kCommandStopGrace)});
}

void GuardedCommand::Signal(int signal) const {
  const GuardOrder order = {schedule_, signal};
  // A failure needs no handling: Await notices a dead guard, and a live one keeps its last schedule.
  send(socket_, &order, sizeof order, MSG_DONTWAIT | MSG_NOSIGNAL);
}

std::optional<GuardReport> GuardedCommand::Await(absl::Duration timeout) {
  pollfd wait = {socket_, POLLIN, 0};
  if (poll(&wait, 1, static_cast<int>(absl::ToInt64Milliseconds(timeout))) <= 0) return std::nullopt;
  GuardReport report;
  const bool reported = recv(socket_, &report, sizeof report, MSG_DONTWAIT) == sizeof report;
  ReapGuard();
  if (reported) return report;
  return GuardReport{.exit_code = 128 + SIGKILL, .survivors = !KillDescendants(earlier_processes_)};
}

void GuardedCommand::ReapGuard() {
  while (guard_ > 0 && waitpid(guard_, nullptr, 0) < 0 && errno == EINTR) {
  }
  guard_ = 0;
}

}  // namespace troupe
