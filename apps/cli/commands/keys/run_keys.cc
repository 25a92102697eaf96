#include "apps/cli/commands/keys/run_keys.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/lease_flag.h"
#include "clients/cpp/internal/calls/error_text.h"
#include "clients/cpp/lease_api.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

bool IsText(Format format) { return format != Format::kJson; }

void PrintMissing(CommandCall call, const std::string& key, const absl::Status& status, bool one_of_several) {
  if (call.print.format() == Format::kJson) {
    JsonObject json;
    json.Bytes("key", key).Null("value");
    if (const auto state = KeyStateOf(status)) json.Number("shard", state->shard).Id("revision", state->revision);
    call.print.Line(json.ToString());
  } else {
    call.print.Note(one_of_several ? absl::StrCat(Quoted(key, kMaxShownValueBytes), ": ", kNotFoundText)
                                   : kNotFoundText);
  }
}

ExitCode PrintConditionFailed(CommandCall call, const std::string& key, const Condition& condition,
                              const absl::Status& status) {
  const std::optional<KvApi::KeyState> state = KeyStateOf(status);
  if (IsText(call.print.format())) {
    const absl::string_view message = status.message();
    call.print.No(state ? WhyNot(condition, *state) : Harmless({message.data(), message.size()}));
    return ExitCode::kNo;
  }
  JsonObject json;
  json.Bytes("key", key).Bool("ok", false);
  if (state) {
    json.Bool("exists", state->exists);
    if (state->exists && state->value_left_out()) json.Number("value_size", state->value_size);
    if (state->exists && !state->value_left_out()) json.Bytes("value", state->value);
    json.Id("version", state->version).Number("shard", state->shard).Id("revision", state->revision);
  }
  call.print.Line(json.ToString());
  return ExitCode::kNo;
}

ExitCode NoTime(CommandCall call, std::string_view what, const std::string& text) {
  return call.print.Error(absl::StrCat(Absl(what), ": ", Quoted(text, kMaxShownValueBytes),
                                       " must be a duration of at most 100 years, such as 90s, 24h or 30d"),
                          ExitCode::kUsage);
}

ExitCode Write(CommandCall call, const std::string& value, const SetOptions& options) {
  const std::string& key = call.invocation.arguments[0].text;
  const auto written = call.api.Set(key, value, options, call.invocation.settings.timeout).Wait();
  // Without a key state, these two codes are about the lease.
  const bool about_key = options.lease == 0 || KeyStateOf(written.status()).has_value();
  if (absl::IsFailedPrecondition(written.status()) && about_key) {
    return PrintConditionFailed(call, key, options.condition, written.status());
  }
  if (absl::IsNotFound(written.status()) && !about_key) {
    return call.print.Error(FailureText(written.status(), Effect::kReads), ExitCode::kNo);
  }
  if (!written.ok()) return call.print.Failed(written.status(), Printer::Effect::kWrites);
  if (IsText(call.print.format())) {
    call.print.Ok(absl::StrCat("version ", written->version, "   shard ", written->shard));
  } else {
    JsonObject json;
    json.Bytes("key", key).Bool("ok", true).Id("version", written->version);
    call.print.Line(json.Number("shard", written->shard).Id("revision", written->revision).ToString());
  }
  return ExitCode::kDone;
}

// Starts the reads of `get`, one for each key. A missing key is NOT_FOUND.
std::vector<Future<KvApi::KeyValue>> StartReads(CommandCall call, const ReadOptions& options) {
  std::vector<Future<KvApi::KeyValue>> entries;
  entries.reserve(call.invocation.arguments.size());
  for (const Word& word : call.invocation.arguments) {
    entries.push_back(call.api.Get(word.text, call.invocation.settings.timeout, options));
  }
  return entries;
}

// The same results from one atomic read.
absl::StatusOr<std::vector<Future<KvApi::KeyValue>>> ReadTogether(CommandCall call) {
  std::vector<std::string> keys;
  keys.reserve(call.invocation.arguments.size());
  for (const Word& word : call.invocation.arguments) keys.push_back(word.text);
  auto found = call.api.GetTogether(keys, call.invocation.settings.timeout).Wait();
  if (!found.ok()) return found.status();
  std::vector<Future<KvApi::KeyValue>> entries;
  entries.reserve(keys.size());
  for (std::optional<KvApi::KeyValue>& entry : *found) {
    entries.push_back(entry.has_value() ? ResolvedFuture<KvApi::KeyValue>(*std::move(entry))
                                        : ResolvedFuture<KvApi::KeyValue>(absl::NotFoundError("no such key")));
  }
  return entries;
}

}  // namespace

