// watch: prints the changes of keys. The flag --watch, which repeats a listing, is in run_watch.cc.
#include <algorithm>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/signal_trap.h"
#include "clients/cpp/coordination_api.h"
#include "support/text.h"

namespace troupe {
namespace {

// An idle watch checks this often whether anybody still reads its output.
constexpr absl::Duration kReaderCheckInterval = absl::Milliseconds(200);

const char* ChangeTypeName(KeyWatch::Event::Type type) {
  using Type = KeyWatch::Event::Type;
  return type == Type::kPut ? "put" : type == Type::kDelete ? "delete" : "expire";
}

// Unlike in other commands, the plain field is never left out: for binary data it is null, beside NAME_base64.
void AddEventBytes(JsonObject& json, std::string_view name, std::string_view bytes) {
  if (!IsUtf8(bytes)) json.Null(name);
  json.Bytes(name, bytes);
}

// Prints the batches of a watch, and remembers how far it has got.
class ChangePrinter {
 public:
  ChangePrinter(Printer& print, const WatchOptions& options, uint64_t limit)
      : print_(print),
        keys_only_(options.keys_only),
        left_(limit == 0 ? UINT64_MAX : limit),
        cursor_(options.cursor),
        syncing_(options.initial_state && options.cursor.empty()) {}

  bool done() const { return left_ == 0; }

  void Print(const KeyWatch::Batch& batch) {
    if (std::exchange(connected_, batch.connection.ok()) != batch.connection.ok()) {
      print_.Note(connected_ ? "reconnected" : "reconnecting: " + FailureText(batch.connection, Effect::kReads));
    }
    const size_t count = std::min<uint64_t>(batch.events.size(), left_);
    for (size_t i = 0; i < count; ++i) {
      print_.Line(Line(batch.events[i], i + 1 == batch.events.size() ? std::string_view(batch.cursor) : ""));
    }
    left_ -= count;
    // A cursor stands for a whole batch, so it must not pass events that were not written.
    if (!print_.console().out.flush() || count < batch.events.size()) {
      beyond_cursor_ = count;
      return;
    }
    if (batch.cursor.empty()) return;
    cursor_ = batch.cursor;
    if (std::exchange(syncing_, !batch.synced) && batch.synced) print_.Note("synced: all existing keys were printed");
  }

  void PrintCursor() const {
    if (cursor_.empty()) return;
    if (beyond_cursor_ > 0) {
      print_.Note(
          absl::StrCat("stopped within a batch, so resuming repeats ", Counted(beyond_cursor_, "event", "events")));
    }
    print_.Note("to resume: --cursor=" + cursor_);
  }

 private:
  std::string Line(const KeyWatch::Event& event, std::string_view cursor) const {
    const char* const type = ChangeTypeName(event.type);
    const bool has_value = event.type == KeyWatch::Event::Type::kPut && !keys_only_;
    if (print_.format() == Format::kTable) {
      return absl::StrFormat("%-6s  %s%s  (version %d)", type, Escaped(event.key),
                             has_value ? "  " + Quoted(event.value, kMaxShownValueBytes) : "", event.version);
    }
    if (print_.format() != Format::kJson) {
      return absl::StrCat(type, "\t", Escaped(event.key), "\t", Escaped(event.value), "\t", event.version);
    }
    JsonObject json;
    AddEventBytes(json.Text("type", type), "key", event.key);
    if (has_value) {
      AddEventBytes(json, "value", event.value);
    } else {
      json.Null("value");
    }
    json.Id("version", event.version).Number("shard", event.shard).Bool("initial", event.initial);
    if (event.lease != 0) json.Text("lease", FormatLeaseId(event.lease));
    if (!cursor.empty()) json.Text("cursor", cursor);
    return json.ToString();
  }

  Printer& print_;
  const bool keys_only_;
  uint64_t left_;
  std::string cursor_;
  size_t beyond_cursor_ = 0;
  bool syncing_;
  bool connected_ = true;
};

ExitCode WatchFailed(Printer& print, const absl::Status& status) {
  const ExitCode code = print.Failed(status, Effect::kReads);
  if (absl::IsOutOfRange(status)) {
    print.Note("  changes may have been missed; discard what you have, and watch with --initial and without --cursor");
  }
  return code;
}

}  // namespace

static ExitCode RunKeyWatch(CommandCall call) {
  const Invocation& invocation = call.invocation;
  const std::string key = invocation.arguments.empty() ? "" : invocation.arguments[0].text;
  const WatchOptions options = {.prefix = !invocation.Has("--exact"),
                                .initial_state = invocation.Has("--initial"),
                                .keys_only = invocation.Has("--keys-only"),
                                .cursor = invocation.Has("--cursor") ? invocation.ValuesOf("--cursor").back() : ""};
  if (!options.prefix && key.empty()) return UsageError(call, "--exact needs a key");
  // An unset shell variable must not skip changes silently.
  if (invocation.Has("--cursor") && options.cursor.empty() && !options.initial_state) {
    return UsageError(call, "--cursor is empty; add --initial to start from the existing keys in that case");
  }
  const auto watch = call.coordination->Watch(key, options, invocation.settings.timeout);
  if (!watch.ok()) return WatchFailed(call.print, watch.status());

  const SignalTrap trap(call.print.console(), invocation.settings.timeout);
  const std::stop_callback on_signal(trap.stop(), [&watch] { (*watch)->Cancel(); });
  call.print.Note(absl::StrCat("established: watching ", options.prefix ? "the prefix " : "the key ",
                               Quoted(key, kMaxShownValueBytes)));
  ChangePrinter changes(call.print, options, invocation.NumberOf("--limit", 0));
  while (!changes.done()) {
    if (OutputClosed(call.print.console())) return ExitCode::kDone;
    const absl::StatusOr<KeyWatch::Batch> batch = (*watch)->Next(kReaderCheckInterval);
    if (!batch.ok()) {
      if (!absl::IsOutOfRange(batch.status())) changes.PrintCursor();
      return trap.stop().stop_requested() ? trap.exit_code() : WatchFailed(call.print, batch.status());
    }
    changes.Print(*batch);
  }
  changes.PrintCursor();
  return ExitCode::kDone;
}

Command DefineWatch() {
  return {.name = "watch",
          .run = RunKeyWatch,
          .arguments = {{.name = "PREFIX", .kind = Argument::Kind::kKey, .optional = true}},
          .flags = {{"--exact", "", "watch one key instead of a prefix"},
                    {"--initial", "", "print the existing keys first"},
                    {"--cursor", "C", "resume an earlier watch of the same PREFIX"},
                    {"--keys-only", "", "omit the values"},
                    {"--limit", "N", "exit after N events", Argument::Kind::kNumber}},
          .summary = "print each change of the keys that start with PREFIX",
          .details =
              "An event is put, delete or expire. Events are in order within a shard, and therefore for one key\n"
              "or one {tag}. After a node fails, the watch resumes with no gap or duplicate.\n\n"
              "When the watch ends, it prints a cursor on stderr, from which --cursor resumes. With -o json,\n"
              "the last event of each batch has the cursor too. If --limit ends the watch within a batch, the\n"
              "cursor lies before that batch, and a note says how many events will repeat.\n\n"
              "A cursor overrides --initial. Together with --initial, the cursor may be empty, so that a script\n"
              "can always pass both flags.\n\n"
              "To repeat a command such as list or status at an interval, use that command's flag --watch.",
          .examples = "watch config/ --initial -o json\nwatch config/mode --exact --limit=1"};
}

}  // namespace troupe
