// keyspace: creates, lists, changes and deletes the keyspaces of etcd's API.
#include "apps/cli/commands/keys/run_keyspace.h"

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "apps/cli/commands/messaging_input.h"
#include "apps/cli/output/wait_progress.h"
#include "clients/cpp/internal/calls/keyspace_calls.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

using keyspace::v1::Keyspace;

absl::Status ReadKeyspaceFlags(const Invocation& invocation, keyspace::v1::KeyspaceSettings& settings) {
  for (const std::string& text : invocation.ValuesOf("--quota")) {
    const absl::StatusOr<uint64_t> bytes = ParseMessagingSize(text);
    if (!bytes.ok()) return absl::InvalidArgumentError(absl::StrCat("--quota: ", bytes.status().message()));
    settings.set_quota_bytes(*bytes);
  }
  for (const std::string& text : invocation.ValuesOf("--history")) {
    const absl::Duration period = ParseTtl(text).value_or(absl::ZeroDuration());
    if (text != "all" && period < absl::Seconds(1)) {
      return absl::InvalidArgumentError(
          absl::StrCat("--history: ", Quoted(text, kMaxShownValueBytes),
                       " must be a duration from 1s to 100 years, such as 30m or 7d, or all"));
    }
    settings.set_history_ms(absl::ToInt64Milliseconds(period));
  }
  return absl::OkStatus();
}

std::string KeyspaceStateText(const Keyspace& info) {
  return absl::AsciiStrToLower(Keyspace::State_Name(info.state()));
}

std::string KeyspaceJson(const Keyspace& info) {
  JsonObject json;
  json.Text("keyspace", info.name()).Text("state", KeyspaceStateText(info)).Number("shard", info.shard());
  json.Id("revision", info.revision()).Id("compacted_revision", info.compacted_revision());
  json.Number("leases", info.leases()).Number("bytes", info.bytes());
  json.Number("quota_bytes", info.settings().quota_bytes()).Number("history_ms", info.settings().history_ms());
  return json.ToString();
}

ExitCode PrintKeyspaces(CommandCall call) {
  const auto listed = call.keyspaces->List("", call.invocation.settings.timeout);
  if (!listed.ok()) return call.print.Failed(listed.status(), Effect::kReads);
  Table table({{"KEYSPACE"},
               {"STATE"},
               {"SHARD", true},
               {"REVISION", true},
               {"LEASES", true},
               {"SIZE", true},
               {"QUOTA", true},
               {"HISTORY", true}});
  for (const Keyspace& info : *listed) {
    const uint64_t quota = info.settings().quota_bytes(), history_ms = info.settings().history_ms();
    if (call.print.format() == Format::kJson) {
      call.print.Line(KeyspaceJson(info));
    } else if (call.print.format() == Format::kTable) {
      table.Add({Escaped(info.name()), KeyspaceStateText(info), absl::StrCat(info.shard()),
                 absl::StrCat(info.revision()), Grouped(info.leases()), SizeText(info.bytes()), SizeText(quota),
                 history_ms == 0 ? "all" : DurationText(absl::Milliseconds(history_ms))},
                info.state() == Keyspace::OPEN ? Table::Tone::kPlain : Table::Tone::kWarning);
    } else {
      call.print.Line(absl::StrCat(Escaped(info.name()), "\t", KeyspaceStateText(info), "\t", info.shard(), "\t",
                                   info.revision(), "\t", info.leases(), "\t", info.bytes(), "\t", quota, "\t",
                                   history_ms));
    }
  }
  table.Print(call.print);
  if (listed->empty() && call.print.format() == Format::kTable) {
    call.print.Note("no keyspaces; the first write of an etcd client creates default");
  }
  return ExitCode::kDone;
}

ExitCode PrintKeyspaceChange(Printer& print, const char* done, const absl::StatusOr<Keyspace>& info) {
  if (absl::IsAlreadyExists(info.status()))
    return print.Error(FailureText(info.status(), Effect::kReads), ExitCode::kNo);
  if (!info.ok()) return MessagingFailed(print, info.status(), "keyspace list");
  if (print.format() == Format::kJson) {
    print.Line(KeyspaceJson(*info));
  } else {
    print.Ok(absl::StrCat(done, " keyspace ", Escaped(info->name())));
  }
  return ExitCode::kDone;
}

ExitCode RunKeyspaceCreate(CommandCall call) {
  keyspace::v1::CreateKeyspaceRequest request;
  request.set_name(call.invocation.arguments[0].text);
  request.set_creation_id(NewCreationId());
  const absl::Status valid = ReadKeyspaceFlags(call.invocation, *request.mutable_settings());
  if (!valid.ok()) return UsageError(call, valid.message());
  return PrintKeyspaceChange(call.print, "created", call.keyspaces->Create(request, call.invocation.settings.timeout));
}

ExitCode RunKeyspaceSet(CommandCall call) {
  keyspace::v1::UpdateKeyspaceRequest request;
  request.set_name(call.invocation.arguments[0].text);
  const absl::Status valid = ReadKeyspaceFlags(call.invocation, *request.mutable_settings());
  if (!valid.ok()) return UsageError(call, valid.message());
  if (request.settings().ByteSizeLong() == 0) return UsageError(call, "set needs --quota or --history");
  return PrintKeyspaceChange(call.print, "updated", call.keyspaces->Update(request, call.invocation.settings.timeout));
}

