#include "apps/cli/commands/cluster/run_cluster.h"

#include <algorithm>
#include <optional>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "apps/cli/commands/cluster/cluster_output.h"
#include "apps/cli/commands/cluster/foreign_endpoints.h"
#include "apps/cli/commands/cluster/placement_wait.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/placement_output.h"
#include "apps/cli/output/wait_progress.h"
#include "clients/cpp/internal/calls/wire.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr absl::Duration kLookAgain = absl::Milliseconds(100);
constexpr absl::Duration kMinPollTimeout = absl::Seconds(1);

void PrintMemberJson(CommandCall call, const KvApi::MemberView& member) {
  JsonObject json;
  json.Text("name", member.name).Text("state", member.state).Text("address", member.address);
  json.Text("node_id", member.node_id).Id("generation", member.generation).Id("incarnation", member.incarnation);
  json.Number("since_seconds", static_cast<uint64_t>(std::max<int64_t>(0, absl::ToInt64Seconds(member.since))));
  if (member.drained) json.Bool("drained", true);
  call.print.Line(json.ToString());
}

}  // namespace

std::string ActorJson(const KvApi::ActorView& actor) {
  JsonObject json;
  json.Id("id", actor.id).Text("name", actor.name).Text("type", actor.type).Text("node", actor.node);
  json.Text("state", actor.state).Id("parent_id", actor.parent_id).Number("mailbox_depth", actor.mailbox_depth);
  json.Number("mailbox_capacity", actor.mailbox_capacity).Id("handled", actor.handled);
  json.Number("restarts", actor.restarts).Text("last_failure", actor.last_failure);
  std::vector<std::string> messages;
  for (const KvApi::MessageView& message : actor.messages) {
    JsonObject type;
    type.Text("name", message.name).Text("reply", message.reply).Text("json_template", message.json_template);
    messages.push_back(type.ToString());
  }
  return json.Raw("messages", JsonArray(messages)).ToString();
}

std::vector<std::string> MessageNames(const KvApi::ActorView& actor) {
  const auto last_part = [](const std::string& name) { return name.substr(name.rfind('.') + 1); };
  std::multiset<std::string> last_parts;
  for (const KvApi::MessageView& message : actor.messages) last_parts.insert(last_part(message.name));
  std::vector<std::string> names;
  for (const KvApi::MessageView& message : actor.messages) {
    names.push_back(last_parts.count(last_part(message.name)) == 1 ? last_part(message.name) : message.name);
  }
  return names;
}

