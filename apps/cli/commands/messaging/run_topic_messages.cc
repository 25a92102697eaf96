// topic append and topic read.
#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <istream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/messaging_input.h"
#include "clients/cpp/messaging/messaging_client.h"
#include "support/text.h"
#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe {
namespace {

// Those of an append and a fetch.
constexpr size_t kAppendBatchMessages = 100;
constexpr size_t kAppendBatchBytes = 512 << 10;
constexpr uint64_t kFetchBatchMessages = 1000;
// From this length on, a repeated wait costs the cluster no read. A closed pipe is noticed after it.
constexpr absl::Duration kFollowWait = absl::Seconds(6);

std::string LastValueOf(const Invocation& invocation, std::string_view flag) {
  return invocation.Has(flag) ? invocation.ValuesOf(flag).back() : "";
}

class TopicAppender {
 public:
  explicit TopicAppender(CommandCall call)
      : call_(call), name_(call.invocation.arguments[0].text), subject_(LastValueOf(call.invocation, "--subject")) {
    if (call.invocation.Has("--idempotency-key")) {
      options_.idempotency_key = LastValueOf(call.invocation, "--idempotency-key");
    }
  }

  // All or none.
  ExitCode AppendArguments() {
    const std::vector<Word>& arguments = call_.invocation.arguments;
    for (size_t i = 1; i < arguments.size(); ++i) {
      auto [data, code] = ValueOf(call_, arguments[i]);
      if (code != ExitCode::kDone) return code;
      Add(std::move(data));
    }
    const absl::Status appended = Flush();
    return appended.ok() ? PrintSummary() : Failed(appended);
  }

  // A line is appended as soon as no further input is at hand, so a slow producer's lines are not held back.
  ExitCode AppendLines(std::istream& in) {
    const ExitCode code = TryAppendLines(in);
    if (code == ExitCode::kDone) return PrintSummary();
    call_.print.Note(absl::StrCat("stopped at line ", count_ + 1, " (", Counted(count_, "message", "messages"),
                                  " appended before it)"));
    return code;
  }

 private:
  ExitCode TryAppendLines(std::istream& in) {
    // A byte limit of the topic may be below that of a batch.
    const auto topic = call_.messaging->topic(name_).Describe(call_.invocation.settings.timeout);
    if (!topic.ok()) return MessagingFailed(call_.print, topic.status());
    const size_t max_bytes =
        std::min<uint64_t>(kAppendBatchBytes, topic->max_bytes() == 0 ? UINT64_MAX : topic->max_bytes());
    // LineReader would drop carriage returns and byte order marks, which are data here.
    std::vector<char> line(kAppendBatchBytes + 1);
    absl::Status status;
    while (status.ok() && in.getline(line.data(), static_cast<std::streamsize>(line.size()))) {
      const size_t length = static_cast<size_t>(in.gcount()) - (in.eof() ? 0 : 1);
      if (bytes_ + length + subject_.size() > max_bytes) status = Flush();
      if (!status.ok()) break;
      Add({line.data(), length});
      if (records_.size() == kAppendBatchMessages || in.rdbuf()->in_avail() <= 0) status = Flush();
      if (call_.print.interrupted()) return call_.print.Interrupted();
    }
    const int cause = errno;
    if (status.ok()) status = Flush();
    if (!status.ok()) return Failed(status);
    if (in.bad())
      return call_.print.Error(absl::StrCat("cannot read the input: ", std::strerror(cause)), ExitCode::kUsage);
    if (in.eof()) return ExitCode::kDone;
    return call_.print.Error(absl::StrCat("a message has at most ", Grouped(kAppendBatchBytes), " bytes, and line ",
                                          count_ + 1, " has more"),
                             ExitCode::kRefused);
  }

  void Add(std::string data) {
    bytes_ += data.size() + subject_.size();
    records_.push_back({std::move(data), subject_});
  }

  absl::Status Flush() {
    if (records_.empty()) return absl::OkStatus();
    const absl::StatusOr<uint64_t> first =
        call_.messaging->topic(name_).AppendAll(records_, options_, call_.invocation.settings.timeout);
    if (!first.ok()) return first.status();
    const uint64_t count = records_.size();
    if (count_ == 0) first_ = *first;
    last_ = *first + count - 1;
    count_ += count;
    records_.clear();
    bytes_ = 0;
    return absl::OkStatus();
  }

  ExitCode Failed(const absl::Status& error) const { return MessagingFailed(call_.print, error, "topic read"); }