std::string EntryJson(const KvApi::KeyValue& entry, bool with_value) {
  JsonObject json;
  json.Bytes("key", entry.key);
  if (with_value) json.Bytes("value", entry.value);
  json.Id("version", entry.version).Number("shard", entry.shard).Id("revision", entry.revision);
  if (entry.ttl > absl::ZeroDuration()) {
    json.Number("ttl_ms", static_cast<uint64_t>(absl::ToInt64Milliseconds(entry.ttl)));
  }
  if (entry.lease != 0) json.Text("lease", FormatLeaseId(entry.lease));
  return json.ToString();
}

KvApi::KeyRange RangeOfFlags(CommandCall call) {
  KvApi::KeyRange range{.reverse = call.invocation.Has("--reverse")};
  if (call.invocation.Has("--from")) range.from = call.invocation.ValuesOf("--from").back();
  if (call.invocation.Has("--to")) range.to = call.invocation.ValuesOf("--to").back();
  if (!range.to.empty() && range.from > range.to) {
    call.print.Note("warning: --from is above --to, so no key matches; --from is the lower bound, also with --reverse");
  }
  return range;
}

absl::Status CheckSnapshotFlags(Invocation& invocation) {
  if (!invocation.Has("--snapshot") || !invocation.Has("--no-snapshot")) return absl::OkStatus();
  return absl::InvalidArgumentError("--snapshot and --no-snapshot exclude each other");
}

bool WantsSnapshot(const Invocation& invocation) {
  // A display that refreshes itself would make the scans and backups of others wait for their snapshots.
  return !invocation.Has("--no-snapshot") && !invocation.Has("--watch");
}

ExitCode ScanKeys(CommandCall call, KvApi::ScanQuery query, const std::function<void(const KvApi::KeyValue&)>& each) {
  constexpr int kMaxSnapshots = 3;
  query.snapshot = WantsSnapshot(call.invocation);
  uint64_t keys = 0;
  const auto take = [&](const KvApi::KeyValue& entry) {
    ++keys;
    each(entry);
    return !call.print.interrupted();
  };
  absl::Status status;
  // A snapshot is lost with a shard's leader. Until the first key, another one serves as well.
  for (int attempt = 1;; ++attempt) {
    status = call.api.Scan(query, take, call.invocation.settings.timeout);
    if (call.print.interrupted()) return call.print.Interrupted();
    if (status.ok()) return ExitCode::kDone;
    if (!query.snapshot) return call.print.Failed(status, Effect::kReads);
    if (!absl::IsAborted(status) || keys > 0 || attempt == kMaxSnapshots) break;
  }
  if (keys == 0) return ScanFailed(call, status);
  const ExitCode code = call.print.Failed(status, Effect::kReads);
  call.print.Note(absl::StrCat("the result is incomplete after ", Counted(keys, "key", "keys"),
                               ", and a snapshot cannot resume; discard the output"));
  return code;
}

ExitCode ScanFailed(CommandCall call, const absl::Status& status) {
  const ExitCode code = call.print.Failed(status, Effect::kReads);
  if (code == ExitCode::kUnavailable && absl::StrContains(status.message(), "read snapshot")) {
    // Other causes, such as an unfinished restore, stop a scan without a snapshot too.
    call.print.Note("note: --no-snapshot needs no snapshot, and reads the shards at different times");
  }
  return code;
}

