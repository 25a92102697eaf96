#include "server/http/key_api.h"

#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "clients/cpp/internal/calls/error_text.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/validation.h"
#include "server/http/answers.h"
#include "server/http/conditional_write.h"
#include "server/http/preconditions.h"
#include "server/http/request_options.h"
#include "server/http/request_trace.h"
#include "server/http/rpc_route.h"
#include "support/text.h"

namespace troupe {
namespace {

absl::Status Wrong(const std::string& what, const std::string& right) {
  return absl::InvalidArgumentError(absl::StrCat(what, " is ", right));
}

Preconditions PreconditionsIn(const HttpRequest& request) {
  const auto header = [&request](const std::string& name) -> std::optional<std::string_view> {
    if (!request.headers.contains(name)) return std::nullopt;
    return request.headers.at(name);
  };
  return {header("if-match"), header("if-none-match")};
}

std::string WhyRefused(const std::optional<Condition>& condition, const KvApi::KeyState& state) {
  if (condition.has_value()) return WhyNot(*condition, state);
  return state.exists ? absl::StrCat("the version is ", state.version) : "the key does not exist";
}

HttpAnswer FailureAnswer(const absl::Status& status, const std::optional<Condition>& condition, Effect effect) {
  std::string text = FailureText(status, effect);
  if (absl::IsNotFound(status)) text = kNotFoundText;
  const std::optional<KvApi::KeyState> state = KeyStateOf(status);
  if (absl::IsFailedPrecondition(status) && state.has_value()) text = WhyRefused(condition, *state);
  HttpAnswer answer = TextAnswer(HttpCodeOf(status), std::move(text));
  if (state.has_value() && state->exists) answer.headers["ETag"] = EntityTag(state->version);
  if (answer.code == 429 || answer.code == 503) answer.headers["Retry-After"] = "1";
  return answer;
}

void Refuse(const absl::Status& why, const HttpServer::Respond& respond) {
  respond([why] { return FailureAnswer(why, {}, Effect::kReads); });
}

HttpAnswer ValueAnswer(const kv::v1::GetResponse& response, const Preconditions& preconditions) {
  const uint64_t version = response.version();
  if (!preconditions.IfMatchHolds(version)) return TextAnswer(412, absl::StrCat("the version is ", version));
  HttpAnswer answer{preconditions.IfNoneMatchHolds(version) ? 200 : 304,
                    response.value(),
                    {{"Content-Type", "application/octet-stream"}, {"ETag", EntityTag(version)}}};
  if (response.ttl_ms() > 0) answer.headers["Troupe-Ttl-Ms"] = absl::StrCat(response.ttl_ms());
  if (response.lease() != 0) answer.headers["Troupe-Lease"] = absl::StrCat(response.lease());
  return answer;
}

void Read(KvService& service, const std::string& key, const HttpRequest& request, Duration timeout,
          HttpServer::Respond respond) {
  kv::v1::GetRequest get;
  get.set_key(key);
  const bool any_age = request.Query("max_age") == "any";
  absl::StatusOr<std::optional<Duration>> max_age = std::optional<Duration>();
  if (!any_age) max_age = TimeIn(request, "max_age");
  if (!max_age.ok()) return Refuse(max_age.status(), respond);
  if (any_age) get.mutable_consistency()->mutable_stale()->set_max_age_ms(0);
  // The answer to 0 s is a fresh one, as by default.
  if (const int64_t ms = absl::ToInt64Milliseconds(max_age->value_or(Duration())); ms > 0) {
    get.mutable_consistency()->mutable_stale()->set_max_age_ms(static_cast<uint64_t>(ms));
  }
  Done<kv::v1::GetResponse> done = [respond = std::move(respond), preconditions = PreconditionsIn(request)](
                                       absl::StatusOr<kv::v1::GetResponse> read) {
    respond([read = std::move(read), preconditions] {
      return read.ok() ? ValueAnswer(*read, preconditions) : FailureAnswer(read.status(), {}, Effect::kReads);
    });
  };
  service.Get(get, timeout, std::move(done));
}

// Makes the function that answers a write.
template <typename Response>
Done<Response> Written(const std::optional<Condition>& condition, HttpServer::Respond respond) {
  return [condition, respond = std::move(respond)](absl::StatusOr<Response> response) {
    respond([condition, response = std::move(response)] {
      // All that a PUT can fail to find is its lease.
      if (std::is_same_v<Response, kv::v1::SetResponse> && absl::IsNotFound(response.status())) {
        return TextAnswer(404, std::string(response.status().message()));
      }
      if (!response.ok()) return FailureAnswer(response.status(), condition, Effect::kWrites);
      HttpAnswer answer = JsonAnswer(ToJson(*response));
      if constexpr (std::is_same_v<Response, kv::v1::SetResponse>) {
        answer.headers["ETag"] = EntityTag(response->version());
      } else if (!response->deleted()) {
        return TextAnswer(404, kNotFoundText);
      }
      return answer;
    });
  };
}

template <typename Response, typename Request>
void Write(KvService& service, Request write, const Preconditions& preconditions, Duration timeout,
           HttpServer::Respond respond) {
  if (const absl::Status valid = preconditions.Validate(); !valid.ok()) return Refuse(valid, respond);
  Done<Response> done = Written<Response>(preconditions.AsCondition(), std::move(respond));
  std::make_shared<ConditionalWrite<Request, Response>>(service, std::move(write), preconditions, timeout,
                                                        std::move(done))
      ->Start();
}

void Put(KvService& service, const std::string& key, const HttpRequest& request, Duration timeout,
         HttpServer::Respond respond) {
  if (const std::optional<HttpAnswer> refusal = CheckBody(request)) return respond([refusal] { return *refusal; });
  kv::v1::SetRequest set;
  set.set_key(key);
  set.set_value(request.body);
  if (request.query.contains("ttl")) {
    const absl::StatusOr<Duration> ttl = ParseTtl(request.Query("ttl"));
    if (!ttl.ok()) return Refuse(absl::InvalidArgumentError(absl::StrCat("ttl: ", ttl.status().message())), respond);
    set.set_ttl_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(*ttl)));
  }
  if (request.query.contains("lease")) {
    uint64_t lease = 0;
    if (!absl::SimpleAtoi(request.Query("lease"), &lease) || lease == 0) {
      return Refuse(Wrong("lease: " + Quoted(request.Query("lease"), 64), "not a lease ID in decimal"), respond);
    }
    set.set_lease(lease);
  }
  Write<kv::v1::SetResponse>(service, std::move(set), PreconditionsIn(request), timeout, std::move(respond));
}

