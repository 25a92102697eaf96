// import: writes the keys from an export, a snapshot of etcd, or the output of etcdctl or consul.
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <optional>
#include <set>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/backup_leased_keys.h"
#include "apps/cli/backup/consul_json.h"
#include "apps/cli/backup/etcd_json.h"
#include "apps/cli/backup/etcd_snapshot_source.h"
#include "apps/cli/backup/etcd_user_import.h"
#include "apps/cli/backup/import_record.h"
#include "apps/cli/backup/keyspace_import.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/local_path.h"
#include "apps/cli/output/progress_line.h"
#include "apps/cli/shell/line_reader.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

// The limits of what is written at once: one batch for the server, also with a last line that is large.
constexpr size_t kBatchLines = kMaxBatchKeys;
constexpr size_t kBatchBytes = 1000 << 10;
constexpr size_t kMaxUnknownFieldWarnings = 20;

ExitCode PrintImportSummary(Printer& print, uint64_t written, uint64_t leased_keys, uint64_t leases = 0) {
  if (print.format() == Format::kJson) {
    JsonObject json;
    json.Number("written", written);
    if (leases != 0) json.Number("leases", leases);
    if (leased_keys != 0) json.Number("skipped_leased_keys", leased_keys);
    print.Line(json.ToString());
  } else {
    const std::string and_leases = leases == 0 ? "" : " and " + Counted(leases, "lease", "leases");
    print.Ok(absl::StrCat(Counted(written, "key", "keys"), and_leases, " written", SkippedLeasedKeys(leased_keys)));
  }
  return ExitCode::kDone;
}

ExitCode ExitCodeOfInput(const absl::Status& error) {
  return absl::IsOutOfRange(error) ? ExitCode::kRefused : ExitCode::kUsage;
}

// One import of JSON Lines. It stops at the first line that fails, when all lines before that one are written.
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
        const std::string start = line == 1 ? line_ + std::string(lines_.buffered()) : "";
        if (LooksLikeConsulJson(start)) {
          return call_.print.Error("the input is an export of Consul; add --format=consul", ExitCode::kUsage);
        }
        if (etcd::bolt::HasMagicNumber(start)) {
          return call_.print.Error("the input is a snapshot of etcd; add --format=etcd", ExitCode::kUsage);
        }
        if (LooksLikeEtcdJson(start)) {
          return call_.print.Error("the input is the output of etcdctl; add --format=etcd", ExitCode::kUsage);
        }
        NoteResume(line);
        return call_.print.Error(absl::StrCat("line ", line, ": ", read.message()), ExitCodeOfInput(read));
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
    for (size_t bytes = 0; batch.writes.size() < kBatchLines && bytes < kBatchBytes && lines_.Next(line_);) {
      if (line_.find_first_not_of(" \t\r\n") == std::string::npos) continue;
      absl::StatusOr<ImportRecord> record = ParseImportRecord(line_);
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
    return PrintImportSummary(call_.print, progress_.keys(), leased_keys_);
  }

  const CommandCall call_;
  const uint64_t first_line_;
  LineReader lines_;
  std::string line_;
  ProgressLine progress_;
  std::set<std::string> warned_;
  uint64_t leased_keys_ = 0;
};

// One import from etcd or Consul. Its input is one document that cannot be resumed, so it reports the keys that are
// beyond a limit, and continues.
class ForeignImporter {
 public:
  ForeignImporter(CommandCall call, bool allow_empty)
      : call_(call), progress_(call.print.console(), "imported"), values_plausible_(allow_empty) {
    for (const std::string& name : call.invocation.ValuesOf("--keyspace")) keyspace_.emplace(call, name, progress_);
  }

  ExitCode FromConsul(std::istream& in) {
    const absl::Status read = ReadConsulJson(in, [this](ImportRecord record) { return Take(std::move(record)); });
    return Finish(read.ok() ? WriteBatch() : read);
  }