  ExitCode PrintSummary() const {
    if (call_.print.format() == Format::kJson) {
      JsonObject json;
      json.Text("topic", name_).Number("appended", count_);
      if (count_ > 0) json.Number("first", first_).Number("last", last_);
      call_.print.Line(json.ToString());
    } else {
      const std::string range =
          count_ == 1 ? absl::StrCat(" as ", first_) : absl::StrCat(" from ", first_, " to ", last_);
      call_.print.Ok(absl::StrCat("appended ", Counted(count_, "message", "messages"), count_ == 0 ? "" : range));
    }
    return ExitCode::kDone;
  }

  const CommandCall call_;
  const std::string name_;
  const std::string subject_;
  TopicAppendOptions options_;
  // The batch that is not appended yet.
  std::vector<TopicRecord> records_;
  size_t bytes_ = 0;
  uint64_t count_ = 0;
  uint64_t first_ = 0;
  uint64_t last_ = 0;
};

std::string StoredMessageLine(Format format, const TopicRecord& message) {
  if (format == Format::kRaw) return message.data;
  if (format == Format::kJson) {
    JsonObject json;
    json.Number("sequence", message.sequence).Raw("time_ms", absl::StrCat(absl::ToUnixMillis(message.time)));
    return json.Text("subject", message.subject).Bytes("data", message.data).ToString();
  }
  const std::string time = absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", message.time, absl::UTCTimeZone());
  if (format == Format::kPlain) {
    return absl::StrCat(message.sequence, "\t", time, "\t", Escaped(message.subject), "\t", Escaped(message.data));
  }
  const std::string subject = message.subject.empty() ? "" : Escaped(message.subject) + "  ";
  return absl::StrCat(message.sequence, "  ", time, "  ", subject, Quoted(message.data));
}

}  // namespace

ExitCode RunTopicAppend(CommandCall call) {
  TopicAppender appender(call);
  if (call.invocation.arguments.size() > 1) return appender.AppendArguments();
  if (call.invocation.Has("--idempotency-key")) {
    return UsageError(call, "--idempotency-key needs MESSAGE, since the lines of stdin make several appends");
  }
  std::istream* const in = std::exchange(call.print.console().values, nullptr);
  if (in == nullptr) return UsageError(call, "append needs MESSAGE here, since standard input cannot be read");
  return appender.AppendLines(*in);
}

ExitCode RunTopicRead(CommandCall call) {
  const Invocation& invocation = call.invocation;
  Printer& print = call.print;
  if (invocation.Has("--from") && invocation.Has("--consumer")) {
    return UsageError(call, "--from and --consumer exclude each other");
  }
  const DurableTopicRef topic = call.messaging->topic(invocation.arguments[0].text);
  TopicFetch fetch{.from = invocation.NumberOf("--from", 0),
                   .consumer = LastValueOf(invocation, "--consumer"),
                   .filter = LastValueOf(invocation, "--filter")};
  uint64_t last = UINT64_MAX;
  if (invocation.Has("--follow")) {
    fetch.wait = kFollowWait;
  } else {
    // Otherwise a busy topic would have no end.
    const auto info = topic.Describe(invocation.settings.timeout);
    if (!info.ok()) return MessagingFailed(print, info.status());
    last = info->last();
  }
  const uint64_t limit = invocation.NumberOf("--limit", 0);
  for (uint64_t left = limit == 0 ? UINT64_MAX : limit; left > 0;) {
    fetch.max_messages = static_cast<uint32_t>(std::min(left, kFetchBatchMessages));
    const auto batch = topic.Fetch(fetch, invocation.settings.timeout);
    if (print.interrupted()) return print.Interrupted();
    if (!batch.ok()) return MessagingFailed(print, batch.status());
    if (batch->skipped > 0) {
      print.Note(absl::StrCat("gap: ", Counted(batch->skipped, "message was", "messages were"), " deleted"));
    }
    for (const auto& message : batch->records) print.Line(StoredMessageLine(print.format(), message));
    left -= std::min<uint64_t>(left, batch->records.size());
    // A cursor must not pass what was not printed.
    if (print.interrupted()) return print.Interrupted();
    if (!print.console().out.flush() || OutputClosed(print.console())) break;
    if (const absl::Status committed = topic.Commit(*batch, fetch, invocation.settings.timeout); !committed.ok()) {
      return MessagingFailed(print, committed, "topic describe");
    }
    if (batch->next > last) break;
  }
  return ExitCode::kDone;
}

}  // namespace troupe