namespace {

Table::Tone ToneOf(const std::string& state) {
  if (state == "suspect") return Table::Tone::kWarning;
  return state == "dead" ? Table::Tone::kAlarm : Table::Tone::kPlain;
}

void PrintActor(CommandCall call, Table& table, const KvApi::ActorView& actor) {
  if (call.print.format() == Format::kJson) {
    call.print.Line(ActorJson(actor));
    return;
  }
  std::vector<std::string> row = {OrDash(actor.node),
                                  absl::StrCat(actor.id),
                                  OrDash(actor.name),
                                  OrDash(actor.type),
                                  actor.state,
                                  absl::StrCat(actor.mailbox_depth, "/", actor.mailbox_capacity),
                                  absl::StrCat(actor.handled),
                                  absl::StrCat(actor.restarts)};
  const std::vector<std::string> messages = MessageNames(actor);
  if (!messages.empty() && call.print.format() != Format::kTable) {
    // Scripts expect the last failure in the next column, so the messages follow it.
    row.insert(row.end(), {Harmless(actor.last_failure), Harmless(absl::StrJoin(messages, ","))});
  } else {
    if (!messages.empty()) row.push_back("accepts " + Harmless(absl::StrJoin(messages, ", ")));
    if (!actor.last_failure.empty()) row.push_back(Harmless(actor.last_failure));
  }
  AddRow(call, table, std::move(row));
}

// A node that is waiting to join fails the call, so that clients try other nodes first, and attaches its own status.
std::optional<KvApi::ClusterStatus> StatusOfWaitingNode(const absl::Status& error) {
  cluster::v1::GetStatusResponse details;
  const auto payload = error.GetPayload(absl::StrCat("type.googleapis.com/", details.GetTypeName()));
  if (!payload.has_value() || !details.ParseFromString(std::string(*payload))) return std::nullopt;
  return FromWire(details);
}

// False for a node that does not serve yet, because it waits to join or raises an old cluster.
bool ReportsPlacement(const KvApi::ClusterStatus& status) { return status.supported_cluster_version != 0; }

bool UpgradePending(const KvApi::ClusterStatus& status) {
  return status.cluster_version != 0 && status.cluster_version < status.supported_cluster_version;
}

bool UpgradeIsReady(CommandCall call, const KvApi::ClusterStatus& status) {
  if (!UpgradePending(status)) return false;
  // This is only a hint, so a silent node must not delay the status for long.
  const auto upgrade = call.placement.GetUpgrade(std::min(call.invocation.settings.timeout, absl::Seconds(1)));
  return upgrade.ok() && CanFinalize(*upgrade);
}

// Polls until the cluster is healthy, or balanced, or the time is up. Returns the last answer.
absl::StatusOr<KvApi::ClusterStatus> AwaitStatus(CommandCall call, bool for_balance) {
  const Settings& settings = call.invocation.settings;
  const absl::Time deadline = absl::Now() + (for_balance ? settings.patience : settings.timeout);
  WaitProgress progress(call.print);
  SpaceWaitPoller space(call.placement);
  auto status = call.api.GetStatus(settings.timeout);
  const auto done = [&] {
    if (absl::IsUnauthenticated(status.status()) || absl::IsPermissionDenied(status.status())) return true;
    return status.ok() && (for_balance ? status->balanced : status->healthy);
  };
  while (!done() && absl::Now() + kLookAgain < deadline && !call.print.interrupted()) {
    if (for_balance && status.ok()) progress.Show("waiting: " + BalanceText(*status) + space.Clause());
    absl::SleepFor(kLookAgain);
    // A node that is short of time would report its peers as silent.
    auto latest =
        call.api.GetStatus(std::max(deadline - absl::Now(), status.ok() ? kMinPollTimeout : absl::ZeroDuration()));
    // The last attempt may have had too little time, which says less than the answer before it.
    const bool answered = (for_balance && status.ok()) || StatusOfWaitingNode(status.status());
    if (latest.ok() || absl::Now() + kLookAgain < deadline || !answered) status = std::move(latest);
  }
  return status;
}

std::string ProblemsJson(const std::vector<KvApi::Problem>& problems) {
  std::vector<std::string> items;
  for (const KvApi::Problem& problem : problems) {
    JsonObject json;
    items.push_back(json.Text("summary", problem.summary).Text("remedy", problem.remedy).ToString());
  }
  return JsonArray(items);
}

std::string BackupJson(const BackupApi::Progress& backup) {
  JsonObject json;
  json.Bool("has_point", backup.has_point).Id("age_ms", static_cast<uint64_t>(absl::ToInt64Milliseconds(backup.age)));
  json.Id("interval_ms", static_cast<uint64_t>(absl::ToInt64Milliseconds(backup.interval)));
  return json.Bool("late", backup.late).ToString();
}

std::string BackupText(const BackupApi::Progress& backup) {
  const std::string age = DurationText(backup.age);
  std::string text =
      backup.has_point ? "the newest restore point is " + age + " old" : "no restore point yet, after " + age;
  if (backup.interval != absl::ZeroDuration()) text += "; one is due every " + DurationText(backup.interval);
  return backup.late ? "late: " + text : text;
}

std::string StatusJson(const KvApi::ClusterStatus& status, bool waiting_to_join, bool can_finalize) {
  const KvApi::NodeView& node = status.node;
  JsonObject answered;
  answered.Text("name", node.name).Text("node_id", node.node_id).Id("generation", node.generation);
  answered.Text("address", node.address).Text("version", node.version);
  answered.Number("uptime_seconds", static_cast<uint64_t>(absl::ToInt64Seconds(node.uptime)));
  answered.Text("data_dir", node.data_dir).Number("format", node.format);
  answered.Text("tls_mode", node.tls_mode);
  JsonObject json;
  json.Text("cluster_id", status.cluster_id).Text("health", status.healthy ? "ok" : "degraded");
  if (waiting_to_join) json.Bool("waiting_to_join", true);
  json.Raw("problems", ProblemsJson(status.problems)).Raw("node", answered.ToString());
  json.Raw("warnings", ProblemsJson(status.warnings));
  json.Number("nodes", status.nodes).Number("nodes_alive", status.nodes_alive);
  json.Number("nodes_may_fail", status.nodes_may_fail).Number("shards", status.shards);
  json.Number("shards_serving", status.shards_serving).Number("copies_per_shard", status.copies_per_shard);
  json.Id("approximate_keys", status.approximate_keys).Id("approximate_bytes", status.approximate_bytes);
  json.Id("keyspace_keys", status.keyspace_keys).Id("history_bytes", status.history_bytes);
  json.Id("actors", status.actors).Id("actor_restarts", status.actor_restarts);
  json.Id("dead_letters", status.dead_letters).Id("transaction_locks", status.transaction_locks);
  json.Id("requests_waiting_for_locks", status.requests_waiting_for_locks);
  json.Id("oldest_transaction_lock_ms",
          static_cast<uint64_t>(absl::ToInt64Milliseconds(status.oldest_transaction_lock)));
  if (status.backup.has_value()) json.Raw("backup", BackupJson(*status.backup));
  if (!ReportsPlacement(status)) return json.ToString();
  json.Bool("balanced", status.balanced).Number("under_replicated_shards", status.under_replicated_shards);
  json.Number("moves_active", status.moves_active).Number("moves_planned", status.moves_planned);
  json.Bool("rebalancing_paused", status.rebalancing_paused).Number("replication_factor", status.replication_factor);
  if (status.wanted_shards != 0) json.Number("wanted_shards", status.wanted_shards).Text("split", status.split);
  json.Number("cluster_version", status.cluster_version);
  json.Number("supported_cluster_version", status.supported_cluster_version);
  return json.Bool("can_finalize_upgrade", can_finalize).ToString();
}

std::string Data(const KvApi::ClusterStatus& status) {
  const std::string serving =
      status.shards_serving == status.shards ? "all serving" : absl::StrCat(status.shards_serving, " of them serving");
  return absl::StrCat(Counted(status.shards, "shard", "shards"), " x ",
                      Counted(status.copies_per_shard, "replica", "replicas"), ", ", serving, ", ",
                      SizeText(status.approximate_bytes), ", about ",
                      Counted(status.approximate_keys + status.keyspace_keys, "key", "keys"));
}

std::vector<std::pair<std::string_view, std::string>> StatusLines(const KvApi::ClusterStatus& status,
                                                                  bool waiting_to_join, bool can_finalize) {
  const KvApi::NodeView& node = status.node;
  const std::string place = node.data_dir.empty()
                                ? "data in memory"
                                : absl::StrCat("data in ", Harmless(node.data_dir), " (format ", node.format, ")");
  const std::string about_node = absl::StrCat(
      Harmless(node.name), " at ", Harmless(node.address), ", version ", Harmless(node.version), ", up ",
      DurationText(node.uptime), ", generation ", node.generation, ", ", "TLS ", Harmless(node.tls_mode), ", ", place);
  std::vector<std::pair<std::string_view, std::string>> lines = {
      {"Cluster", absl::StrCat(Harmless(status.cluster_id), ", ", Counted(status.nodes, "node", "nodes"), ", ",
                               status.nodes_alive, " alive")},
      {"Health", status.healthy ? "ok" : "degraded"},
      {"Tolerance", Tolerance(status.nodes_may_fail, status.copies_per_shard, "each shard")},
      {"Data", Data(status)},
  };
  if (status.keyspace_keys != 0) {
    lines.emplace_back("Keyspaces", Counted(status.keyspace_keys, "key", "keys") + " of that total");
  }
  if (status.history_bytes != 0) {
    lines.emplace_back("History",
                       SizeText(status.history_bytes) + " of past changes for watches and backups, besides the data");
  }
  if (status.backup.has_value()) lines.emplace_back("Backup", BackupText(*status.backup));
  if (ReportsPlacement(status)) lines.emplace_back("Placement", BalanceText(status));
  if (!status.split.empty()) lines.emplace_back("Split", Harmless(status.split));
  if (status.transaction_locks != 0 || status.requests_waiting_for_locks != 0) {
    lines.emplace_back("Txn locks",
                       absl::StrCat(Grouped(status.transaction_locks), " held, the oldest for ",
                                    absl::FormatDuration(status.oldest_transaction_lock), ", ",
                                    Counted(status.requests_waiting_for_locks, "request", "requests"), " waiting"));
  }
  if (UpgradePending(status)) {
    lines.emplace_back("Upgrade", absl::StrCat("from cluster version ", status.cluster_version, " to ",
                                               status.supported_cluster_version,
                                               can_finalize ? ", ready to finalize: troupe upgrade finalize"
                                                            : ", in progress; see: troupe upgrade"));
  }
  lines.emplace_back("Node", about_node);
  lines.emplace_back(
      "Actors", absl::StrCat(Grouped(status.actors), " alive, ", Counted(status.actor_restarts, "restart", "restarts"),
                             ", ", Counted(status.dead_letters, "undelivered message", "undelivered messages")));
  if (waiting_to_join) {
    const std::string cluster = status.cluster_id.empty() ? "none yet, waiting to join"
                                                          : Harmless(status.cluster_id) + ", not served by this node";
    lines = {{"Cluster", cluster}, {"Health", "degraded"}, {"Node", about_node}};
  }
  for (const auto& [label, problems] : {std::pair{"Problem", &status.problems}, {"Warning", &status.warnings}}) {
    for (const KvApi::Problem& problem : *problems) {
      lines.push_back({label, Harmless(problem.summary)});
      if (!problem.remedy.empty()) lines.push_back({"  remedy", Harmless(problem.remedy)});
    }
  }
  return lines;
}

}  // namespace