  ExitCode FromEtcd(std::istream& in) {
    const auto take = [this](ImportRecord record) { return Take(std::move(record)); };
    const absl::StatusOr<int64_t> revision = LooksLikeEtcdSnapshot(in) ? ReadSnapshot(in) : ReadEtcdJson(in, take);
    absl::Status status = revision.ok() ? WriteBatch() : revision.status();
    if (!status.ok()) return Finish(status);
    if (keyspace_.has_value()) return Finish(Written(keyspace_->Open(*revision)));
    if (progress_.keys() != 0) {
      call_.print.Note(
          "note: these are native keys, which etcd's clients do not see; for those, add --keyspace=default");
    }
    return Finish(status);
  }

 private:
  // Returns its revision.
  absl::StatusOr<int64_t> ReadSnapshot(std::istream& in) {
    values_plausible_ = true;
    EtcdSnapshotSource snapshot(call_);
    absl::Status status = snapshot.Open(in);
    if (!status.ok()) return status;
    status = Written(keyspace_.has_value() ? ImportEtcdUsers(call_, snapshot.summary(), *keyspace_)
                                           : LeaveOutEtcdUsers(call_, snapshot.summary()));
    if (status.ok() && keyspace_.has_value()) {
      leases_ = snapshot.summary().leases.size();
      status = Written(keyspace_->WriteLeases(snapshot.summary().leases));
    }
    if (status.ok()) status = snapshot.ReadKeys([this](ImportRecord record) { return Take(std::move(record)); });
    if (!status.ok()) return status;
    return snapshot.summary().revision;
  }

  ExitCode Finish(const absl::Status& status) {
    if (call_.print.interrupted()) return call_.print.Interrupted();
    const std::string written = Counted(progress_.keys(), "key", "keys") + " written";
    if (!status.ok()) {
      if (!keyspace_.has_value()) {
        call_.print.Note(absl::StrCat("stopped with ", written, "; an import can be repeated from the start"));
      } else if (keyspace_->created()) {
        call_.print.Note(absl::StrCat("stopped with ", written, "; the keyspace is closed until an import completes"));
      }
      if (failed_key_.has_value()) {
        return call_.print.Failed(status, keyspace_.has_value() ? Effect::kReads : Effect::kWrites, *failed_key_);
      }
      return call_.print.Error(std::string(status.message()), ExitCodeOfInput(status));
    }
    if (oversize_keys_ == 0) return PrintImportSummary(call_.print, progress_.keys(), leased_keys_, leases_);
    if (keyspace_.has_value()) call_.print.Note("the keyspace is open without those keys; delete it to import again");
    return call_.print.Error(absl::StrCat(Counted(oversize_keys_, "key is", "keys are"), " beyond a limit; ", written,
                                          SkippedLeasedKeys(leased_keys_)),
                             ExitCode::kRefused);
  }

  absl::Status CheckLimits(const ImportRecord& record) const {
    if (!keyspace_.has_value()) return ValidateWrite(record.key, record.value);
    if (record.key.size() <= etcd::kMaxEtcdKeyBytes &&
        record.key.size() + record.value.size() <= etcd::kMaxEtcdRequestBytes)
      return absl::OkStatus();
    return absl::OutOfRangeError("a keyspace takes keys of up to 4,000 bytes, and 1.5 MiB with the value");
  }

  absl::Status Take(ImportRecord record) {
    if (call_.print.interrupted()) return absl::CancelledError("interrupted");
    values_plausible_ |= !record.value.empty();
    const bool keeps_lease = keyspace_.has_value() && record.lease != 0;
    if (record.leased && !keeps_lease) {
      ++leased_keys_;
      call_.print.Note(absl::StrCat("skipped ", Quoted(record.key, kMaxKeyBytes), ": it has a lease"));
    } else if (const absl::Status valid = CheckLimits(record); !valid.ok()) {
      ++oversize_keys_;
      call_.print.Note(absl::StrCat("skipped ", Quoted(record.key, kMaxShownValueBytes), ": ", valid.message()));
    } else {
      for (const std::string& field : record.unknown_fields) {
        call_.print.Note(
            absl::StrCat("warning: ", Quoted(record.key, kMaxKeyBytes), " is imported without its ", field));
      }
      return AddToBatch(std::move(record));
    }
    return absl::OkStatus();
  }

