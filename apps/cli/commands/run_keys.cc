#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "apps/cli/commands/lease_flag.h"
#include "apps/cli/commands/command_call.h"
#include "clients/cpp/internal/calls/error_text.h"
#include "clients/cpp/lease_api.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr uint64_t kDefaultLimit = 100;

// Reads at most one byte more than a value may have, so that /dev/zero has an end.
std::string ReadBytes(std::istream& in) {
  std::string bytes(kMaxValueBytes + 1, '\0');
  in.read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  bytes.resize(static_cast<size_t>(in.gcount()));
  return bytes;
}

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
                                       " is no time up to 100 years, as in 90s, 24h or 30d"),
                          ExitCode::kUsage);
}

ExitCode Write(CommandCall call, const std::string& value, const SetOptions& options) {
  const std::string& key = call.invocation.arguments[0].text;
  const auto written = call.api.Set(key, value, options, call.invocation.settings.timeout).Wait();
  // Without a key state, these two codes are about the lease and the cluster version.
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

absl::StatusOr<std::string> BytesOf(const Word& word, Console& console) {
  if (word.literal || word.text.empty()) return word.text;
  if (word.text == "-") {
    if (console.values == nullptr) {
      return absl::InvalidArgumentError("-: no value can be read from standard input here; for a dash write \"-\"");
    }
    std::istream& in = *std::exchange(console.values, nullptr);
    std::string bytes = ReadBytes(in);
    if (in.bad()) return absl::InvalidArgumentError(absl::StrCat("cannot read standard input: ", std::strerror(errno)));
    return bytes;
  }
  if (word.text[0] != '@' || word.text.size() == 1) return word.text;
  std::ifstream file(word.text.substr(1), std::ios::binary);
  std::string bytes;
  if (file) bytes = ReadBytes(file);
  // A directory can be opened, but not read.
  if (file || file.eof()) return bytes;
  return absl::InvalidArgumentError(absl::StrCat("cannot read the file ", Quoted(word.text.substr(1)), ": ",
                                                 std::strerror(errno),
                                                 "; for a value with @ put it in quotes or after --"));
}

std::pair<std::string, ExitCode> ValueOf(CommandCall call, const Word& word) {
  absl::StatusOr<std::string> value = BytesOf(word, call.print.console());
  if (!value.ok()) {
    const absl::string_view why = value.status().message();
    return {"", call.print.Error({why.data(), why.size()}, ExitCode::kUsage)};
  }
  if (value->size() > kMaxValueBytes) {
    const std::string why =
        absl::StrCat("a value has at most ", Grouped(kMaxValueBytes), " bytes, and this one has more");
    return {"", call.print.Error(why, ExitCode::kRefused)};
  }
  return {*std::move(value), ExitCode::kDone};
}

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

ExitCode RunGet(CommandCall call) {
  const std::vector<Word>& keys = call.invocation.arguments;
  const bool several = keys.size() > 1;
  const Format format = call.print.format();
  ExitCode code = ExitCode::kDone;
  Table table({{"KEY"}, {"VALUE"}, {"VERSION", true}});
  const bool together = call.invocation.Has("--together");
  if (together && call.invocation.Has("--max-age")) {
    return UsageError(call, "--together and --max-age exclude each other");
  }
  ReadOptions options;
  if (const auto given = call.invocation.flags.find("--max-age"); given != call.invocation.flags.end()) {
    const std::string& text = given->second.text;
    const std::optional<absl::Duration> age = text == "any" ? absl::InfiniteDuration() : ParseDurationWithDays(text);
    if (!age.has_value()) return NoTime(call, "--max-age", text);
    if (*age > absl::ZeroDuration()) options.max_age = *age;
  }
  auto entries = together ? ReadTogether(call) : StartReads(call, options);
  if (!entries.ok()) return call.print.Failed(entries.status(), Printer::Effect::kReads);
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
    } else if (format == Format::kPlain) {
      call.print.Line(several ? absl::StrCat(Escaped(entry->key), "\t", Escaped(entry->value)) : Escaped(entry->value));
    } else if (several) {
      table.Add({Escaped(entry->key), Quoted(entry->value), absl::StrCat(entry->version)});
    } else {
      call.print.Line(Quoted(entry->value));
    }
  }
  table.Print(call.print);
  return code;
}

