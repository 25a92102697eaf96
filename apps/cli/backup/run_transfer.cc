// export and import: all keys as lines of JSON, and back.
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/backup_leased_keys.h"
#include "apps/cli/backup/import_record.h"
#include "apps/cli/commands/local_path.h"
#include "apps/cli/commands/run.h"
#include "apps/cli/output/progress_line.h"
#include "apps/cli/shell/line_reader.h"
#include "kvstore/keyspace/limits.h"
#include "support/text.h"

namespace troupe {
namespace {

// The limits of what is written at once: one batch for the server, also with a last line that is large.
constexpr size_t kBatchLines = kMaxBatchKeys;
constexpr size_t kBatchBytes = 1000 << 10;
constexpr size_t kMaxUnknownFieldWarnings = 20;

// One run of `import`. It stops at the first line that fails, when all lines before that one are written.
class Importer {
 public:
  Importer(CommandCall call, std::istream& in)
      : call_(call),
        first_line_(call.invocation.NumberOf("--from-line", 1)),
        lines_(in, kMaxImportLineBytes, first_line_),
        progress_(call.print.console(), "imported") {}

  ExitCode Run() {
    while (true) {
      Batch batch;
      const absl::Status read = ReadBatch(batch);
      if (read.ok() && batch.writes.empty()) return Finish();
      if (const ExitCode code = WriteBatch(batch); code != ExitCode::kDone) return code;
      const uint64_t line = lines_.line_number();
      if (!read.ok()) {
        const ExitCode code = absl::IsOutOfRange(read) ? ExitCode::kRefused : ExitCode::kUsage;
        NoteResume(line);
        return call_.print.Error(absl::StrCat("line ", line, ": ", read.message()), code);
      }
      if (call_.print.interrupted()) {
        NoteResume(line + 1);
        return call_.print.Interrupted();
      }
    }
  }

 private:
  struct Batch {
    std::vector<KvApi::Write> writes;
    std::vector<uint64_t> line_numbers;
  };

  // After an error, `batch` has the lines before the bad one.
  absl::Status ReadBatch(Batch& batch) {
    std::string line;
    for (size_t bytes = 0; batch.writes.size() < kBatchLines && bytes < kBatchBytes && lines_.Next(line);) {
      if (line.find_first_not_of(" \t\r\n") == std::string::npos) continue;
      absl::StatusOr<ImportRecord> record = ParseImportRecord(line);
      if (!record.ok()) return record.status();
      for (const std::string& field : record->unknown_fields) WarnOnce(field);
      if (record->leased) {
        ++leased_keys_;
        continue;
      }
      bytes += record->key.size() + record->value.size();
      batch.writes.push_back(
          {std::move(record->key), std::move(record->value), {}, absl::Milliseconds(record->ttl_ms)});
      batch.line_numbers.push_back(lines_.line_number());
    }
    return lines_.status();
  }

  ExitCode WriteBatch(const Batch& batch) {
    const auto outcomes = call_.api.WriteEach(batch.writes, call_.invocation.settings.timeout).Wait();
    for (size_t i = 0; i < batch.writes.size(); ++i) {
      const absl::Status& status = outcomes.ok() ? outcomes->at(i).status() : outcomes.status();
      if (!status.ok()) {
        NoteResume(batch.line_numbers[i]);
        return call_.print.Failed(status, Printer::Effect::kWrites, batch.writes[i].key);
      }
      progress_.Add(1);
    }
    return ExitCode::kDone;
  }

  void WarnOnce(const std::string& unknown_field) {
    const std::string name = Quoted(unknown_field, 64);
    if (warned_.size() > kMaxUnknownFieldWarnings || !warned_.insert(name).second) return;
    if (warned_.size() > kMaxUnknownFieldWarnings) return call_.print.Note("warning: ignoring more unknown fields");
    call_.print.Note(absl::StrCat("warning: line ", lines_.line_number(), ": ignoring the unknown field ", name,
                                  "; import reads key, value, key_base64, value_base64 and ttl_ms"));
  }