  absl::Status AddToBatch(ImportRecord record) {
    // A further row attaches a key to its lease.
    const size_t bytes = (record.leased ? 2 : 1) * record.key.size() + record.value.size();
    if (batch_bytes_ + bytes > kBatchBytes) {
      if (absl::Status written = WriteBatch(); !written.ok()) return written;
    }
    batch_bytes_ += bytes;
    batch_.push_back(std::move(record));
    return batch_.size() < kBatchLines ? absl::OkStatus() : WriteBatch();
  }

  absl::Status WriteBatch() {
    if (batch_.empty()) return absl::OkStatus();
    // The output of --keys-only looks like keys with empty values, and would erase the values that are there.
    if (!values_plausible_) {
      return absl::InvalidArgumentError(
          absl::StrCat("the input begins with ", Counted(batch_.size(), "key", "keys"),
                       " without a value; run etcdctl without --keys-only, or add --allow-empty if the values are "
                       "empty"));
    }
    std::vector<ImportRecord> batch = std::exchange(batch_, {});
    batch_bytes_ = 0;
    if (!keyspace_.has_value()) return WriteNativeKeys(std::move(batch));
    absl::Status written = Written(keyspace_->Write(batch));
    if (written.ok()) progress_.Add(batch.size());
    return written;
  }

  absl::Status WriteNativeKeys(std::vector<ImportRecord> batch) {
    std::vector<KvApi::Write> writes;
    writes.reserve(batch.size());
    for (ImportRecord& record : batch) writes.push_back({std::move(record.key), std::move(record.value)});
    const auto outcomes = call_.api.WriteEach(writes, call_.invocation.settings.timeout).Wait();
    for (size_t i = 0; i < writes.size(); ++i) {
      const absl::Status& status = outcomes.ok() ? outcomes->at(i).status() : outcomes.status();
      if (!status.ok()) return Written(status, writes[i].key);
      progress_.Add(1);
    }
    return absl::OkStatus();
  }

  // Tells the cluster's errors from those of the input.
  absl::Status Written(absl::Status status, const std::string& key = "") {
    if (!status.ok()) failed_key_ = key;
    return status;
  }

  const CommandCall call_;
  ProgressLine progress_;
  bool values_plausible_;
  std::optional<KeyspaceImport> keyspace_;  // none for native keys
  std::vector<ImportRecord> batch_;
  size_t batch_bytes_ = 0;
  std::optional<std::string> failed_key_;  // none unless a write has failed
  uint64_t leased_keys_ = 0;
  uint64_t leases_ = 0;
  uint64_t oversize_keys_ = 0;
};

}  // namespace

