#include "server/http/start_page.h"

#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "server/console/files.h"
#include "support/text.h"

namespace troupe {
namespace {

// The page should come soon, even if a shard has no leader at the moment.
constexpr Duration kStartPageTimeout = absl::Seconds(1);
constexpr char kPlaceOfTables[] = "<!--tables-->";

std::string Html(const std::string& text) {
  return absl::StrReplaceAll(text, {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}, {"\"", "&quot;"}});
}

std::string Row(const std::vector<std::string>& cells, const char* tag) {
  std::string row = "<tr>";
  for (const std::string& cell : cells) absl::StrAppend(&row, "<", tag, ">", Html(cell), "</", tag, ">");
  return row + "</tr>\n";
}

std::string HtmlTable(const std::string& title, const std::vector<std::string>& headings, const std::string& rows) {
  return absl::StrCat("<section><h2>", title, "</h2><div class=\"wide\"><table><thead>", Row(headings, "th"),
                      "</thead><tbody>\n", rows, "</tbody></table></div></section>\n");
}

std::string StatusHtml(const cluster::v1::GetStatusResponse& status) {
  const bool healthy = status.health() == cluster::v1::HEALTH_OK;
  std::string rows = Row({"Health", healthy ? "ok" : "degraded"}, "td");
  absl::StrAppend(
      &rows, Row({"Nodes", absl::StrCat(status.nodes(), ", ", status.nodes_alive(), " alive")}, "td"),
      Row({"Fault tolerance", Counted(status.nodes_may_fail(), "node failure", "node failures")}, "td"),
      Row({"Shards", absl::StrCat(status.shards(), ", ", status.shards_serving(), " serving")}, "td"),
      Row({"Placement", absl::StrCat(status.balanced() ? "balanced, " : "not balanced, ",
                                     Counted(status.moves_active() + status.moves_planned(), "move", "moves"), ", ",
                                     status.under_replicated_shards(), " under-replicated")},
          "td"),
      Row({"Data", absl::StrCat("about ", Counted(status.approximate_keys() + status.keyspace_keys(), "key", "keys"),
                                ", ", SizeText(status.approximate_bytes()))},
          "td"));
  for (const cluster::v1::Problem& problem : status.problems()) {
    absl::StrAppend(&rows, Row({"Problem", absl::StrCat(problem.summary(), "; ", problem.remedy())}, "td"));
  }
  for (const cluster::v1::Problem& warning : status.warnings()) {
    absl::StrAppend(&rows, Row({"Warning", absl::StrCat(warning.summary(), "; ", warning.remedy())}, "td"));
  }
  return HtmlTable("Status", {"", absl::StrCat("as seen by node ", status.node().name())}, rows);
}

std::string MembersHtml(const cluster::v1::ListMembersResponse& members) {
  std::string rows;
  for (const cluster::v1::MemberInfo& member : members.members()) {
    const std::string state = cluster::v1::MemberState_Name(member.state()).substr(sizeof "MEMBER_STATE_" - 1);
    absl::StrAppend(&rows, Row({member.name(), state, member.address(), absl::StrCat(member.generation()),
                                DurationText(absl::Seconds(member.since().seconds()))},
                               "td"));
  }
  return HtmlTable("Members", {"name", "state", "address", "generation", "time in state"}, rows);
}

std::string ShardsHtml(const cluster::v1::GetShardMapResponse& map) {
  std::string rows;
  for (const cluster::v1::Shard& shard : map.shards()) {
    absl::StrAppend(&rows,
                    Row({absl::StrCat(shard.id()), absl::StrFormat("%04x-%04x", shard.first_slot(), shard.last_slot()),
                         shard.serving() ? shard.leader() : "none", absl::StrJoin(shard.copies(), " "),
                         absl::StrCat(shard.entries_behind()), absl::StrCat(shard.revision())},
                        "td"));
  }
  return HtmlTable("Shards", {"shard", "slots", "leader", "replicas", "lag (entries)", "revision"}, rows);
}

// The answers that the page is made of.
struct PageParts {
  absl::StatusOr<cluster::v1::GetStatusResponse> status;
  absl::StatusOr<cluster::v1::ListMembersResponse> members;
  absl::StatusOr<cluster::v1::GetShardMapResponse> shards;
};

HttpAnswer MakePage(const PageParts& parts) {
  std::string tables;
  const auto add = [&tables](const auto& answer, const auto& html) {
    absl::StrAppend(&tables, answer.ok() ? html(*answer)
                                         : absl::StrCat("<p>", Html(std::string(answer.status().message())), "</p>\n"));
  };
  add(parts.status, StatusHtml);
  add(parts.members, MembersHtml);
  add(parts.shards, ShardsHtml);
  for (const ConsoleFile& file : ConsoleFiles()) {
    if (file.name != "index.html") continue;
    return {200,
            absl::StrReplaceAll(Absl(file.text), {{kPlaceOfTables, tables}}),
            {{"Content-Type", std::string(file.type)}}};
  }
  return {500, "the page is missing\n"};
}

}  // namespace

void AnswerStartPage(ClusterService& service, HttpServer::Respond respond) {
  const auto parts = std::make_shared<PageParts>();
  service.GetStatus({}, kStartPageTimeout, [&service, parts, respond = std::move(respond)](auto status) {
    parts->status = std::move(status);
    service.ListMembers({}, kStartPageTimeout, [parts](auto members) { parts->members = std::move(members); });
    service.GetShardMap({}, kStartPageTimeout, [parts, respond](auto shards) {
      parts->shards = std::move(shards);
      respond([parts] { return MakePage(*parts); });
    });
  });
}

}  // namespace troupe
