// Questions that each node answers for itself, and the answers of all in one.
#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "kvstore/admin/cluster_service.h"

namespace troupe {
namespace {

// A frozen node must not keep the answers of the others from whoever waits.
constexpr Duration kNodePatience = absl::Seconds(1);
constexpr uint32_t kDefaultEvents = 100;
constexpr uint32_t kMaxEvents = 1000;

// The answers of several nodes. The callbacks that add one share this, and when the last of them has ended, `done` gets
// all.
template <typename R>
class NodeAnswers {
 public:
  using ByNode = std::map<std::string, absl::StatusOr<R>>;
  explicit NodeAnswers(absl::AnyInvocable<void(ByNode)> done) : done_(std::move(done)) {}
  ~NodeAnswers() { done_(std::move(by_node_)); }

  void Add(const std::string& node, absl::StatusOr<R> answer) {
    MutexLock lock(mutex_);
    by_node_.insert_or_assign(node, std::move(answer));
  }

 private:
  absl::AnyInvocable<void(ByNode)> done_;
  Mutex mutex_;
  ByNode by_node_ TROUPE_GUARDED_BY(mutex_);
};

// Where a page of events ends: for each node, its own token. As text: "n1=3.120,n2=7.5".
using Places = std::map<std::string, std::string>;

absl::StatusOr<Places> ParsePlaces(const std::string& token) {
  Places places;
  for (absl::string_view part : absl::StrSplit(token, ',', absl::SkipEmpty())) {
    const std::vector<std::string> place = absl::StrSplit(part, absl::MaxSplits('=', 1));
    if (place.size() != 2 || place[0].empty() || place[1].empty()) {
      return absl::InvalidArgumentError("page_token was not issued by this cluster");
    }
    places[place[0]] = place[1];
  }
  return places;
}

bool IsEarlier(const cluster::v1::Event& a, const cluster::v1::Event& b) {
  const auto time = [](const cluster::v1::Event& event) {
    return std::pair(event.time().seconds(), event.time().nanos());
  };
  return time(a) < time(b);
}

// Joins the pages of all nodes to one. Those events that do not fit come with the next page, or, if the latest were
// asked for, are left out.
cluster::v1::ListEventsResponse Join(std::map<std::string, absl::StatusOr<cluster::v1::ListEventsResponse>> parts,
                                     Places places, size_t most, bool latest, absl::Time now) {
  cluster::v1::ListEventsResponse all;
  std::vector<cluster::v1::Event> events;
  for (auto& [node, part] : parts) {
    if (!part.ok()) {
      all.add_unreachable_nodes(node);
      // What happens there from now on comes with the page on which the node answers again.
      places.try_emplace(node, absl::StrCat("@", absl::ToUnixSeconds(now)));
      continue;
    }
    events.insert(events.end(), part->events().begin(), part->events().end());
    if (latest || part->events().empty()) places[node] = part->next_page_token();
  }
  std::stable_sort(events.begin(), events.end(), IsEarlier);
  if (events.size() > most) {
    const auto excess = static_cast<std::ptrdiff_t>(events.size() - most);
    latest ? events.erase(events.begin(), events.begin() + excess) : events.erase(events.end() - excess, events.end());
  }
  for (cluster::v1::Event& event : events) {
    if (!latest) {
      const std::string& end = parts.at(event.node())->next_page_token();
      places[event.node()] = absl::StrCat(end.substr(0, end.find('.')), ".", event.number());
    }
    *all.add_events() = std::move(event);
  }
  all.set_next_page_token(absl::StrJoin(places, ",", absl::PairFormatter("=")));
  return all;
}

}  // namespace

template <typename M, typename Answers>
void ClusterService::AskReporter(const std::string& node, M message, Duration timeout,
                                 const std::shared_ptr<Answers>& answers) {
  absl::StatusOr<Address<NodeReporter>> reporter = cluster_.Lookup<NodeReporter>(ReporterName(node));
  if (!reporter.ok()) return answers->Add(node, absl::UnavailableError("it does not answer"));
  reporter->Ask(std::move(message), std::min(timeout, kNodePatience))
      .Then([answers, node](absl::StatusOr<ResultOf<M>> answer) { answers->Add(node, std::move(answer)); });
}

void ClusterService::DescribeNodes(const cluster::v1::DescribeNodesRequest& request, Duration timeout,
                                   Done<cluster::v1::DescribeNodesResponse> done) {
  using Answers = NodeAnswers<cluster::v1::NodeDescription>;
  const auto answers = std::make_shared<Answers>([done = std::move(done)](Answers::ByNode by_node) mutable {
    cluster::v1::DescribeNodesResponse response;
    for (auto& [node, description] : by_node) {
      cluster::v1::NodeDescription& out = *response.add_nodes();
      if (description.ok()) {
        out = *std::move(description);
      } else {
        out.set_name(node);
        out.set_error(std::string(description.status().message()));
      }
    }
    done(std::move(response));
  });
  for (const swim::Member& member : cluster_.Members()) {
    if (member.state != swim::State::kLeft) AskReporter(member.node.name, DescribeNode{request}, timeout, answers);
  }
}

void ClusterService::ListEvents(const cluster::v1::ListEventsRequest& request, Duration timeout,
                                Done<cluster::v1::ListEventsResponse> done) {
  absl::StatusOr<Places> places = ParsePlaces(request.page_token());
  if (!places.ok()) return done(places.status());
  std::vector<std::string> nodes;
  for (const swim::Member& member : cluster_.Members()) {
    if (request.node().empty() ? member.state != swim::State::kLeft : member.node.name == request.node()) {
      nodes.push_back(member.node.name);
    }
  }
  if (nodes.empty()) return done(absl::NotFoundError(absl::StrCat("the cluster has no node ", request.node())));
  const uint32_t most = request.page_size() == 0 ? kDefaultEvents : std::min(request.page_size(), kMaxEvents);
  const bool latest = request.page_token().empty();
  using Answers = NodeAnswers<cluster::v1::ListEventsResponse>;
  const auto answers = std::make_shared<Answers>(
      [this, done = std::move(done), places = *places, most, latest](Answers::ByNode parts) mutable {
        const absl::Time now = cluster_.system().executor().WallTime();
        done(Join(std::move(parts), std::move(places), most, latest, now));
      });
  for (const std::string& node : nodes) {
    ReadEvents read;
    read.request.set_page_size(most);
    // A node that has come since tells everything.
    if (!latest) read.request.set_page_token(places->contains(node) ? places->at(node) : "0.0");
    AskReporter(node, std::move(read), timeout, answers);
  }
}

}  // namespace troupe