static ExitCode RunMembers(CommandCall call) {
  const auto list = call.api.ListMembers(call.invocation.settings.timeout);
  if (!list.ok()) return call.print.Failed(list.status(), Printer::Effect::kReads);
  Table table({{"NAME"}, {"STATE"}, {"ADDRESS"}, {"GENERATION", true}, {"SINCE", true}});
  for (const KvApi::MemberView& member : list->members) {
    if (call.print.format() == Format::kJson) {
      PrintMemberJson(call, member);
      continue;
    }
    std::vector<std::string> row = {OrDash(member.name), member.state, OrDash(member.address),
                                    absl::StrCat(member.generation), DurationText(member.since)};
    std::vector<std::string> remarks;
    if (member.name == list->asked) remarks.emplace_back("asked");
    if (member.drained) remarks.emplace_back("drained");
    if (call.print.format() == Format::kTable && !remarks.empty()) row.push_back(absl::StrJoin(remarks, ", "));
    AddRow(call, table, std::move(row), ToneOf(member.state));
  }
  table.Print(call.print);
  return ExitCode::kDone;
}

Command DefineMembers() {
  return {.name = "members",
          .run = RunMembers,
          .flags = {kWatchFlag},
          .summary = "list the nodes and their states",
          .details =
              "STATE is as seen by the node that answers, and SINCE is the time in that state:\n"
              "  alive    the node responds\n"
              "  suspect  the node has stopped responding, and is about to be declared dead\n"
              "  dead     the node has not responded in time\n"
              "  left     the node is no longer a member\n\n"
              "GENERATION distinguishes a node's present run from its earlier ones. It begins at 1, and grows\n"
              "at each start. A node that is marked drained leads no shards until `drain NODE --undo`.",
          .examples = "members\nmembers -o json"};
}