// Only `get` prints something else in -o raw than in plain: the bytes of the values, and nothing between them.
static ExitCode RunGet(CommandCall call) {
  const std::vector<Word>& keys = call.invocation.arguments;
  const bool several = keys.size() > 1;
  const Format format = call.print.format();
  ExitCode code = ExitCode::kDone;
  bool escaped = false;
  Table table({{"KEY"}, {"VALUE"}, {"VERSION", true}});
  const bool separately = call.invocation.Has("--max-age") || call.invocation.Has("--no-snapshot");
  if (separately && call.invocation.Has("--together")) {
    const char* const other = call.invocation.Has("--max-age") ? "--max-age" : "--no-snapshot";
    return UsageError(call, absl::StrCat("--together and ", other, " exclude each other"));
  }
  const bool together = call.invocation.Has("--together") || (several && !separately);
  ReadOptions options;
  if (const auto given = call.invocation.flags.find("--max-age"); given != call.invocation.flags.end()) {
    const std::string& text = given->second.text;
    const std::optional<absl::Duration> age = text == "any" ? absl::InfiniteDuration() : ParseDurationWithDays(text);
    if (!age.has_value()) return NoTime(call, "--max-age", text);
    if (*age > absl::ZeroDuration()) options.max_age = *age;
  }
  auto entries = together ? ReadTogether(call) : StartReads(call, options);
  if (!entries.ok()) {
    code = call.print.Failed(entries.status(), Printer::Effect::kReads);
    if (absl::IsOutOfRange(entries.status()) || keys.size() > kMaxBatchKeys) {
      call.print.Note("note: --no-snapshot reads any number of keys, each at its own point in time");
    }
    return code;
  }
  for (size_t i = 0; i < keys.size(); ++i) {
    const Word& word = keys[i];
    const auto entry = std::move((*entries)[i]).Wait();
    if (entry.status().code() == absl::StatusCode::kNotFound) {
      PrintMissing(call, word.text, entry.status(), several);
      code = ExitCode::kNo;
    } else if (!entry.ok()) {
      table.Print(call.print);
      return call.print.Failed(entry.status(), Printer::Effect::kReads, several ? word.text : "");
    } else if (format == Format::kJson) {
      call.print.Line(EntryJson(*entry, /*with_value=*/true));
    } else if (format == Format::kRaw) {
      call.print.Bytes(entry->value);
    } else if (format == Format::kPlain && !several && !call.invocation.settings.format_given) {
      // One value has no columns or rows to keep apart, and a file or a program wants it as it was stored.
      call.print.Bytes(entry->value + "\n");
    } else if (format == Format::kPlain) {
      const std::string value = Escaped(entry->value);
      call.print.Line(several ? absl::StrCat(Escaped(entry->key), "\t", value) : value);
      escaped |= value != entry->value;
    } else if (several) {
      table.Add({Escaped(entry->key), Quoted(entry->value), absl::StrCat(entry->version)});
    } else {
      call.print.Line(Quoted(entry->value));
    }
  }
  table.Print(call.print);
  if (escaped) call.print.NoteOnce("note: a value was printed with escapes; -o raw prints its exact bytes");
  return code;
}

Command DefineGet() {
  return {.name = "get",
          .run = RunGet,
          .alias = "mget",
          .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey, .repeated = true}},
          .flags = {{"--max-age", "TIME", "allow a stale read from any replica, at most TIME old; any for no limit",
                     Argument::Kind::kText},
                    {"--together", "", "read all keys at one point in time, which is the default"},
                    kNoSnapshotFlag},
          .summary = "print the values of keys",
          .details =
              "Reads are linearizable unless --max-age is given. Several keys, up to 1,000 and 2 MiB, are read\n"
              "at one point in time, unless --max-age or --no-snapshot is given.\n"
              "A missing key prints (not found) on stderr, or a null value in JSON, and exits with 1.\n"
              "In a pipe or a file, one key's value is printed as its exact bytes and a newline. -o raw omits\n"
              "the newline, and -o plain escapes the bytes.",
          .examples = "get user:1\nget user:1 user:2 -o json"};
}

