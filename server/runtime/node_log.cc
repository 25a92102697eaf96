#include "server/runtime/node_log.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "actor/executor/turn.h"
#include "cluster/health/capacity.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kMaxLines = 10'000;
constexpr size_t kMaxBytes = 4 << 20;
constexpr Duration kLastWords = absl::Milliseconds(500);
constexpr int kLookForEndMs = 100;
constexpr Capacity kWaitingLogLines{.what = "log lines that wait to be written",
                                    .remedy = "check the program or the disk that takes the node's log"};

std::string PathOf(int fd) {
  struct stat about {};
  if (fstat(fd, &about) != 0 || !S_ISREG(about.st_mode)) return "";
  char path[4096];
  const ssize_t size = readlink(absl::StrCat("/proc/self/fd/", fd).c_str(), path, sizeof path);
  return size > 0 ? std::string(path, static_cast<size_t>(size)) : "";
}

std::string Escape(const char* message, size_t size) {
  std::string text;
  for (size_t i = 0; i < size; ++i) {
    const auto c = static_cast<unsigned char>(message[i]);
    if (c == '\n') {
      text += "\\n";
    } else if (c < ' ' || c == 0x7f) {
      text += absl::StrFormat("\\x%02x", c);
    } else {
      text.push_back(message[i]);
    }
  }
  return Harmless(text);
}

// Errors quote paths and peers. The only line breaks that stay are the last one and those before an indented remedy.
std::string EscapeError(const std::string& message) {
  std::vector<std::string> lines = absl::StrSplit(absl::StripSuffix(message, "\n"), "\n  ");
  for (std::string& line : lines) line = Harmless(line);
  return absl::StrJoin(lines, "\n  ") + "\n";
}

// glog 0.7 replaces timestamp() with when().
template <typename LogTime>
absl::Time TimeOfLine(const LogTime& time) {
  if constexpr (requires { time.when(); }) {
    return absl::FromChrono(time.when());
  } else {
    return absl::FromTimeT(time.timestamp()) + absl::Microseconds(time.usec());
  }
}

}  // namespace

NodeLog::NodeLog(int fd) : fd_(fd), path_(PathOf(fd)) {
  if (!path_.empty()) {
    // Whoever else writes there, as a shell does after the node has ended, goes on behind its lines.
    (void)fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_APPEND);
  } else if (const int own = open(absl::StrCat("/proc/self/fd/", fd).c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC);
             own >= 0) {
    // A second opening of the same pipe or terminal, since the flag belongs to the opening and not to the descriptor.
    dup2(own, fd);
    close(own);
  }
  thread_ = std::thread([this] { Run(); });
}

NodeLog::~NodeLog() {
  google::RemoveLogSink(this);
  Flush(kLastWords);
  stopping_ = true;
  changed_.NotifyAll();
  thread_.join();
}

void NodeLog::TakeOver() {
  constexpr int kNeverToStderr = google::NUM_SEVERITIES;
  FLAGS_logtostderr = false;
  FLAGS_stderrthreshold = kNeverToStderr;
  for (int severity = 0; severity < google::NUM_SEVERITIES; ++severity) {
    google::SetLogDestination(static_cast<google::LogSeverity>(severity), "");
  }
  google::AddLogSink(this);
}

void NodeLog::UseJson(const std::string& node) {
  MutexLock lock(mutex_);
  form_.json = true;
  form_.node = node;
}

void NodeLog::NameActors(std::function<std::string(uint64_t)> name) {
  MutexLock lock(mutex_);
  form_.name_actor = std::move(name);
}

std::string NodeLog::AsRecord(const std::string& message) const {
  MutexLock lock(mutex_);
  if (!form_.json) return EscapeError(message);
  return LineOf({.severity = google::GLOG_ERROR, .time = absl::Now(), .message = message},
                {.json = true, .node = form_.node});
}

std::string NodeLog::AsOutput(const std::string& lines) const {
  MutexLock lock(mutex_);
  if (!form_.json || lines.empty()) return lines;
  return LineOf({.time = absl::Now(), .message = std::string(absl::StripSuffix(lines, "\n"))},
                {.json = true, .node = form_.node});
}

