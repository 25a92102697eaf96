// lease: grants, renews, revokes and lists leases.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/keys/run_keys.h"
#include "apps/cli/commands/lease_flag.h"
#include "clients/cpp/coordination_api.h"
#include "clients/cpp/lease_keeper.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr absl::Duration kKeepAliveInterruptCheck = absl::Milliseconds(100);

uint64_t LeaseMillis(absl::Duration duration) { return static_cast<uint64_t>(absl::ToInt64Milliseconds(duration)); }

std::string LeaseTimeLeft(const LeaseApi::Info& lease) {
  return absl::FormatDuration(absl::Floor(lease.remaining, absl::Milliseconds(100)));
}

JsonObject LeaseJson(uint64_t id, absl::Duration ttl) {
  return JsonObject().Text("lease", FormatLeaseId(id)).Number("ttl_ms", LeaseMillis(ttl));
}

JsonObject LeaseJson(const LeaseApi::Info& lease) {
  return LeaseJson(lease.id, lease.ttl).Number("remaining_ms", LeaseMillis(lease.remaining)).Text("owner", lease.owner);
}

void PrintLeases(Printer& print, Table& table, const std::vector<LeaseApi::Info>& leases) {
  for (const LeaseApi::Info& lease : leases) {
    const std::string id = FormatLeaseId(lease.id), owner = Escaped(lease.owner);
    if (print.format() == Format::kJson) {
      print.Line(LeaseJson(lease).ToString());
    } else if (print.format() == Format::kTable) {
      table.Add({id, absl::FormatDuration(lease.ttl), LeaseTimeLeft(lease), owner});
    } else {
      print.Line(absl::StrCat(id, "\t", LeaseMillis(lease.ttl), "\t", LeaseMillis(lease.remaining), "\t", owner));
    }
  }
  table.Print(print);
}

Table LeaseTable() { return Table({{"LEASE"}, {"TTL", true}, {"REMAINING", true}, {"OWNER"}}); }

ExitCode LeaseCallFailed(Printer& print, const absl::Status& status) {
  if (absl::IsNotFound(status)) return print.Error(FailureText(status, Effect::kReads), ExitCode::kNo);
  return print.Failed(status, Effect::kReads);
}

ExitCode GrantLease(CommandCall call) {
  const std::string& text = call.invocation.arguments[0].text;
  const absl::StatusOr<absl::Duration> ttl = ParseLeaseTtl(text);
  if (!ttl.ok()) return UsageError(call, ttl.status().message());
  const auto lease = call.coordination->leases().Grant(*ttl, call.invocation.settings.timeout);
  if (!lease.ok()) return call.print.Failed(lease.status(), Effect::kReads);
  const bool json = call.print.format() == Format::kJson;
  call.print.Line(json ? LeaseJson(lease->id, lease->ttl).ToString() : FormatLeaseId(lease->id));
  return ExitCode::kDone;
}

ExitCode KeepLeaseAlive(CommandCall call, uint64_t id) {
  LeaseApi& leases = call.coordination->leases();
  const auto lease = leases.KeepAlive(id, call.invocation.settings.timeout);
  if (!lease.ok()) return LeaseCallFailed(call.print, lease.status());
  if (call.print.format() == Format::kJson) {
    call.print.Line(LeaseJson(id, lease->ttl).ToString());
  } else {
    call.print.Ok("renewed for " + absl::FormatDuration(lease->ttl));
  }
  if (call.invocation.Has("--once")) return ExitCode::kDone;
  call.print.Note("renewing until Ctrl-C");
  const LeaseKeeper keeper(leases, *lease);
  while (!call.print.interrupted()) {
    const absl::Status loss = keeper.AwaitLoss(kKeepAliveInterruptCheck);
    if (!loss.ok()) return call.print.Error(FailureText(loss, Effect::kReads), ExitCode::kLeaseLost);
  }
  return call.print.Interrupted();
}

ExitCode RevokeLease(CommandCall call, uint64_t id) {
  const absl::StatusOr<bool> revoked = call.coordination->leases().Revoke(id, call.invocation.settings.timeout);
  if (!revoked.ok()) {
    const ExitCode code = call.print.Failed(revoked.status(), Effect::kReads);
    if (OutcomeUnknown(revoked.status())) call.print.Note("  the lease may have been revoked; it is safe to try again");
    return code;
  }
  if (call.print.format() == Format::kJson) {
    call.print.Line(JsonObject().Text("lease", FormatLeaseId(id)).Bool("revoked", *revoked).ToString());
  } else if (*revoked) {
    call.print.Ok("revoked");
  } else {
    call.print.No("the lease does not exist");
  }
  return *revoked ? ExitCode::kDone : ExitCode::kNo;
}

std::string RevokeLeaseConsequence(CommandCall call) {
  const absl::StatusOr<uint64_t> id = ParseLeaseId(call.invocation.arguments[0].text);
  if (!id.ok()) return "";
  const auto lease = call.coordination->leases().Describe(*id, /*with_keys=*/true, call.invocation.settings.timeout);
  if (absl::IsNotFound(lease.status())) return "";
  const std::string count = lease.ok() ? absl::StrCat(" (", lease->more_keys ? "at least " : "",
                                                      Counted(lease->keys.size(), "key", "keys"), ")")
                                       : "";
  return absl::StrCat("This ends the lease ", FormatLeaseId(*id),
                      ", releases its locks, and permanently deletes its keys", count, ".");
}

