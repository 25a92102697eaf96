#include "server/http/cluster_api.h"

#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "server/http/answers.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr Duration kPatience = absl::Seconds(5);
constexpr uint32_t kLargestPage = 1000;
// More actors than this are no help to anybody.
constexpr int kMaxActors = 10'000;

// The actors of all nodes, each inside the one that has spawned it.
std::string TreeJson(const actor::v1::ListActorsResponse& actors, bool truncated) {
  // By node and id. A child's id is greater than its parent's, so when an actor has its turn, its children are done.
  std::map<std::pair<std::string, uint64_t>, std::vector<std::string>> children;
  for (int i = actors.actors_size() - 1; i >= 0; --i) {
    const actor::v1::ActorInfo& actor = actors.actors(i);
    const auto own = children.extract({actor.node(), actor.id()});
    std::string json = ToJson(actor);
    json.pop_back();
    absl::StrAppend(&json, ",\"children\":[");
    if (!own.empty()) absl::StrAppend(&json, absl::StrJoin(own.mapped().rbegin(), own.mapped().rend(), ","));
    children[{actor.node(), actor.parent_id()}].push_back(json + "]}");
  }
  std::vector<std::string> nodes;
  for (const auto& [place, roots] : children) {
    // Actors whose parents have ended meanwhile are left out.
    if (place.second != 0) continue;
    JsonObject node;
    node.Text("node", place.first);
    nodes.push_back(node.Raw("actors", JsonArray({roots.rbegin(), roots.rend()})).ToString());
  }
  std::vector<std::string> unreachable;
  for (const std::string& node : actors.unreachable_nodes()) unreachable.push_back(JsonString(node));
  JsonObject tree;
  tree.Raw("nodes", JsonArray(nodes)).Raw("unreachable_nodes", JsonArray(unreachable));
  return tree.Bool("truncated", truncated).ToString();
}

// Reads one page of actors after the other, and makes an answer of all.
class AllActors : public std::enable_shared_from_this<AllActors> {
 public:
  using Make = std::function<HttpAnswer(const actor::v1::ListActorsResponse& actors, bool truncated)>;

  AllActors(ActorService& service, actor::v1::ListActorsRequest what, HttpServer::Respond respond, Make make)
      : service_(service), respond_(std::move(respond)), make_(std::move(make)), next_(std::move(what)) {
    next_.set_page_size(kLargestPage);
  }

  void Next() {
    service_.ListActors(next_, kPatience,
                        [self = shared_from_this()](absl::StatusOr<actor::v1::ListActorsResponse> page) {
                          self->Take(std::move(page));
                        });
  }

 private:
  void Take(absl::StatusOr<actor::v1::ListActorsResponse> page) {
    if (!page.ok()) return respond_([why = page.status()] { return JsonFailure(why); });
    next_.set_page_token(page->next_page_token());
    all_.MergeFrom(*page);
    const bool more = !next_.page_token().empty();
    if (more && all_.actors_size() < kMaxActors) return Next();
    all_.clear_next_page_token();
    respond_([self = shared_from_this(), more] { return self->make_(self->all_, more); });
  }

  ActorService& service_;
  const HttpServer::Respond respond_;
  const Make make_;
  actor::v1::ListActorsRequest next_;
  actor::v1::ListActorsResponse all_;
};

}  // namespace

void AnswerTree(ActorService& service, const HttpRequest& request, HttpServer::Respond respond) {
  actor::v1::ListActorsRequest list;
  list.set_node(request.Query("node"));
  const auto make = [](const actor::v1::ListActorsResponse& actors, bool truncated) {
    return JsonAnswer(TreeJson(actors, truncated));
  };
  std::make_shared<AllActors>(service, list, std::move(respond), make)->Next();
}

// An actor has a name within its node, so several nodes may have one.
void AnswerAboutActor(ActorService& service, const std::string& name, HttpServer::Respond respond) {
  actor::v1::ListActorsRequest list;
  list.set_name_prefix(name);
  const auto make = [name](const actor::v1::ListActorsResponse& actors, bool) {
    actor::v1::ListActorsResponse named;
    *named.mutable_unreachable_nodes() = actors.unreachable_nodes();
    for (const actor::v1::ActorInfo& actor : actors.actors()) {
      if (actor.name() == name) *named.add_actors() = actor;
    }
    const bool none = named.actors().empty() && named.unreachable_nodes().empty();
    return none ? JsonFailure(absl::NotFoundError(absl::StrCat("no actor has the name ", name)))
                : JsonAnswer(ToJson(named));
  };
  std::make_shared<AllActors>(service, list, std::move(respond), make)->Next();
}

void AnswerConfig(ClusterService& service, HttpServer::Respond respond) {
  service.DescribeNodes({}, kPatience,
                        [respond = std::move(respond)](absl::StatusOr<cluster::v1::DescribeNodesResponse> response) {
                          respond([response = std::move(response)] {
                            if (!response.ok()) return JsonFailure(response.status());
                            std::vector<std::string> nodes;
                            for (const cluster::v1::NodeDescription& node : response->nodes()) {
                              std::vector<std::string> settings;
                              for (const cluster::v1::NodeSetting& setting : node.settings())
                                settings.push_back(ToJson(setting));
                              JsonObject json;
                              json.Text("name", node.name()).Text("error", node.error());
                              nodes.push_back(json.Raw("settings", JsonArray(settings)).ToString());
                            }
                            return JsonAnswer(JsonObject().Raw("nodes", JsonArray(nodes)).ToString());
                          });
                        });
}

}  // namespace troupe