static ExitCode RunForget(CommandCall call) {
  const std::string& node = call.invocation.arguments[0].text;
  const absl::Status done = call.api.ForgetMember(node, call.invocation.settings.timeout);
  if (!done.ok()) return call.print.Failed(done, Printer::Effect::kWrites);
  call.print.Ok(absl::StrCat(Harmless(node), " is forgotten"));
  return ExitCode::kDone;
}

Command DefineForget() {
  return {.name = "forget",
          .run = RunForget,
          .arguments = {kNodeArgument},
          .summary = "remove a dead node from the member list",
          .details =
              "Every node marks it as left, and status stops reporting it. Its replicas count as missing until\n"
              "they are replaced. A live node cannot be removed: stop it first. It can rejoin later.\n"
              "To remove a node that holds replicas, dead or alive, use decommission.",
          .examples = "forget n3"};
}

ExitCode ForEachActor(CommandCall call, KvApi::ActorQuery query,
                      const std::function<void(const std::vector<KvApi::ActorView>&)>& take) {
  std::set<std::string> unreachable;
  while (true) {
    const auto page = call.api.ListActors(query, call.invocation.settings.timeout);
    if (!page.ok()) return call.print.Failed(page.status(), Printer::Effect::kReads);
    take(page->actors);
    if (call.print.interrupted()) return call.print.Interrupted();
    unreachable.insert(page->unreachable_nodes.begin(), page->unreachable_nodes.end());
    if (page->next_page_token.empty()) break;
    if (page->next_page_token == query.page_token) {
      return call.print.Error("the server keeps returning the same page", ExitCode::kRefused);
    }
    query.page_token = page->next_page_token;
  }
  if (unreachable.empty()) return ExitCode::kDone;
  const std::string text = absl::StrCat(Harmless(absl::StrJoin(unreachable, ", ")), " cannot be asked now; ",
                                        unreachable.size() == 1 ? "its" : "their", " actors are missing here");
  // With --node, the actors that are missing would have been the whole answer.
  if (!query.node.empty()) return call.print.Error(text, ExitCode::kUnavailable);
  call.print.Note(absl::StrCat("note: ", text));
  return ExitCode::kDone;
}