void Delete(KvService& service, const std::string& key, const HttpRequest& request, Duration timeout,
            HttpServer::Respond respond) {
  kv::v1::DeleteRequest remove;
  remove.set_key(key);
  Write<kv::v1::DeleteResponse>(service, std::move(remove), PreconditionsIn(request), timeout, std::move(respond));
}

// A misspelt ttl must not make a key that never ends.
absl::Status CheckParameters(const HttpRequest& request) {
  std::set<std::string> known = {"key", "timeout"};
  if (request.Reads()) known.insert("max_age");
  if (request.method == "PUT") known.insert({"lease", "ttl"});
  for (const auto& [name, value] : request.query) {
    if (!known.contains(name))
      return Wrong(Quoted(name, 64),
                   absl::StrCat("not a parameter of this request; the parameters are: ", absl::StrJoin(known, ", ")));
  }
  if (request.Reads()) return absl::OkStatus();
  if (!request.repeated_parameters.empty()) {
    return Wrong(Quoted(request.repeated_parameters.begin()->first), "given more than once; give each parameter once");
  }
  if (request.query.contains("key") && request.Query("key") != KeyIn(request)) {
    return absl::InvalidArgumentError("the path and ?key= name different keys; use one of them");
  }
  return absl::OkStatus();
}

}  // namespace

std::string KeyIn(const HttpRequest& request) {
  const std::string key = Unescaped(std::string_view(request.path).substr(sizeof kKeyPath - 1));
  return key.empty() ? request.Query("key") : key;
}

absl::Status AuthorizeKey(const FilterContext& context, const HttpRequest& request) {
  if (request.Reads()) {
    kv::v1::GetRequest get;
    get.set_key(KeyIn(request));
    return AuthorizeAs("/troupe.kv.v1.KvService/Get", context, get);
  }
  const auto authorize = [&](const char* path, auto write) {
    write.set_key(KeyIn(request));
    if (request.headers.contains("if-match") || request.headers.contains("if-none-match")) write.mutable_condition();
    return AuthorizeAs(path, context, write);
  };
  return request.method == "PUT" ? authorize("/troupe.kv.v1.KvService/Set", kv::v1::SetRequest())
                                 : authorize("/troupe.kv.v1.KvService/Delete", kv::v1::DeleteRequest());
}

void AnswerAboutKey(KvService& service, const HttpRequest& request, HttpServer::Respond respond) {
  const RequestTrace trace(service.router().tracer(), kKeyPath, "{key}", request, respond);
  const std::string key = KeyIn(request);
  if (key.size() > kMaxKeyBytes) {
    return respond([why = CheckKey(key)] { return TextAnswer(413, std::string(why.message())); });
  }
  const absl::StatusOr<Duration> timeout = TimeoutIn(request);
  if (const absl::Status valid = CheckParameters(request); !valid.ok()) return Refuse(valid, respond);
  if (!timeout.ok()) return Refuse(timeout.status(), respond);
  if (request.Reads()) return Read(service, key, request, *timeout, std::move(respond));
  if (request.method == "PUT") return Put(service, key, request, *timeout, std::move(respond));
  Delete(service, key, request, *timeout, std::move(respond));
}

}  // namespace troupe
