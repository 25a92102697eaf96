// lease: grants, renews, revokes and lists leases.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/command_call.h"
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

ExitCode GrantLease(CommandCall call, const std::string& text) {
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

ExitCode ShowLease(CommandCall call, uint64_t id) {
  const auto lease = call.coordination->leases().Describe(id, /*with_keys=*/true, call.invocation.settings.timeout);
  if (!lease.ok()) return LeaseCallFailed(call.print, lease.status());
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
  if (lease->more_keys) call.print.Note("more keys may be attached; scan -o json shows the lease of each key");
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

}  // namespace

absl::StatusOr<absl::Duration> ParseLeaseTtl(std::string_view text) {
  absl::StatusOr<absl::Duration> ttl = ParseTtl(text);
  if (ttl.ok() && *ttl >= kMinLeaseTtl && *ttl <= kMaxLeaseTtl) return ttl;
  return absl::InvalidArgumentError(
      absl::StrCat(Quoted(text, kMaxShownValueBytes), " is not a time from 1s to 30d, as in 10s or 5m"));
}

ExitCode RunLease(CommandCall call) {
  const std::vector<Word>& words = call.invocation.arguments;
  const std::string& action = words[0].text;
  if (call.invocation.Has("--once") && action != "keepalive") return UsageError(call, "--once is only for keepalive");
  if (action == "list") return words.size() == 1 ? ListLeases(call) : UsageError(call, "list takes no argument");
  if (action == "grant") {
    return words.size() == 2 ? GrantLease(call, words[1].text) : UsageError(call, "grant needs a TTL, such as 30s");
  }
  if (action != "keepalive" && action != "revoke" && action != "show") {
    return UsageError(call, Quoted(action, kMaxShownValueBytes) + " is not grant, keepalive, revoke, show or list");
  }
  if (words.size() == 1) return UsageError(call, action + " needs a lease ID");
  const absl::StatusOr<uint64_t> id = ParseLeaseId(words[1].text);
  if (!id.ok()) return UsageError(call, id.status().message());
  if (action == "keepalive") return KeepLeaseAlive(call, *id);
  return action == "revoke" ? RevokeLease(call, *id) : ShowLease(call, *id);
}

}  // namespace troupe
