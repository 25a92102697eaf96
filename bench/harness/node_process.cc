#include "bench/harness/node_process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <optional>
#include <sstream>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"

namespace troupe {
namespace {

constexpr absl::Duration kStartTimeout = absl::Seconds(60);
// The node promises to stop within 5 s.
constexpr absl::Duration kStopTimeout = absl::Seconds(8);
constexpr absl::Duration kOutputTimeout = absl::Seconds(10);
constexpr size_t kMaxOutputBytes = 4096;
constexpr size_t kLogBytesShown = 2000;
constexpr int kCannotRun = 127;

std::vector<char*> Pointers(std::vector<std::string>& strings) {
  std::vector<char*> pointers;
  for (std::string& string : strings) pointers.push_back(string.data());
  pointers.push_back(nullptr);
  return pointers;
}

std::vector<std::string> EnvironmentWithoutSettings() {
  std::vector<std::string> kept;
  for (char** variable = environ; *variable != nullptr; ++variable) {
    if (std::strncmp(*variable, "TROUPE_", 7) != 0) kept.emplace_back(*variable);
  }
  return kept;
}

std::string EndOf(const std::string& path) {
  std::ifstream file(path);
  std::stringstream content;
  content << file.rdbuf();
  std::string text = content.str();
  return text.size() <= kLogBytesShown ? text : text.substr(text.size() - kLogBytesShown);
}

// What the node's banner says about `what`, once the banner is complete.
std::optional<std::string> ToldIn(const std::string& banner, const std::string& what) {
  if (banner.find("\nready\n") == std::string::npos) return std::nullopt;
  std::istringstream lines(banner);
  std::string line, told;
  while (std::getline(lines >> std::ws, line)) {
    if (line.starts_with(what + " ") && std::istringstream(line.substr(what.size())) >> told) return told;
  }
  return std::nullopt;
}

}  // namespace

absl::StatusOr<std::unique_ptr<ScratchDirectory>> ScratchDirectory::Make() {
  const char* parent = std::getenv("TMPDIR");
  std::string path = absl::StrCat(parent == nullptr || *parent == '\0' ? "/tmp" : parent, "/troupe-bench.XXXXXX");
  if (mkdtemp(path.data()) == nullptr) {
    return absl::UnavailableError(absl::StrCat("cannot make a directory ", path, ": ", std::strerror(errno)));
  }
  return std::unique_ptr<ScratchDirectory>(new ScratchDirectory(std::move(path)));
}

ScratchDirectory::~ScratchDirectory() {
  std::error_code ignored;
  if (!keep_logs_) {
    std::filesystem::remove_all(path_, ignored);
    return;
  }
  for (const auto& entry : std::filesystem::directory_iterator(path_, ignored)) {
    if (entry.path().extension() != ".log") std::filesystem::remove_all(entry.path(), ignored);
  }
}

void ScratchDirectory::KeepLogsOnFailure(const absl::Status& outcome, uint64_t failed_calls) {
  if (absl::IsCancelled(outcome) || absl::IsInvalidArgument(outcome) || (outcome.ok() && failed_calls == 0)) return;
  std::error_code ignored;
  if (std::filesystem::is_empty(path_, ignored)) return;
  keep_logs_ = true;
  std::cerr << "the logs of the nodes are kept in " << path_ << "\n";
}

absl::StatusOr<std::unique_ptr<NodeProcess>> NodeProcess::Start(const std::string& program,
                                                                const std::string& directory,
                                                                const NodeSettings& settings,
                                                                const std::atomic<bool>& stop) {
  std::vector<std::string> arguments = {program, absl::StrCat("--name=", settings.name),
                                        absl::StrCat("--listen=", settings.listen),
                                        absl::StrCat("--data-dir=", directory, "/", settings.name)};
  if (!settings.join.empty()) arguments.push_back(absl::StrCat("--join=", settings.join));
  if (settings.shards > 0) arguments.push_back(absl::StrCat("--shards=", settings.shards));
  arguments.insert(arguments.end(), settings.flags.begin(), settings.flags.end());
  absl::StatusOr<std::unique_ptr<NodeProcess>> node =
      StartOther(std::move(arguments), absl::StrCat(directory, "/", settings.name, ".log"));
  if (!node.ok()) return node;
  absl::Status ready = (*node)->AwaitBanner(stop);
  if (!ready.ok()) return ready;
  return node;
}

absl::StatusOr<std::unique_ptr<NodeProcess>> NodeProcess::StartOther(std::vector<std::string> arguments,
                                                                     const std::string& log) {
  if (access(arguments[0].c_str(), X_OK) != 0) {
    return absl::NotFoundError(absl::StrCat(arguments[0], " cannot be run: ", std::strerror(errno),
                                            "; it is built together with this program"));
  }
  std::vector<std::string> variables = EnvironmentWithoutSettings();
  const std::vector<char*> argv = Pointers(arguments);
  const std::vector<char*> envp = Pointers(variables);
  const int log_file = open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  const int no_input = open("/dev/null", O_RDONLY | O_CLOEXEC);
  int output[2];
  if (log_file < 0 || no_input < 0 || pipe2(output, O_CLOEXEC) != 0) {
    return absl::UnavailableError(absl::StrCat("cannot start a node: ", std::strerror(errno)));
  }
  const pid_t parent = getpid();
  const pid_t child = fork();
  if (child == 0) {
    // Between fork and exec only functions that a signal handler may call are allowed. A process group of its own keeps
    // Ctrl-C away from the node. A session would too, but Linux schedules sessions as groups (autogroup): with a
    // session for the node, 64 callers get less than half as many sets done.
    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent) _exit(kCannotRun);
    dup2(no_input, STDIN_FILENO);
    dup2(output[1], STDOUT_FILENO);
    dup2(log_file, STDERR_FILENO);
    execve(argv[0], argv.data(), envp.data());
    _exit(kCannotRun);
  }
  const int fork_errno = errno;
  close(log_file);
  close(no_input);
  close(output[1]);
  if (child < 0) {
    close(output[0]);
    return absl::UnavailableError(absl::StrCat("cannot start a node: ", std::strerror(fork_errno)));
  }
  return std::unique_ptr<NodeProcess>(new NodeProcess(child, output[0], log));
}