// Whether the actor is part of the node itself. The type tells. Troupe's library
// classes are the exception, because only applications spawn them: Supervisor, and templates such as Pool<Worker>.
static bool IsSystemActor(const KvApi::ActorView& actor) {
  const bool from_library = actor.type == "troupe::Supervisor" || actor.type.find('<') != std::string::npos;
  return actor.type.starts_with("troupe::") && !from_library && actor.messages.empty();
}

static ExitCode RunActors(CommandCall call) {
  KvApi::ActorQuery query;
  if (!call.invocation.arguments.empty()) query.name_prefix = call.invocation.arguments[0].text;
  if (call.invocation.Has("--node")) query.node = call.invocation.flags.find("--node")->second.text;
  Table table({{"NODE"},
               {"ID", true},
               {"NAME"},
               {"TYPE"},
               {"STATE"},
               {"MAILBOX", true},
               {"HANDLED", true},
               {"RESTARTS", true}});
  // Scripts read the other formats, and a prefix such as shard/ asks for system actors by name.
  const bool hides =
      call.print.format() == Format::kTable && !call.invocation.Has("--all") && query.name_prefix.empty();
  uint64_t shown = 0, hidden = 0;
  const ExitCode code = ForEachActor(call, query, [&](const std::vector<KvApi::ActorView>& actors) {
    for (const KvApi::ActorView& actor : actors) {
      if (hides && IsSystemActor(actor)) {
        ++hidden;
        continue;
      }
      ++shown;
      PrintActor(call, table, actor);
    }
    table.Print(call.print);
  });
  if (code != ExitCode::kDone || hidden == 0) return code;
  if (shown == 0) call.print.Note("no application actors; for virtual actors, such as counter:a, use: actor list");
  call.print.Note(Counted(hidden, "system actor is", "system actors are") + " hidden; to show them: actors --all");
  return code;
}

