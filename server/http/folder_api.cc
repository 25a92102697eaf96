#include "server/http/folder_api.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/kv_service.h"
#include "server/http/answers.h"
#include "server/http/request_options.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kMaxFolderItems = 100;
constexpr size_t kMaxDelimiters = 8;
// Each asks every shard.
constexpr int kMaxListingsOfFolder = 32;

// The lowest key above all that begin with `prefix`; empty if there is none.
std::string KeyAfterPrefix(std::string prefix) {
  while (prefix.ends_with('\xff')) prefix.pop_back();
  if (!prefix.empty()) ++prefix.back();
  return prefix;
}

std::string KeyAfter(const std::string& key) { return key.size() < kMaxKeyBytes ? key + '\0' : KeyAfterPrefix(key); }

class FolderListing : public std::enable_shared_from_this<FolderListing> {
 public:
  FolderListing(KvService& service, std::string prefix, std::string delimiters, std::string from,
                HttpServer::Respond respond)
      : service_(service),
        prefix_(std::move(prefix)),
        delimiters_(std::move(delimiters)),
        respond_(std::move(respond)),
        deadline_(Now() + kDefaultTimeout),
        from_(std::move(from)) {}

  void List() {
    kv::v1::ListRequest list;
    list.set_prefix(prefix_);
    list.set_keys_only(true);
    list.set_page_size(kMaxFolderItems);
    if (!from_.empty()) list.mutable_range()->set_from_key(from_);
    service_.List(list, deadline_ - Now(),
                  [self = shared_from_this()](const absl::StatusOr<kv::v1::ListResponse>& page) { self->Take(page); });
  }

 private:
  Instant Now() const { return service_.router().executor().Now(); }
  bool full() const { return folders_.size() + entries_.size() == kMaxFolderItems; }

  void Take(const absl::StatusOr<kv::v1::ListResponse>& page) {
    if (!page.ok()) return RespondWith(respond_, JsonFailure(page.status()));
    for (const kv::v1::Entry& entry : page->entries()) {
      if (entry.key() < from_) continue;  // it is in the last subfolder
      if (full()) return Finish();
      Add(entry);
    }
    if (page->next_page_token().empty()) from_.clear();
    const bool spent = ++listings_ == kMaxListingsOfFolder || deadline_ - Now() < kDefaultTimeout / 2;
    if (from_.empty() || full() || spent) return Finish();
    List();
  }

  void Add(const kv::v1::Entry& entry) {
    const size_t delimiter = entry.key().find_first_of(delimiters_, prefix_.size());
    if (delimiter == std::string::npos) {
      entries_.push_back(ToJson(entry));
      from_ = KeyAfter(entry.key());
      return;
    }
    const std::string folder = entry.key().substr(0, delimiter + 1);
    folders_.push_back(JsonString(absl::Base64Escape(folder)));
    from_ = KeyAfterPrefix(folder);
  }

  void Finish() const {
    JsonObject json;
    json.Raw("folders", JsonArray(folders_)).Raw("entries", JsonArray(entries_));
    RespondWith(respond_, JsonAnswer(json.Text("next_page_token", absl::WebSafeBase64Escape(from_)).ToString()));
  }

  KvService& service_;
  const std::string prefix_;
  const std::string delimiters_;
  const HttpServer::Respond respond_;
  const Instant deadline_;
  std::string from_;  // the lowest key that is not covered yet
  int listings_ = 0;
  std::vector<std::string> folders_, entries_;  // as JSON
};

}  // namespace

void AnswerFolders(KvService& service, const HttpRequest& request, HttpServer::Respond respond) {
  const auto refuse = [&respond](const absl::Status& why) { RespondWith(respond, JsonFailure(why)); };
  if (const absl::Status known = CheckParameterNames(request, {"delimiters", "page_token", "prefix"}); !known.ok()) {
    return refuse(known);
  }
  std::string delimiters = request.query.contains("delimiters") ? request.Query("delimiters") : "/";
  if (delimiters.size() > kMaxDelimiters || !std::ranges::all_of(delimiters, absl::ascii_isascii)) {
    return refuse(absl::InvalidArgumentError("delimiters must be at most 8 ASCII characters, such as /:"));
  }
  std::string from;
  if (!absl::WebSafeBase64Unescape(request.Query("page_token"), &from)) {
    return refuse(absl::InvalidArgumentError("page_token must be the next_page_token of an earlier response"));
  }
  std::make_shared<FolderListing>(service, request.Query("prefix"), std::move(delimiters), std::move(from),
                                  std::move(respond))
      ->List();
}

}  // namespace troupe