  void NoteResume(uint64_t line) {
    const std::string& file = call_.invocation.arguments[0].text;
    call_.print.Note(absl::StrCat("stopped at line ", line, " (", Counted(progress_.keys(), "key", "keys"),
                                  " written before it); to resume: import ", file == "-" ? file : AsWord(file),
                                  " --from-line=", std::max(line, first_line_)));
  }

  ExitCode Finish() {
    if (first_line_ > lines_.line_number() + 1) {
      call_.print.Note(absl::StrCat("warning: --from-line=", first_line_, " is past the end of the input, which has ",
                                    Counted(lines_.line_number(), "line", "lines")));
    }
    if (call_.print.format() == Format::kJson) {
      JsonObject json;
      json.Number("written", progress_.keys());
      if (leased_keys_ != 0) json.Number("skipped_leased_keys", leased_keys_);
      call_.print.Line(json.ToString());
    } else {
      call_.print.Ok(
          absl::StrCat(Counted(progress_.keys(), "key", "keys"), " written", SkippedLeasedKeys(leased_keys_)));
    }
    return ExitCode::kDone;
  }

  const CommandCall call_;
  const uint64_t first_line_;
  LineReader lines_;
  ProgressLine progress_;
  std::set<std::string> warned_;
  uint64_t leased_keys_ = 0;
};

}  // namespace

ExitCode RunExport(CommandCall call) {
  KvApi::ListQuery query{.page_size = static_cast<uint32_t>(kMaxPageEntries)};
  std::string again = "export";
  if (!call.invocation.arguments.empty()) {
    query.prefix = call.invocation.arguments[0].text;
    absl::StrAppend(&again, " ", AsWord(query.prefix));
  }
  if (call.invocation.Has("--after")) query.page_token = call.invocation.flags.find("--after")->second.text;
  ProgressLine progress(call.print.console(), "exported");
  uint64_t leased_keys = 0;
  while (true) {
    const auto page = call.api.List(query, call.invocation.settings.timeout);
    if (!page.ok()) {
      if (progress.keys() > 0) {
        call.print.Note(absl::StrCat(Grouped(progress.keys()), " keys are out; for the others: ", again,
                                     " --after=", Harmless(query.page_token)));
      }
      return call.print.Failed(page.status(), Printer::Effect::kReads);
    }
    for (const KvApi::KeyValue& entry : page->entries) {
      if (entry.lease != 0) {
        ++leased_keys;
        continue;
      }
      JsonObject line;
      line.Bytes("key", entry.key).Bytes("value", entry.value);
      if (entry.ttl > absl::ZeroDuration()) {
        line.Number("ttl_ms", static_cast<uint64_t>(absl::ToInt64Milliseconds(entry.ttl)));
      }
      call.print.Line(line.ToString());
    }
    progress.Add(static_cast<uint64_t>(std::ranges::count(page->entries, 0U, &KvApi::KeyValue::lease)));
    if (call.print.interrupted()) return call.print.Interrupted();
    if (page->next_page_token.empty()) break;
    if (page->next_page_token == query.page_token) {
      return call.print.Error("the server gives the same page again and again", ExitCode::kRefused);
    }
    query.page_token = page->next_page_token;
  }
  if (leased_keys != 0) {
    call.print.Note(absl::StrCat("exported ", Counted(progress.keys(), "key", "keys"), SkippedLeasedKeys(leased_keys)));
  }
  return ExitCode::kDone;
}

ExitCode RunImport(CommandCall call) {
  const std::string& name = call.invocation.arguments[0].text;
  if (name == "-") {
    std::istream* const in = std::exchange(call.print.console().values, nullptr);
    if (in == nullptr) return call.print.Error("-: standard input cannot be read here", ExitCode::kUsage);
    return Importer(call, *in).Run();
  }
  if (absl::Status local = CheckLocalPath(name); !local.ok()) return UsageError(call, local.message());
  std::ifstream file(name, std::ios::binary);
  file.peek();  // a directory can be opened, but not read
  if (file) return Importer(call, file).Run();
  const char* const cause = std::strerror(errno);
  return call.print.Error(absl::StrCat("cannot read the file ", Quoted(name), ": ", cause), ExitCode::kUsage);
}

}  // namespace troupe
