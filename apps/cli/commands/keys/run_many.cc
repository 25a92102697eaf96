// Commands about many keys at once.
#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/keys/run_keys.h"
#include "apps/cli/output/progress_line.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

KvApi::ScanQuery QueryOf(CommandCall call, bool keys_only) {
  KvApi::ScanQuery query{.prefix = {}, .after = {}, .keys_only = keys_only};
  query.range = RangeOfFlags(call);
  if (!call.invocation.arguments.empty()) query.prefix = call.invocation.arguments[0].text;
  return query;
}

}  // namespace

static ExitCode RunCount(CommandCall call) {
  ProgressLine progress(call.print.console(), "counted");
  KvApi::ScanQuery query = QueryOf(call, /*keys_only=*/true);
  query.snapshot = WantsSnapshot(call.invocation);
  const auto show = [&progress](uint64_t so_far) { progress.Add(so_far - std::min(so_far, progress.keys())); };
  const absl::StatusOr<uint64_t> count = call.api.Count(query, show, call.invocation.settings.timeout);
  if (call.print.interrupted()) return call.print.Interrupted();
  if (!count.ok()) return ScanFailed(call, count.status());
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Number("keys", *count).ToString());
  } else {
    call.print.Line(call.print.format() == Format::kTable ? Grouped(*count) : absl::StrCat(*count));
  }
  return ExitCode::kDone;
}

Command DefineCount() {
  return {.name = "count",
          .run = RunCount,
          .arguments = {{.name = "PREFIX", .kind = Argument::Kind::kKey, .optional = true}},
          .flags = {kNoSnapshotFlag, kWatchFlag},
          .summary = "count the keys that start with PREFIX",
          .details =
              "Scans every matching key, at one point in time unless --no-snapshot or --watch is given.\n"
              "For a quick estimate, use status.",
          .examples = "count\ncount user:"};
}

static ExitCode RunScan(CommandCall call) {
  const bool keys_only = call.invocation.Has("--keys-only");
  return ScanKeys(call, QueryOf(call, keys_only), [&](const KvApi::KeyValue& entry) {
    const std::string key = Escaped(entry.key);
    if (call.print.format() == Format::kJson) {
      call.print.Line(EntryJson(entry, !keys_only));
    } else if (keys_only) {
      call.print.Line(key);
    } else if (call.print.format() == Format::kTable) {
      call.print.Line(absl::StrCat(key, "  ", Quoted(entry.value, kMaxShownValueBytes)));
    } else {
      call.print.Line(absl::StrCat(key, "\t", Escaped(entry.value), "\t", entry.version));
    }
  });
}

Command DefineScan() {
  return {
      .name = "scan",
      .run = RunScan,
      .check = CheckSnapshotFlags,
      .arguments = {{.name = "PREFIX", .kind = Argument::Kind::kKey, .optional = true}},
      .flags =
          {kFromFlag, kToFlag, kReverseFlag, {"--keys-only", "", "omit the values"}, kSnapshotFlag, kNoSnapshotFlag},
      .summary = "stream all keys that start with PREFIX",
      .details =
          "A scan shows one point in time, and so fails if a node that serves it stops. With --no-snapshot\n"
          "it resumes, and each shard is read at its own point in time, provided that the scan takes under\n"
          "a minute and the shard keeps its leader.",
      .examples = "scan\nscan user: --keys-only\nscan --from=a --to=n"};
}

static ExitCode RunMset(CommandCall call) {
  const std::vector<Word>& words = call.invocation.arguments;
  if (words.size() % 2 != 0) {
    return call.print.Error(absl::StrCat("mset: ", Quoted(words.back().text, kMaxShownValueBytes), " has no value"),
                            ExitCode::kUsage);
  }
  std::vector<KvApi::Write> writes;
  for (size_t i = 0; i < words.size(); i += 2) {
    auto [value, code] = ValueOf(call, words[i + 1]);
    if (code != ExitCode::kDone) return code;
    const absl::Status valid = ValidateWrite(words[i].text, value);
    if (!valid.ok()) return call.print.Failed(valid, Printer::Effect::kWrites);
    writes.push_back({words[i].text, std::move(value)});
  }
  const size_t count = writes.size();
  const absl::Duration timeout = call.invocation.settings.timeout;
  ExitCode code = ExitCode::kDone;
  if (call.invocation.Has("--together")) {
    const auto written = call.api.WriteTogether(std::move(writes), timeout).Wait();
    if (!written.ok()) return call.print.Failed(written.status(), Printer::Effect::kWrites);
  } else {
    const auto ends = call.api.WriteEach(std::move(writes), timeout).Wait();
    if (!ends.ok()) return call.print.Failed(ends.status(), Printer::Effect::kWrites);
    for (size_t i = 0; i < count; ++i) {
      if (!ends->at(i).ok()) {
        code = call.print.Failed(ends->at(i).status(), Printer::Effect::kWrites, words[2 * i].text);
      }
    }
  }
  if (code != ExitCode::kDone) return code;
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Number("written", count).ToString());
  } else {
    call.print.Ok(absl::StrCat(Counted(count, "key", "keys"), " written"));
  }
  return ExitCode::kDone;
}

Command DefineMset() {
  return {.name = "mset",
          .run = RunMset,
          .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey},
                        {.name = "VALUE", .kind = Argument::Kind::kValue, .repeated = true}},
          .flags = {{"--together", "", "write all keys or none"}},
          .summary = "write several keys, given as KEY VALUE pairs",
          .details =
              "Without --together, each key is written independently, and the keys that fail are reported.\n"
              "With it, all keys must have the same {tag}.",
          .examples = "mset a 1 b 2\nmset cart:7:total 12 cart:7:items 3 --together",
          .words_per_key = 2};
}

}  // namespace troupe