static ExitCode RunSet(CommandCall call) {
  const auto [value, code] = ValueOf(call, call.invocation.arguments[1]);
  if (code != ExitCode::kDone) return code;
  Condition condition;
  if (call.invocation.Has("--if-absent")) condition = Condition::IfAbsent();
  if (call.invocation.Has("--if-present")) condition = Condition::IfPresent();
  if (call.invocation.Has("--if-version")) {
    const uint64_t version = call.invocation.NumberOf("--if-version", 0);
    condition = version == 0 ? Condition::IfAbsent() : Condition::IfVersion(version);
  }
  if (call.invocation.Has("--if-value")) {
    const auto [expected, expected_code] = ValueOf(call, call.invocation.flags.find("--if-value")->second);
    if (expected_code != ExitCode::kDone) return expected_code;
    condition = Condition::IfValue(expected);
  }
  const absl::StatusOr<uint64_t> lease = LeaseFlagOf(call.invocation);
  if (!lease.ok()) return UsageError(call, lease.status().message());
  if (!call.invocation.Has("--ttl")) return Write(call, value, {.condition = condition, .lease = *lease});
  const absl::StatusOr<absl::Duration> ttl = ParseTtl(call.invocation.flags.find("--ttl")->second.text);
  if (!ttl.ok()) return call.print.Error(absl::StrCat("--ttl: ", ttl.status().message()), ExitCode::kUsage);
  return Write(call, value, {.condition = condition, .ttl = *ttl});
}

Command DefineSet() {
  return {
      .name = "set",
      .run = RunSet,
      .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey}, {.name = "VALUE", .kind = Argument::Kind::kValue}},
      .flags = {{"--if-absent", "", "write only if the key does not exist"},
                {"--if-present", "", "write only if the key exists"},
                {"--if-version", "N", "write only if the key has this version; 0 if it must not exist",
                 Argument::Kind::kNumber},
                {"--if-value", "V", "write only if the key has exactly this value", Argument::Kind::kValue},
                {"--ttl", "TIME", "expire the key after this time, such as 90s, 24h or 30d", Argument::Kind::kText},
                {"--lease", "ID", "delete the key when this lease expires or is revoked; see help lease"}},
      .summary = "write a key",
      .details =
          "OK means that the write is on disk on a quorum of replicas. If the condition fails, nothing is\n"
          "written and the exit code is 1.\n\n"
          "VALUE may be @FILE, or - for standard input; see help values.\n\n"
          "The key loses its previous TTL or lease, unless you give --ttl or --lease again.",
      .examples = "set user:1 \"Ada Lovelace\"\nset lock:a me --if-absent\nset logo @logo.png"};
}

static ExitCode RunTtl(CommandCall call) {
  const std::vector<Word>& arguments = call.invocation.arguments;
  const std::string& key = arguments[0].text;
  const bool text = IsText(call.print.format());
  if (arguments.size() == 1) {
    const auto entry = call.api.Get(key, call.invocation.settings.timeout).Wait();
    if (absl::IsNotFound(entry.status())) {
      PrintMissing(call, key, entry.status(), /*one_of_several=*/false);
      return ExitCode::kNo;
    }
    if (!entry.ok()) return call.print.Failed(entry.status(), Printer::Effect::kReads);
    const auto millis = static_cast<uint64_t>(absl::ToInt64Milliseconds(entry->ttl));
    if (!text) {
      JsonObject json;
      json.Bytes("key", key).Number("ttl_ms", millis);
      if (entry->lease != 0) json.Text("lease", FormatLeaseId(entry->lease));
      call.print.Line(json.ToString());
    } else if (entry->lease != 0) {
      call.print.Line("until lease " + FormatLeaseId(entry->lease) + " ends");
    } else if (millis == 0) {
      call.print.Line(call.print.format() == Format::kTable ? "no TTL; the key does not expire" : "none");
    } else {
      call.print.Line(absl::FormatDuration(absl::Ceil(entry->ttl, absl::Seconds(1))));
    }
    return ExitCode::kDone;
  }
  const absl::StatusOr<absl::Duration> ttl =
      arguments[1].text == "none" ? absl::ZeroDuration() : ParseTtl(arguments[1].text);
  if (!ttl.ok()) return call.print.Error(absl::StrCat("TIME: ", ttl.status().message()), ExitCode::kUsage);
  const auto written = call.api.SetTtl(key, *ttl, call.invocation.settings.timeout).Wait();
  if (absl::IsNotFound(written.status())) {
    PrintMissing(call, key, written.status(), /*one_of_several=*/false);
    return ExitCode::kNo;
  }
  if (!written.ok()) return call.print.Failed(written.status(), Printer::Effect::kWrites);
  if (text) {
    call.print.Ok(absl::StrCat("version ", written->version, "   shard ", written->shard));
  } else {
    call.print.Line(JsonObject().Bytes("key", key).Bool("ok", true).Id("version", written->version).ToString());
  }
  return ExitCode::kDone;
}