Command DefineActors() {
  return {.name = "actors",
          .run = RunActors,
          .arguments = {{.name = "NAME-PREFIX", .kind = Argument::Kind::kText, .optional = true}},
          .flags = {{"--all", "", "also show the system actors in a table"},
                    {"--node", "NAME", "show only the actors on this node", Argument::Kind::kNode},
                    kWatchFlag},
          .summary = "list the application's actors on all nodes",
          .details =
              "The table hides the system actors, which are the parts of the node itself, unless you give --all\n"
              "or a NAME-PREFIX. The plain and JSON formats always include them. Virtual actors (TYPE:ID) are\n"
              "not listed here; use actor list for those.\n\n"
              "MAILBOX shows the queued messages and the capacity. Unreachable nodes are reported on stderr.\n\n"
              "Actors that ask and tell can call are listed with their messages, and -o json adds the fields of\n"
              "each message. In the plain format, the messages are the tenth column, after the last failure.",
          .examples =
              "actors\n"
              "actors --all\n"
              "actors shard/ --node=n2"};
}

static ExitCode RunStatus(CommandCall call) {
  const auto wait = call.invocation.flags.find("--wait");
  const bool waits = wait != call.invocation.flags.end();
  const bool for_balance = waits && wait->second.text == "balanced";
  if (waits && !for_balance && wait->second.text != "healthy") {
    return call.print.Error(
        absl::StrCat("--wait: ", Quoted(wait->second.text, kMaxShownValueBytes), " is not healthy or balanced"),
        ExitCode::kUsage);
  }
  auto status = waits ? AwaitStatus(call, for_balance) : call.api.GetStatus(call.invocation.settings.timeout);
  const std::optional<KvApi::ClusterStatus> waiting = StatusOfWaitingNode(status.status());
  if (waiting.has_value()) status = *waiting;
  if (!status.ok()) return call.print.Failed(status.status(), Printer::Effect::kReads);
  if (for_balance && call.print.interrupted()) return call.print.Interrupted();
  ReportForeignEndpoints(call, *status);
  const bool can_finalize = !waiting.has_value() && UpgradeIsReady(call, *status);
  if (call.print.format() == Format::kJson) {
    call.print.Line(StatusJson(*status, waiting.has_value(), can_finalize));
  } else {
    for (const auto& [name, text] : StatusLines(*status, waiting.has_value(), can_finalize)) {
      PrintLabeled(call.print, name, text);
    }
  }
  return (for_balance ? status->balanced : status->healthy) ? ExitCode::kDone : ExitCode::kUnhealthy;
}

Command DefineStatus() {
  return {.name = "status",
          .run = RunStatus,
          .flags = {{"--wait", "STATE", "wait until the cluster is healthy or balanced, for at most --timeout",
                     Argument::Kind::kText},
                    kWatchFlag},
          .summary = "print the health and balance of the cluster",
          .details =
              "The exit code is 6 if the cluster is not healthy. With --wait=balanced, it is 6 if the cluster\n"
              "is not balanced instead, and --timeout defaults to 30s.\n\n"
              "The key count is exact up to 2,048 keys per shard. Above that it is sampled, with a standard\n"
              "error of at most 5%, or more just after a restart or a mass deletion.",
          .examples = "status\nstatus --wait=healthy --timeout=60s\nstatus --wait=balanced --timeout=30m"};
}

}  // namespace troupe