ExitCode RunSet(CommandCall call) {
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

ExitCode RunTtl(CommandCall call) {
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
    } else {
      call.print.Line(millis == 0 ? "it stays" : absl::FormatDuration(absl::Ceil(entry->ttl, absl::Seconds(1))));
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

ExitCode RunCas(CommandCall call) {
  const auto [before, before_code] = ValueOf(call, call.invocation.arguments[1]);
  if (before_code != ExitCode::kDone) return before_code;
  const auto [after, after_code] = ValueOf(call, call.invocation.arguments[2]);
  if (after_code != ExitCode::kDone) return after_code;
  return Write(call, after, {.condition = Condition::IfValue(before)});
}

ExitCode RunIncr(CommandCall call) {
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
  // Without a key state, the cluster version is too low for a TTL. That is an error, not an answer about the key.
  if (absl::IsFailedPrecondition(sum.status()) && (state.has_value() || !has_ttl)) {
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

ExitCode RunDel(CommandCall call) {
  const std::vector<Word>& keys = call.invocation.arguments;
  const bool several = keys.size() > 1;
  // One invalid key must not leave the command half done.
  for (const Word& word : keys) {
    const absl::Status valid = ValidateDelete(word.text);
    if (!valid.ok()) return call.print.Failed(valid, Printer::Effect::kWrites);
  }
  std::vector<std::string> missing;
  for (const Word& word : keys) {
    const auto deleted = call.api.Delete(word.text, {}, call.invocation.settings.timeout).Wait();
    if (!deleted.ok()) return call.print.Failed(deleted.status(), Printer::Effect::kWrites, several ? word.text : "");
    if (!deleted->existed) missing.push_back(Quoted(word.text, kMaxShownValueBytes));
    if (call.print.format() == Format::kJson) {
      JsonObject json;
      json.Bytes("key", word.text).Bool("deleted", deleted->existed);
      call.print.Line(json.Number("shard", deleted->shard).Id("revision", deleted->revision).ToString());
    }
  }
  if (IsText(call.print.format())) {
    const size_t removed = keys.size() - missing.size();
    if (missing.empty()) {
      call.print.Ok(several ? absl::StrCat(Grouped(removed), " removed") : "removed");
    } else if (several) {
      call.print.No(absl::StrCat(Grouped(removed), " of ", Grouped(keys.size()), " removed; ", missing[0],
                                 missing.size() > 1 ? " and others do not exist" : " does not exist"));
    } else {
      call.print.No("the key does not exist");
    }
  }
  return missing.empty() ? ExitCode::kDone : ExitCode::kNo;
}

ExitCode RunList(CommandCall call) {
  const Invocation& invocation = call.invocation;
  const uint64_t limit = invocation.NumberOf("--limit", kDefaultLimit);
  KvApi::ListQuery query;
  query.keys_only = invocation.Has("--keys-only");
  query.range = RangeOfFlags(call);
  if (!invocation.arguments.empty()) query.prefix = invocation.arguments[0].text;
  if (invocation.Has("--after")) query.page_token = invocation.flags.find("--after")->second.text;
  Table table = query.keys_only ? Table({{"KEY"}, {"VERSION", true}}) : Table({{"KEY"}, {"VALUE"}, {"VERSION", true}});
  for (uint64_t shown = 0;;) {
    query.page_size =
        static_cast<uint32_t>(limit == 0 ? kMaxPageEntries : std::min<uint64_t>(limit - shown, kMaxPageEntries));
    const auto page = call.api.List(query, invocation.settings.timeout);
    if (!page.ok()) return call.print.Failed(page.status(), Printer::Effect::kReads);
    for (const KvApi::KeyValue& entry : page->entries) {
      const std::string key = Escaped(entry.key), version = absl::StrCat(entry.version);
      if (call.print.format() == Format::kJson) {
        call.print.Line(EntryJson(entry, !query.keys_only));
      } else if (call.print.format() != Format::kTable) {
        call.print.Line(query.keys_only ? key : absl::StrCat(key, "\t", Escaped(entry.value), "\t", version));
      } else if (query.keys_only) {
        table.Add({key, version});
      } else {
        table.Add({key, Quoted(entry.value, kMaxShownValueBytes), version});
      }
    }
    table.Print(call.print);
    if (call.print.interrupted()) return call.print.Interrupted();
    shown += page->entries.size();
    if (page->next_page_token.empty()) return ExitCode::kDone;
    if (limit != 0 && shown >= limit) {
      call.print.Note(absl::StrCat(Grouped(shown), " shown, more: --after=", Harmless(page->next_page_token)));
      return ExitCode::kDone;
    }
    if (page->next_page_token == query.page_token) {
      return call.print.Error("the server gives the same page again and again", ExitCode::kRefused);
    }
    query.page_token = page->next_page_token;
  }
}

}  // namespace troupe