absl::StatusOr<std::string> NodeProcess::RunToEnd(std::vector<std::string> arguments, const std::string& log) {
  const std::string program = arguments[0];
  const absl::StatusOr<std::unique_ptr<NodeProcess>> started = StartOther(std::move(arguments), log);
  if (!started.ok()) return started.status();
  NodeProcess& process = **started;
  std::string output = process.ReadOutput();
  const absl::Time deadline = absl::Now() + kStopTimeout;
  while (!process.Ended() && absl::Now() < deadline) absl::SleepFor(absl::Milliseconds(1));
  if (!process.Ended() || process.wait_status_ != 0) return process.Problem(program + " failed");
  return output;
}

std::string NodeProcess::ReadOutput() {
  const absl::Time deadline = absl::Now() + kOutputTimeout;
  std::string output(kMaxOutputBytes, '\0');
  size_t size = 0;
  while (size < output.size() && absl::Now() < deadline) {
    pollfd wait = {.fd = output_, .events = POLLIN, .revents = 0};
    if (poll(&wait, 1, /*milliseconds=*/200) <= 0) continue;
    const ssize_t count = read(output_, output.data() + size, output.size() - size);
    if (count <= 0) break;
    size += static_cast<size_t>(count);
  }
  output.resize(size);
  return output;
}

absl::StatusOr<std::string> NodeProcess::ReadLine(absl::Time deadline, const std::atomic<bool>& stop) {
  std::string line;
  while (!stop) {
    if (absl::Now() > deadline) return Problem("the program printed no result in time");
    pollfd wait = {.fd = output_, .events = POLLIN, .revents = 0};
    if (poll(&wait, 1, /*milliseconds=*/200) <= 0) continue;
    char byte = 0;
    const ssize_t count = read(output_, &byte, 1);
    if (count == 0) return Problem("the program ended without a result");
    if (count < 0) continue;
    if (byte == '\n') return line;
    if (line.size() < kMaxOutputBytes) line.push_back(byte);
  }
  return absl::CancelledError("interrupted");
}

void NodeProcess::Kill() {
  if (Ended()) return;
  kill(pid_, SIGKILL);
  ended_ = waitpid(pid_, &wait_status_, 0) == pid_;
}

void NodeProcess::SetFrozen(bool frozen) {
  if (!Ended()) kill(pid_, frozen ? SIGSTOP : SIGCONT);
}

absl::Status NodeProcess::AwaitBanner(const std::atomic<bool>& stop) {
  const absl::Time deadline = absl::Now() + kStartTimeout;
  std::string banner;
  while (!stop) {
    if (absl::Now() > deadline) return Problem("the node does not serve after 60 s");
    pollfd wait = {.fd = output_, .events = POLLIN, .revents = 0};
    if (poll(&wait, 1, /*milliseconds=*/200) <= 0) continue;
    char bytes[1024];
    const ssize_t count = read(output_, bytes, sizeof bytes);
    if (count == 0) return Problem("the node ended before it served");
    if (count > 0) banner.append(bytes, static_cast<size_t>(count));
    if (std::optional<std::string> address = ToldIn(banner, "gRPC"); address.has_value()) {
      address_ = *std::move(address);
      etcd_address_ = ToldIn(banner, "etcd API").value_or("");
      // The banner has a link there: http://127.0.0.1:7301/
      const std::string console = ToldIn(banner, "console").value_or("");
      if (absl::StartsWith(console, "http://")) http_address_ = console.substr(7, console.size() - 8);
      return absl::OkStatus();
    }
  }
  return absl::CancelledError("interrupted");
}

absl::Status NodeProcess::CheckRuns() {
  return Ended() ? Problem("the node ended while it was measured") : absl::OkStatus();
}

bool NodeProcess::Ended() {
  if (!ended_) ended_ = waitpid(pid_, &wait_status_, WNOHANG) == pid_;
  return ended_;
}

absl::Status NodeProcess::Problem(const std::string& what) {
  std::string how;
  if (Ended() && WIFSIGNALED(wait_status_)) how = absl::StrCat(" (signal ", WTERMSIG(wait_status_), ")");
  if (Ended() && WIFEXITED(wait_status_)) how = absl::StrCat(" (exit code ", WEXITSTATUS(wait_status_), ")");
  const std::string log = EndOf(log_);
  return absl::UnavailableError(
      absl::StrCat(what, how, log.empty() ? "; its log is empty" : absl::StrCat("; the end of its log:\n", log)));
}

NodeProcess::~NodeProcess() {
  close(output_);
  SetFrozen(false);
  if (!Ended()) kill(pid_, SIGTERM);
  const absl::Time deadline = absl::Now() + kStopTimeout;
  while (!Ended()) {
    if (absl::Now() > deadline) {
      kill(pid_, SIGKILL);
      waitpid(pid_, nullptr, 0);
      return;
    }
    absl::SleepFor(absl::Milliseconds(10));
  }
}

std::string ProgramBesideThis(const std::string& name) {
  std::error_code error;
  const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", error);
  return self.parent_path() / name;
}

}  // namespace troupe