Command DefineTtl() {
  return {.name = "ttl",
          .run = RunTtl,
          .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey}, {.name = "TIME", .optional = true}},
          .summary = "print the remaining TTL of a key, or set it to TIME",
          .details =
              "TIME is a duration such as 90s, 24h or 30d, or none to remove the TTL. A key never expires\n"
              "early. While its shard is available, it expires at most a second late.\n"
              "set without --ttl, mset and cas remove the TTL; incr keeps it.",
          .examples = "ttl session:7\nttl session:7 30m\nttl session:7 none"};
}

static ExitCode RunCas(CommandCall call) {
  const auto [before, before_code] = ValueOf(call, call.invocation.arguments[1]);
  if (before_code != ExitCode::kDone) return before_code;
  const auto [after, after_code] = ValueOf(call, call.invocation.arguments[2]);
  if (after_code != ExitCode::kDone) return after_code;
  return Write(call, after, {.condition = Condition::IfValue(before)});
}

Command DefineCas() {
  return {.name = "cas",
          .run = RunCas,
          .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey},
                        {.name = "OLD", .kind = Argument::Kind::kValue},
                        {.name = "NEW", .kind = Argument::Kind::kValue}},
          .summary = "compare and swap: write NEW if the value is OLD",
          .details =
              "If the value is not OLD, prints the current value, writes nothing and exits with 1.\n"
              "The key loses its TTL or lease; to have one, use set --if-value=OLD with --ttl or --lease.",
          .examples = "cas color blue green"};
}

static ExitCode RunIncr(CommandCall call) {
  const std::vector<Word>& arguments = call.invocation.arguments;
  int64_t by = 1;
  if (arguments.size() > 1) (void)absl::SimpleAtoi(arguments[1].text, &by);
  const std::string& key = arguments[0].text;
  const bool has_ttl = call.invocation.Has("--ttl");
  const absl::StatusOr<absl::Duration> ttl =
      has_ttl ? ParseTtl(call.invocation.flags.find("--ttl")->second.text) : absl::ZeroDuration();
  if (!ttl.ok()) return call.print.Error(absl::StrCat("--ttl: ", ttl.status().message()), ExitCode::kUsage);
  const absl::Duration timeout = call.invocation.settings.timeout;
  const auto sum =
      (has_ttl ? call.api.IncrementWithTtl(key, by, *ttl, timeout) : call.api.Increment(key, by, timeout)).Wait();
  const std::optional<KvApi::KeyState> state = KeyStateOf(sum.status());
  if (absl::IsFailedPrecondition(sum.status())) {
    if (IsText(call.print.format())) {
      const absl::string_view why = sum.status().message();
      call.print.No(state ? absl::StrCat(ValueNow(*state), "; nothing was added") : Harmless({why.data(), why.size()}));
      return ExitCode::kNo;
    }
    return PrintConditionFailed(call, key, {}, sum.status());
  }
  if (!sum.ok()) return call.print.Failed(sum.status(), Printer::Effect::kWrites);
  if (IsText(call.print.format())) {
    call.print.Line(absl::StrCat(sum->value));
  } else {
    JsonObject json;
    json.Bytes("key", key).Text("value", absl::StrCat(sum->value)).Id("version", sum->version);
    call.print.Line(json.Number("shard", sum->shard).Id("revision", sum->revision).ToString());
  }
  return ExitCode::kDone;
}

Command DefineIncr() {
  return {.name = "incr",
          .run = RunIncr,
          .arguments = {{.name = "KEY", .kind = Argument::Kind::kKey},
                        {.name = "BY", .kind = Argument::Kind::kInteger, .optional = true}},
          .flags = {{"--ttl", "TIME", "if this creates the key, expire it after this time, such as 90s or 24h"}},
          .summary = "add BY (default 1) to an integer and print the result",
          .details =
              "A missing key counts as 0. BY may be negative. If the value is not an integer, or the result\n"
              "overflows 64 bits, nothing is written and the exit code is 1.\n"
              "An existing key keeps its TTL.",
          .examples = "incr visits\nincr stock:7 -2\nincr requests:ada --ttl=1m"};
}

