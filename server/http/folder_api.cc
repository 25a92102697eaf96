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
#include "kvstore/service/list_token.h"
#include "server/http/answers.h"
#include "server/http/request_options.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kMaxFolderItems = 100;
constexpr size_t kMaxDelimiters = 8;
// Each asks every shard.
constexpr int kMaxListingsOfFolder = 32;

class FolderListing : public std::enable_shared_from_this<FolderListing> {
 public:
  FolderListing(KvService& service, std::string prefix, std::string delimiters, std::string last,
                HttpServer::Respond respond)
      : service_(service),
        prefix_(std::move(prefix)),
        delimiters_(std::move(delimiters)),
        respond_(std::move(respond)),
        deadline_(Now() + kDefaultTimeout),
        last_(std::move(last)) {}

  void List() {
    kv::v1::ListRequest list;
    list.set_prefix(prefix_);
    list.set_keys_only(true);
    list.set_page_size(kMaxFolderItems);
    if (!last_.empty()) list.set_page_token(MakePageToken(prefix_, {}, LastKeyCovered()));
    service_.List(list, deadline_ - Now(),
                  [self = shared_from_this()](const absl::StatusOr<kv::v1::ListResponse>& page) { self->Take(page); });
  }

 private:
  Instant Now() const { return service_.router().executor().Now(); }
  bool full() const { return folders_.size() + entries_.size() == kMaxFolderItems; }
  size_t DelimiterIn(const std::string& key) const { return key.find_first_of(delimiters_, prefix_.size()); }
  bool in_folder() const { return DelimiterIn(last_) != std::string::npos; }

  std::string LastKeyCovered() const {
    std::string key = last_;
    if (in_folder()) key.resize(kMaxKeyBytes, '\xff');
    return key;
  }

  void Take(const absl::StatusOr<kv::v1::ListResponse>& page) {
    if (!page.ok()) return RespondWith(respond_, JsonFailure(page.status()));
    for (const kv::v1::Entry& entry : page->entries()) {
      if (in_folder() && entry.key().starts_with(last_)) continue;
      if (full()) return Finish();
      Add(entry);
    }
    if (page->next_page_token().empty()) last_.clear();
    const bool spent = ++listings_ == kMaxListingsOfFolder || deadline_ - Now() < kDefaultTimeout / 2;
    if (last_.empty() || full() || spent) return Finish();
    List();
  }

  void Add(const kv::v1::Entry& entry) {
    const size_t delimiter = DelimiterIn(entry.key());
    last_ = delimiter == std::string::npos ? entry.key() : entry.key().substr(0, delimiter + 1);
    in_folder() ? folders_.push_back(JsonString(absl::Base64Escape(last_))) : entries_.push_back(ToJson(entry));
  }

  void Finish() const {
    JsonObject json;
    json.Raw("folders", JsonArray(folders_)).Raw("entries", JsonArray(entries_));
    RespondWith(respond_, JsonAnswer(json.Text("next_page_token", absl::WebSafeBase64Escape(last_)).ToString()));
  }

  KvService& service_;
  const std::string prefix_;
  const std::string delimiters_;
  const HttpServer::Respond respond_;
  const Instant deadline_;
  std::string last_;  // the key or folder that was listed last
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
  std::string last;
  if (!absl::WebSafeBase64Unescape(request.Query("page_token"), &last) || last.size() > kMaxKeyBytes) {
    return refuse(absl::InvalidArgumentError("page_token must be the next_page_token of an earlier response"));
  }
  std::make_shared<FolderListing>(service, request.Query("prefix"), std::move(delimiters), std::move(last),
                                  std::move(respond))
      ->List();
}

}  // namespace troupe