std::string NodeLog::LineOf(const Record& record, const Form& form) {
  if (!form.json) return record.text;
  static constexpr const char* kLevels[] = {"info", "warning", "error", "fatal"};
  JsonObject json;
  json.Text("time", absl::FormatTime("%Y-%m-%dT%H:%M:%E6SZ", record.time, absl::UTCTimeZone()));
  json.Text("level", kLevels[record.severity]).Text("node", form.node);
  if (record.actor != 0) {
    const std::string name = form.name_actor == nullptr ? "" : form.name_actor(record.actor);
    json.Text("actor", name.empty() ? absl::StrCat("actor ", record.actor) : name);
  }
  if (!record.file.empty()) json.Text("source", absl::StrCat(record.file, ":", record.line));
  return json.Bytes("message", record.message).ToString() + "\n";
}

void NodeLog::send(google::LogSeverity severity, const char*, const char* base_filename, int line,
                   const google::LogMessageTime& time, const char* message, size_t size) {
  const std::string escaped = Escape(message, size);
  Push({.severity = severity,
        .file = base_filename,
        .line = line,
        .time = TimeOfLine(time),
        .message = std::string(message, size),
        .actor = internal::turn_mark.actor.load(std::memory_order_relaxed),
        .text = ToString(severity, base_filename, line, time, escaped.data(), escaped.size()) + "\n"});
  if (severity == google::GLOG_FATAL) fatal_ = true;
}

// The process ends after its last line, so that line must be out.
void NodeLog::WaitTillSent() {
  if (fatal_) Flush(kLastWords);
}

void NodeLog::Push(Record record) {
  const size_t bytes = record.text.size() + record.message.size();
  MutexLock lock(mutex_);
  kWaitingLogLines.Report(records_.size(), kMaxLines);
  kWaitingLogLines.Report(bytes_ + bytes, kMaxBytes);
  if (records_.size() >= kMaxLines || bytes_ + bytes > kMaxBytes) {
    ++lost_;
    return;
  }
  bytes_ += bytes;
  records_.push_back(std::move(record));
  changed_.NotifyAll();
}

uint64_t NodeLog::lost() const {
  MutexLock lock(mutex_);
  return lost_;
}

bool NodeLog::Flush(Duration timeout) {
  MutexLock lock(mutex_);
  return changed_.WaitFor(mutex_, absl::ToChronoNanoseconds(timeout),
                          [this]() TROUPE_REQUIRES(mutex_) { return records_.empty() && !writing_; });
}

void NodeLog::Reopen() {
  if (path_.empty()) return;
  const int fresh = open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);
  if (fresh < 0) {
    PLOG(WARNING) << "cannot reopen the log at " << path_;
    return;
  }
  dup2(fresh, fd_);
  close(fresh);
}

void NodeLog::Run() {
  while (!stopping_) {
    std::deque<Record> records;
    Form form;
    {
      MutexLock lock(mutex_);
      writing_ = false;
      changed_.NotifyAll();
      changed_.Wait(mutex_, [this]() TROUPE_REQUIRES(mutex_) { return stopping_ || !records_.empty(); });
      records.swap(records_);
      if (const uint64_t lost = std::exchange(lost_, 0)) {
        const std::string missing = absl::StrCat(lost, " lines are missing here: nobody read the log");
        records.push_front({.severity = google::GLOG_WARNING,
                            .time = absl::Now(),
                            .message = missing,
                            .text = absl::StrCat("(", missing, ")\n")});
      }
      form = form_;
      bytes_ = 0;
      writing_ = true;
    }
    // Without the lock: who knows the names of actors may log, too.
    std::string text;
    for (const Record& record : records) text += LineOf(record, form);
    Write(text);
  }
}

void NodeLog::Write(const std::string& text) {
  for (size_t written = 0; written < text.size() && !stopping_;) {
    const ssize_t now = write(fd_, text.data() + written, text.size() - written);
    if (now >= 0) {
      written += static_cast<size_t>(now);
    } else if (errno == EAGAIN) {
      pollfd ready = {.fd = fd_, .events = POLLOUT, .revents = 0};
      poll(&ready, 1, kLookForEndMs);
    } else if (errno != EINTR) {
      return;  // nobody is there
    }
  }
}

}  // namespace troupe