// A quota only rejects later writes, but a shorter history discards revisions.
std::string KeyspaceSetConsequence(CommandCall call) {
  keyspace::v1::KeyspaceSettings settings;
  if (!ReadKeyspaceFlags(call.invocation, settings).ok() || settings.history_ms() == 0) return "";
  return absl::StrCat("This permanently discards the revisions of the keyspace ",
                      Escaped(call.invocation.arguments[0].text), " that are older than ",
                      call.invocation.ValuesOf("--history").back(), ". The current values stay.");
}

std::string KeyspaceDeleteConsequence(CommandCall call) {
  const std::string& name = call.invocation.arguments[0].text;
  const auto found = call.keyspaces->List(name, call.invocation.settings.timeout);
  if (found.ok() && found->empty()) return "";
  return absl::StrCat("This permanently deletes the keyspace ", Escaped(name), " with all its keys, history and leases",
                      found.ok() ? " (" + SizeText(found->front().bytes()) + ")" : "", ".");
}

ExitCode RunKeyspaceDelete(CommandCall call) {
  keyspace::v1::DeleteKeyspaceRequest request;
  request.set_name(call.invocation.arguments[0].text);
  const absl::StatusOr<Keyspace> closed = call.keyspaces->Delete(request, call.invocation.settings.timeout);
  if (!closed.ok() || call.invocation.Has("--no-wait")) return PrintKeyspaceChange(call.print, "deleting", closed);
  if (const absl::Status removed = AwaitKeyspaceRemoval(call, request.name()); !removed.ok()) {
    call.print.Note("the keyspace is closed, and the cluster goes on deleting it; see `troupe keyspace list`");
    return call.print.Failed(removed, Effect::kReads);
  }
  if (call.print.format() != Format::kJson) return PrintKeyspaceChange(call.print, "deleted", closed);
  call.print.Line(JsonObject().Text("keyspace", request.name()).Text("state", "deleted").ToString());
  return ExitCode::kDone;
}

}  // namespace

absl::Status AwaitKeyspaceRemoval(CommandCall call, const std::string& name) {
  WaitProgress progress(call.print);
  const absl::Time quiet_until = absl::Now() + absl::Seconds(1);
  // A shard that cannot commit also fails this read, which bounds the wait.
  while (!call.print.interrupted()) {
    const auto found = call.keyspaces->List(name, call.invocation.settings.patience);
    if (!found.ok() || found->empty()) return found.status();
    if (found->front().state() != Keyspace::DELETING && !found->front().replacing()) return absl::OkStatus();
    const uint64_t bytes = found->front().bytes();
    if (absl::Now() > quiet_until) {
      progress.Show(absl::StrCat("deleting keyspace ", name, bytes == 0 ? "" : ": " + SizeText(bytes) + " left"));
    }
    absl::SleepFor(absl::Milliseconds(50));
  }
  return absl::CancelledError("interrupted");
}

Command DefineKeyspace() {
  const std::vector<std::string_view> settings = {"--quota", "--history"};
  const std::vector<Subcommand> subcommands = {
      {"list", PrintKeyspaces, "print all keyspaces, with their shards, revisions, leases and sizes"},
      {"create", RunKeyspaceCreate, "create a keyspace; if it exists, leave it and exit with 1", {{"NAME"}}, settings},
      {.name = "set",
       .run = RunKeyspaceSet,
       .summary = "change a keyspace's quota or history",
       .arguments = {{"NAME"}},
       .flags = settings,
       .consequence = KeyspaceSetConsequence},
      {.name = "delete",
       .run = RunKeyspaceDelete,
       .summary = "delete a keyspace with all its keys; exit with 1 if there is none",
       .arguments = {{"NAME"}},
       .flags = {"--no-wait"},
       .consequence = KeyspaceDeleteConsequence},
  };
  return {.name = "keyspace",
          .usage = "SUBCOMMAND [NAME] [--FLAG...]",
          .flags = {{"--quota", "SIZE", "the most that keys and their history may take (default 8GiB)"},
                    {"--history", "TIME", "compact older revisions (default 24h); all leaves that to the clients"},
                    {"--no-wait", "", "delete: return once the keyspace is closed"}},
          .subcommands = subcommands,
          .summary_column = 22,
          .summary = "manage the keyspaces of etcd's API",
          .details =
              "To etcd's clients, a keyspace looks like one etcd cluster at the nodes' --etcd-listen addresses.\n"
              "Use etcdctl for its keys, which are separate from the native keys of get, set, list and export.\n\n"
              "Without TLS, all clients use the keyspace named default. With TLS, each user has a keyspace,\n"
              "which you choose with: auth user add USER --keyspace=NAME. Users keep that access when the\n"
              "keyspace is deleted.",
          .examples =
              "keyspace list -o json\n"
              "keyspace create blue --quota=2GiB --history=1h\n"
              "keyspace set blue --quota=4GiB\n"
              "keyspace delete blue"};
}

}  // namespace troupe