static void PrintListed(CommandCall call, const KvApi::KeyValue& entry, Table& table) {
  const bool keys_only = call.invocation.Has("--keys-only");
  const std::string key = Escaped(entry.key), version = absl::StrCat(entry.version);
  if (call.print.format() == Format::kJson) {
    call.print.Line(EntryJson(entry, !keys_only));
  } else if (call.print.format() != Format::kTable) {
    call.print.Line(keys_only ? key : absl::StrCat(key, "\t", Escaped(entry.value), "\t", version));
  } else if (keys_only) {
    table.Add({key, version});
  } else {
    table.Add({key, Quoted(entry.value, kMaxShownValueBytes), version});
  }
}

static ExitCode ListSnapshot(CommandCall call, const KvApi::ListQuery& query, Table& table) {
  uint64_t shown = 0;
  const auto print = [&](const KvApi::KeyValue& entry) {
    PrintListed(call, entry, table);
    if (++shown % kMaxPageEntries == 0) table.Print(call.print);
  };
  const ExitCode code =
      ScanKeys(call, {.prefix = query.prefix, .keys_only = query.keys_only, .range = query.range}, print);
  if (code == ExitCode::kDone) table.Print(call.print);
  return code;
}

static ExitCode RunList(CommandCall call) {
  const Invocation& invocation = call.invocation;
  const uint64_t limit = ListingLimit(call);
  KvApi::ListQuery query;
  query.keys_only = invocation.Has("--keys-only");
  query.range = RangeOfFlags(call);
  if (!invocation.arguments.empty()) query.prefix = invocation.arguments[0].text;
  if (invocation.Has("--after")) query.page_token = invocation.flags.find("--after")->second.text;
  Table table = query.keys_only ? Table({{"KEY"}, {"VERSION", true}}) : Table({{"KEY"}, {"VALUE"}, {"VERSION", true}});
  // A snapshot cannot be continued, so it serves only the listings that are whole.
  if (limit == 0 && !invocation.Has("--after") && WantsSnapshot(invocation)) return ListSnapshot(call, query, table);
  for (uint64_t shown = 0;;) {
    query.page_size =
        static_cast<uint32_t>(limit == 0 ? kMaxPageEntries : std::min<uint64_t>(limit - shown, kMaxPageEntries));
    const auto page = call.api.List(query, invocation.settings.timeout);
    if (!page.ok()) return call.print.Failed(page.status(), Printer::Effect::kReads);
    for (const KvApi::KeyValue& entry : page->entries) PrintListed(call, entry, table);
    table.Print(call.print);
    if (call.print.interrupted()) return call.print.Interrupted();
    shown += page->entries.size();
    if (page->next_page_token.empty()) return ExitCode::kDone;
    if (limit != 0 && shown >= limit) {
      call.print.Note(absl::StrCat(Grouped(shown), " shown, more: --after=", Harmless(page->next_page_token)));
      return ExitCode::kDone;
    }
    if (page->next_page_token == query.page_token) {
      return call.print.Error("the server keeps returning the same page", ExitCode::kRefused);
    }
    query.page_token = page->next_page_token;
  }
}

Command DefineList() {
  return {.name = "list",
          .run = RunList,
          .usage = "[PREFIX] [--FLAG...]",
          .arguments = {{.name = "PREFIX", .kind = Argument::Kind::kKey, .optional = true}},
          .flags = {kFromFlag,
                    kToFlag,
                    kReverseFlag,
                    {"--limit", "N", "print at most N keys; 0 for all (default: 100 in a table, else all)",
                     Argument::Kind::kNumber},
                    {"--keys-only", "", "omit the values"},
                    {"--after", "TOKEN", "continue an earlier list with the same PREFIX and range"},
                    kNoSnapshotFlag,
                    kWatchFlag},
          .summary = "list the keys that start with PREFIX, in byte order",
          .details =
              "A listing without a limit shows one point in time, from a snapshot of the whole cluster. With\n"
              "--no-snapshot it does not wait for one, but may show writes that are made while it runs, and so\n"
              "part of a transaction. A page, and a listing with --watch, are always read in that way.\n"
              "If more keys remain, stderr has the --after token of the next page.",
          .examples = "list user: --limit=10\nlist --keys-only -o plain\nlist log/ --to=log/2026 --reverse --limit=1"};
}

}  // namespace troupe
