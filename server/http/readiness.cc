#include "server/http/readiness.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/health/health.h"
#include "server/http/answers.h"
#include "server/node/quarantine.h"

namespace troupe {
namespace {

constexpr char kWorkersHang[] = "the worker threads hang";

const char* WhyNoShards(const Health* health) {
  if (health != nullptr && health->Problems().contains(Quarantine::kSubject)) {
    return "this node is quarantined: another cluster claims it";
  }
  return health != nullptr && health->store_serves() ? "" : "no shard can be read and written through this node";
}

}  // namespace

std::string Readiness::Reason(bool details) const {
  if (details || reason_.empty()) return reason_;
  return health_ == nullptr ? "the node is starting; its log says what it waits for" : "the node is stopping";
}

HttpAnswer Readiness::AnswerLiveness() const {
  return health_ != nullptr && health_->workers().hung() ? TextAnswer(503, kWorkersHang) : TextAnswer(200, "ok");
}

HttpAnswer Readiness::Answer(const HttpRequest& request, bool details) const {
  const bool verbose = request.query.contains("verbose");
  const bool hung = health_ != nullptr && health_->workers().hung();
  std::vector<std::pair<const char*, std::string>> checks = {{"running", hung ? kWorkersHang : Reason(details)},
                                                             {"shards", WhyNoShards(health_)}};
  if (request.query.contains("synced")) checks.emplace_back("synced", why_not_synced_());
  std::string text;
  bool ready = true;
  for (const auto& [name, why_not] : checks) {
    ready &= why_not.empty();
    if (!verbose && why_not.empty()) continue;
    absl::StrAppend(&text, why_not.empty() ? "[+]" : "[-]", name, why_not.empty() ? " ok" : " failed: ", why_not, "\n");
  }
  return TextAnswer(ready ? 200 : 503, text + (ready ? "ready" : "not ready"));
}

}  // namespace troupe
