#include "apps/cli/backup/repository/rclone_destination.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"

namespace troupe {
namespace {

// rclone itself notices a remote that is silent. This limit is for all other ways to hang.
constexpr absl::Duration kMaxRcloneTime = absl::Hours(1);
// On some remotes, a write that is cut off leaves half a file.
constexpr absl::Duration kInterruptedWriteGrace = absl::Seconds(10);
constexpr absl::Duration kRclonePoll = absl::Milliseconds(5);
constexpr int kRcloneDirectoryNotFound = 3;
// Enough for the listing of five million files.
constexpr size_t kMaxRcloneOutputBytes = 256 << 20;

// Standard input, output and error. They are files in memory, so rclone has all of its input even if this process is
// killed, and does not store half a file.
using RcloneStreams = std::array<file::Descriptor, 3>;

std::string PathOfStream(const file::Descriptor& stream) { return absl::StrCat("/proc/self/fd/", stream.get()); }

absl::StatusOr<pid_t> SpawnRclone(std::vector<std::string> arguments, const RcloneStreams& streams) {
  std::vector<char*> words;
  words.reserve(arguments.size() + 1);
  for (std::string& argument : arguments) words.push_back(argument.data());
  words.push_back(nullptr);
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  for (size_t fd = 0; fd < streams.size(); ++fd)
    posix_spawn_file_actions_adddup2(&actions, streams[fd].get(), static_cast<int>(fd));
  // This program blocks SIGINT, which the child would inherit. A group of its own keeps Ctrl-C from reaching the child.
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETPGROUP);
  pid_t child = 0;
  const int error = posix_spawnp(&child, words[0], &actions, &attributes, words.data(), environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  if (error == ENOENT)
    return absl::FailedPreconditionError("rclone is not on the PATH; install it, as with `apt install rclone`");
  if (error != 0) return absl::InternalError("cannot run rclone: " + std::generic_category().message(error));
  return child;
}

// Returns the exit code.
absl::StatusOr<int> AwaitRclone(pid_t child, const std::atomic<bool>& interrupted, absl::Duration grace) {
  absl::Time deadline = absl::Now() + kMaxRcloneTime;
  int status = 0;
  while (absl::Now() < deadline) {
    if (interrupted) deadline = std::min(deadline, absl::Now() + grace);
    const pid_t ended = waitpid(child, &status, WNOHANG);
    if (ended < 0) return absl::InternalError("cannot wait for rclone: " + std::generic_category().message(errno));
    if (ended == child) return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    absl::SleepFor(kRclonePoll);
  }
  kill(child, SIGKILL);
  waitpid(child, &status, 0);
  return interrupted ? absl::CancelledError("interrupted") : absl::InternalError("rclone has not ended within an hour");
}

// rclone ends with a summary of its last error, which may have several lines.
std::string LastRcloneError(const file::Descriptor& errors) {
  constexpr size_t kMaxBytes = 600;
  const std::string all = file::Read(PathOfStream(errors), kMaxRcloneOutputBytes).value_or("");
  const size_t summary = all.rfind("Failed to ");
  const std::string last = summary == std::string::npos ? all : all.substr(summary);
  return absl::StrJoin(absl::StrSplit(last.substr(0, kMaxBytes), absl::ByAnyChar("\n\t"), absl::SkipEmpty()), " ");
}

}  // namespace

absl::StatusOr<std::string> RcloneDestination::Run(const char* doing, std::vector<std::string> arguments,
                                                   std::string_view input) const {
  RcloneStreams streams;
  for (file::Descriptor& stream : streams) stream = file::Descriptor(memfd_create("rclone", MFD_CLOEXEC));
  if (const absl::Status written = file::Write(PathOfStream(streams[0]), input); !written.ok()) {
    return absl::InternalError(absl::StrCat("cannot pass data to rclone: ", written.message()));
  }
  const absl::Duration grace = arguments.front() == "rcat" ? kInterruptedWriteGrace : absl::ZeroDuration();
  // By default, rclone would retry for many minutes before anybody hears of an error.
  const std::string timeout = absl::FormatDuration(timeout_);
  arguments.insert(arguments.begin(), {"rclone", "--quiet", "--ask-password=false", "--retries=1",
                                       "--low-level-retries=3", "--contimeout=" + timeout, "--timeout=" + timeout});
  const absl::StatusOr<pid_t> child = SpawnRclone(std::move(arguments), streams);
  if (!child.ok()) return child.status();
  const absl::StatusOr<int> code = AwaitRclone(*child, interrupted_, grace);
  if (!code.ok()) return code.status();
  const std::string failure = absl::StrCat("cannot ", doing, " ", name(), ": ");
  if (*code != 0) {
    return absl::Status(*code == kRcloneDirectoryNotFound ? absl::StatusCode::kNotFound : absl::StatusCode::kInternal,
                        absl::StrCat(failure, "rclone has exited with ", *code, ": ", LastRcloneError(streams[2])));
  }
  absl::StatusOr<std::string> output = file::Read(PathOfStream(streams[1]), kMaxRcloneOutputBytes);
  if (!output.ok()) return absl::InternalError(absl::StrCat(failure, "rclone's output: ", output.status().message()));
  return output;
}

absl::StatusOr<Destination::Sizes> RcloneDestination::List() {
  const absl::StatusOr<std::string> lines = Run("list", {"lsf", "--format=sp", "--", Remote()});
  if (absl::IsNotFound(lines.status())) return Sizes();
  if (!lines.ok()) return lines.status();
  Sizes sizes;
  for (const absl::string_view line : absl::StrSplit(*lines, '\n', absl::SkipEmpty())) {
    const std::pair<std::string, std::string> fields = absl::StrSplit(line, absl::MaxSplits(';', 1));
    // A directory has the size -1, and a slash after its name.
    uint64_t bytes = 0;
    sizes[fields.second.substr(0, fields.second.find('/'))] = absl::SimpleAtoi(fields.first, &bytes) ? bytes : 0;
  }
  return sizes;
}

// rclone does not report a file that is missing, so the result has what has arrived.
absl::StatusOr<Destination::Files> RcloneDestination::Get(const std::vector<std::string>& names) {
  const absl::StatusOr<std::string> directory = CreateDirectoryInTmpdir();
  if (!directory.ok()) return directory.status();
  const absl::Cleanup remove = [&directory] {
    std::error_code ignored;
    std::filesystem::remove_all(*directory, ignored);
  };
  const absl::StatusOr<std::string> copied = Run(
      "read",
      {"copy", "--files-from-raw=-", "--no-traverse", "--transfers=16", "--checkers=16", "--", Remote(), *directory},
      absl::StrJoin(names, "\n"));
  if (!copied.ok()) return copied.status();
  return OpenFilesIn(*directory, names);
}

absl::Status RcloneDestination::Put(const std::string& name, std::string_view bytes) {
  return Run("write to", {"rcat", absl::StrCat("--size=", bytes.size()), "--", Remote(name)}, bytes).status();
}

absl::Status RcloneDestination::Delete(const std::vector<std::string>& names) {
  // This also keeps rclone from ever getting an empty filter.
  if (names.empty()) return absl::OkStatus();
  return Run("delete from", {"delete", "--files-from-raw=-", "--no-traverse", "--", Remote()},
             absl::StrJoin(names, "\n"))
      .status();
}

}  // namespace troupe