ExitCode ShowLease(CommandCall call, uint64_t id) {
  auto lease = call.coordination->leases().Describe(id, /*with_keys=*/true, call.invocation.settings.timeout);
  if (!lease.ok()) return LeaseCallFailed(call.print, lease.status());
  // A description has one page of keys. The others can be found only among all keys.
  if (lease->more_keys && call.print.format() != Format::kTable) {
    lease->keys.clear();
    lease->more_keys = false;
    const ExitCode code = ScanKeys(call, {.keys_only = true}, [&](const KvApi::KeyValue& entry) {
      if (entry.lease == id) lease->keys.push_back(entry.key);
    });
    if (code != ExitCode::kDone) {
      call.print.Note("note: the lease has so many keys that they take a scan of all keys; -o table prints 1,000");
      return code;
    }
  }
  if (call.print.format() == Format::kJson) {
    std::vector<std::string> keys;
    keys.reserve(lease->keys.size());
    for (const std::string& key : lease->keys) keys.push_back(JsonObject().Bytes("key", key).ToString());
    call.print.Line(LeaseJson(*lease).Raw("keys", JsonArray(keys)).Bool("more_keys", lease->more_keys).ToString());
    return ExitCode::kDone;
  }
  Table table = LeaseTable();
  PrintLeases(call.print, table, {*lease});
  if (call.print.format() == Format::kTable && !lease->keys.empty()) call.print.Line("\n" + call.print.Heading("KEY"));
  for (const std::string& key : lease->keys) call.print.Line(Escaped(key));
  if (lease->more_keys) call.print.Note("more keys may be attached; -o plain or -o json lists all");
  return ExitCode::kDone;
}

ExitCode ListLeases(CommandCall call) {
  Table table = LeaseTable();
  std::string token;
  do {
    auto page = call.coordination->leases().List(token, call.invocation.settings.timeout);
    if (!page.ok()) return call.print.Failed(page.status(), Effect::kReads);
    PrintLeases(call.print, table, page->leases);
    if (call.print.interrupted()) return call.print.Interrupted();
    token = std::move(page->next_page_token);
  } while (!token.empty());
  return ExitCode::kDone;
}

template <ExitCode (*run)(CommandCall, uint64_t)>
ExitCode WithLeaseId(CommandCall call) {
  const absl::StatusOr<uint64_t> id = ParseLeaseId(call.invocation.arguments[0].text);
  return id.ok() ? run(call, *id) : UsageError(call, id.status().message());
}

}  // namespace

absl::StatusOr<absl::Duration> ParseLeaseTtl(std::string_view text) {
  absl::StatusOr<absl::Duration> ttl = ParseTtl(text);
  if (ttl.ok() && *ttl >= kMinLeaseTtl && *ttl <= kMaxLeaseTtl) return ttl;
  return absl::InvalidArgumentError(
      absl::StrCat(Quoted(text, kMaxShownValueBytes), " is not a duration from 1s to 30d, such as 10s or 5m"));
}

Command DefineLease() {
  const std::vector<Subcommand> subcommands = {
      {"grant", GrantLease, "create a lease with a TTL from 1s to 30d, and print its ID", {{"TTL"}}},
      {"keepalive",
       WithLeaseId<KeepLeaseAlive>,
       "renew a lease after each third of its TTL until Ctrl-C",
       {{"ID"}},
       {"--once"}},
      {.name = "revoke",
       .run = WithLeaseId<RevokeLease>,
       .summary = "end a lease, and wait until its keys are deleted",
       .arguments = {{"ID"}},
       .consequence = RevokeLeaseConsequence},
      {"show",
       WithLeaseId<ShowLease>,
       "print a lease's remaining time and its keys; in a table, up to 1,000",
       {{"ID"}}},
      {"list", ListLeases, "print all leases"},
  };
  return {.name = "lease",
          .usage = "SUBCOMMAND [--once]",
          .flags = {{"--once", "", "keepalive: renew once and exit"}},
          .subcommands = subcommands,
          .summary_column = 22,
          .summary = "grant, renew, revoke and list leases",
          .details =
              "A lease expires unless it is renewed within its TTL. set --lease=ID attaches a key to a lease,\n"
              "and the key is deleted when the lease expires or is revoked. A later set without --lease\n"
              "detaches the key.\n\n"
              "The exit code is 1 if the lease does not exist, and 125 if keepalive loses it. In the plain\n"
              "format, times are in milliseconds.",
          .examples =
              "lease grant 30s\n"
              "lease keepalive 3f2a9c0d5e7b1846\n"
              "lease revoke 3f2a9c0d5e7b1846\n"
              "lease show 3f2a9c0d5e7b1846\n"
              "lease list"};
}

}  // namespace troupe
