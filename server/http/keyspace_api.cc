#include "server/http/keyspace_api.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/owner/keyspace_client.h"
#include "kvstore/keyspace/key_bounds.h"
#include "kvstore/keyspace/keyspace_name.h"
#include "kvstore/keyspace/limits.h"
#include "server/api/filter_parts.h"
#include "server/http/answers.h"
#include "server/http/request_options.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr uint64_t kKeyspacePageKeys = 100;

// In etcd's ranges, a single zero byte stands for no bound.
std::string AsEtcdBound(const std::string& key) { return key.empty() ? std::string(1, '\0') : key; }

absl::StatusOr<etcd::EtcdRangeQuery> ReadKeyspaceKeysQuery(const HttpRequest& request) {
  if (absl::Status known = CheckParameterNames(request, {"keyspace", "page_token", "prefix"}); !known.ok()) {
    return known;
  }
  std::string from;
  if (!absl::WebSafeBase64Unescape(request.Query("page_token"), &from)) {
    return absl::InvalidArgumentError("page_token must be the next_page_token of an earlier response");
  }
  const std::string prefix = request.Query("prefix");
  etcd::EtcdRangeQuery query;
  query.set_key(AsEtcdBound(std::max(prefix, from)));
  query.set_range_end(AsEtcdBound(EndOfPrefix(prefix)));
  query.set_keys_only(true);
  query.set_max_items(kKeyspacePageKeys);
  return query;
}

absl::StatusOr<etcd::EtcdRangeQuery> ReadKeyspaceKeyQuery(const HttpRequest& request) {
  if (absl::Status known = CheckParameterNames(request, {"key", "keyspace"}); !known.ok()) return known;
  if (request.Query("key").empty()) return absl::InvalidArgumentError("key must not be empty");
  etcd::EtcdRangeQuery query;
  query.set_key(request.Query("key"));
  query.set_max_items(1);
  return query;
}

HttpAnswer KeyspaceKeysAnswer(const etcd::EtcdRangePage& page) {
  std::vector<std::string> items;
  for (const etcdserverpb::KeyValue& item : page.kvs()) items.push_back(ToJson(item));
  JsonObject json;
  json.Raw("kvs", JsonArray(items));
  json.Text("next_page_token", absl::WebSafeBase64Escape(page.next_key()));
  return JsonAnswer(json.ToString());
}

HttpAnswer KeyspaceKeyAnswer(const etcd::EtcdRangePage& page) {
  if (page.kvs().empty()) return JsonFailure(absl::NotFoundError("there is no such key"));
  return JsonAnswer(ToJson(page.kvs(0)));
}

void AnswerFromKeyspace(Router& router, const std::string& keyspace, absl::StatusOr<etcd::EtcdRangeQuery> query,
                        HttpAnswer (*format)(const etcd::EtcdRangePage&), HttpServer::Respond respond) {
  if (!IsKeyspaceName(keyspace)) {
    query = absl::InvalidArgumentError("a keyspace name has 1 to 63 letters, digits and hyphens");
  }
  if (!query.ok()) return RespondWith(respond, JsonFailure(query.status()));
  query->set_max_bytes(etcd::kPageBytes);

  auto finish = [keyspace, format, respond = std::move(respond)](absl::StatusOr<etcd::EtcdRangePage> page) {
    if (page.status() == etcd::kNoKeyspace()) page = absl::NotFoundError("there is no keyspace " + keyspace);
    if (!page.ok()) return RespondWith(respond, JsonFailure(page.status()));
    // Printing is slow, so the server's thread does it.
    respond([format, found = *std::move(page)] { return format(found); });
  };
  etcd::KeyspaceClient(router).ReadRange(keyspace, *std::move(query), kDefaultTimeout).Then(std::move(finish));
}

}  // namespace

absl::Status AuthorizeKeyspace(const FilterContext& context, const HttpRequest& request) {
  return Need(context, AccessKind::kBrowseKeyspace, request.Query("keyspace"));
}

void AnswerKeyspaceKeys(Router& router, const HttpRequest& request, HttpServer::Respond respond) {
  AnswerFromKeyspace(router, request.Query("keyspace"), ReadKeyspaceKeysQuery(request), KeyspaceKeysAnswer,
                     std::move(respond));
}

void AnswerKeyspaceKey(Router& router, const HttpRequest& request, HttpServer::Respond respond) {
  AnswerFromKeyspace(router, request.Query("keyspace"), ReadKeyspaceKeyQuery(request), KeyspaceKeyAnswer,
                     std::move(respond));
}

}  // namespace troupe