static ExitCode RunImport(CommandCall call) {
  const std::string format = call.invocation.Has("--format") ? call.invocation.ValuesOf("--format").back() : "jsonl";
  const bool etcd = format == "etcd";
  if (!etcd && format != "consul" && format != "jsonl") {
    return UsageError(call, "--format: " + Quoted(format, kMaxShownValueBytes) + " is not jsonl, etcd or consul");
  }
  if (format != "jsonl" && call.invocation.Has("--from-line")) {
    return UsageError(call, "--from-line is only for --format=jsonl");
  }
  for (const char* flag : {"--allow-empty", "--allow-unprotected", "--skip-users"}) {
    if (!etcd && call.invocation.Has(flag)) return UsageError(call, absl::StrCat(flag, " needs --format=etcd"));
  }
  for (const std::string& keyspace : call.invocation.ValuesOf("--keyspace")) {
    if (!etcd || keyspace.empty()) return UsageError(call, "--keyspace needs a name and --format=etcd");
  }
  const auto run = [&](std::istream& in) {
    if (format == "jsonl") return Importer(call, in).Run();
    if (etcd) return ForeignImporter(call, call.invocation.Has("--allow-empty")).FromEtcd(in);
    return ForeignImporter(call, /*allow_empty=*/true).FromConsul(in);
  };

  const std::string& name = call.invocation.arguments[0].text;
  if (name == "-") {
    std::istream* const in = std::exchange(call.print.console().values, nullptr);
    if (in == nullptr) return call.print.Error("-: standard input cannot be read here", ExitCode::kUsage);
    return run(*in);
  }
  if (absl::Status local = CheckLocalPath(name); !local.ok()) return UsageError(call, local.message());
  std::ifstream file(name, std::ios::binary);
  file.peek();  // a directory can be opened, but not read
  if (file) return run(file);
  const char* const cause = std::strerror(errno);
  return call.print.Error(absl::StrCat("cannot read the file ", Quoted(name), ": ", cause), ExitCode::kUsage);
}

static std::string ImportConsequence(CommandCall call) {
  const std::string& file = call.invocation.arguments[0].text;
  // An import into a keyspace fails if that keyspace is in use, so it overwrites nothing.
  if (std::error_code ignored; call.invocation.Has("--keyspace") || !std::filesystem::exists(file, ignored)) return "";
  const auto page = call.api.List({.page_size = 1, .keys_only = true}, call.invocation.settings.timeout);
  if (page.ok() && page->entries.empty() && page->next_page_token.empty()) return "";
  return absl::StrCat("This permanently overwrites every existing key that also occurs in ", Quoted(file), ".");
}

Command DefineImport() {
  return {
      .name = "import",
      .run = RunImport,
      .consequence = ImportConsequence,
      .usage = "FILE [--FLAG...]",
      .arguments = {{.name = "FILE"}},
      .flags = {{"--from-line", "N", "resume a failed import at line N", Argument::Kind::kNumber},
                {"--format", "NAME", "jsonl for an export (default), etcd or consul"},
                {"--keyspace", "NAME", "etcd: create this keyspace for etcd's clients, and keep the keys' revisions"},
                {"--allow-empty", "", "etcd: accept input that looks like that of --keys-only"},
                {"--skip-users", "", "etcd: leave out the snapshot's users and roles"},
                {"--allow-unprotected", "", "etcd: import although the keys would need no login, or have no root"}},
      .summary = "write the keys from an export, from etcd or from Consul",
      .details =
          "FILE may be - for standard input. Existing keys are overwritten, so an import can be repeated.\n\n"
          "Formats:\n"
          "  jsonl   The output of export or of list -o json. Each line is a JSON object in UTF-8, with the\n"
          "          strings key and value, and an optional ttl_ms. Versions are not preserved. Lines with\n"
          "          a lease are skipped, and unknown fields are ignored with a warning. The import stops\n"
          "          at the first invalid line.\n"
          "  etcd    A snapshot of etcd, or the output of:\n"
          "          etcdctl get --prefix PREFIX -w json\n"
          "  consul  The output of: consul kv export PREFIX\n"
          "          Keys that Consul's sessions hold become permanent.\n\n"
          "An import from etcd or Consul names and skips each key that exceeds a limit, and then exits with\n"
          "5.\n\n"
          "Without --keyspace, the keys become native keys, which etcd's clients do not see. With it, the\n"
          "keyspace must not exist yet, and opens when the import is complete. Keys with a lease in etcd\n"
          "are imported only from a snapshot, and only with --keyspace.\n\n"
          "With --keyspace, a snapshot's users keep their passwords and roles. If etcd required a login, an\n"
          "import into the keyspace default enables authentication on etcd's port.",
      .examples =
          "import keys.jsonl\nimport --format=etcd --keyspace=default etcd.db\nimport --format=consul consul.json"};
}

}  // namespace troupe
