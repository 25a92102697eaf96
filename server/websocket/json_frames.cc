#include "server/websocket/json_frames.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver.h>
#include <google/protobuf/util/type_resolver_util.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <sstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "cluster/tracing/trace_context.h"
#include "proto/json_mapping.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

using Json = nlohmann::json;

constexpr char kTypeHost[] = "type.googleapis.com";
constexpr uint64_t kMaxCallId = uint64_t{1} << 53;
constexpr double kMaxTimeoutMillis = 1e11;
constexpr size_t kMaxNameBytes = 512;
constexpr size_t kMaxQuotedBytes = 200;

// Finds out whether a text is within the limits, without building its tree.
class JsonSizeCheck final : public nlohmann::json_sax<Json> {
 public:
  bool exceeded() const { return depth_ > kMaxFrameDepth || values_ > kMaxFrameValues; }

  bool null() override { return Count(); }
  bool boolean(bool) override { return Count(); }
  bool number_integer(number_integer_t) override { return Count(); }
  bool number_unsigned(number_unsigned_t) override { return Count(); }
  bool number_float(number_float_t, const string_t&) override { return Count(); }
  bool string(string_t&) override { return Count(); }
  bool binary(binary_t&) override { return Count(); }
  bool key(string_t&) override { return true; }
  bool start_object(size_t) override { return Enter(); }
  bool start_array(size_t) override { return Enter(); }
  bool end_object() override { return Leave(); }
  bool end_array() override { return Leave(); }
  bool parse_error(size_t, const std::string&, const Json::exception&) override { return false; }

 private:
  bool Count() {
    ++values_;
    return !exceeded();
  }
  bool Enter() {
    ++depth_;
    return Count();
  }
  bool Leave() {
    --depth_;
    return true;
  }

  size_t depth_ = 0;
  size_t values_ = 0;
};

bool ExceedsLimits(std::string_view text) {
  // Most frames have too little punctuation to need a second parse.
  const auto brackets = static_cast<size_t>(std::ranges::count(text, '{') + std::ranges::count(text, '['));
  const auto commas = static_cast<size_t>(std::ranges::count(text, ','));
  if (brackets <= kMaxFrameDepth && brackets + commas < kMaxFrameValues) return false;
  JsonSizeCheck check;
  return !Json::sax_parse(text, &check) && check.exceeded();
}

// Whether `text` has an escape from \uD800 to \uDFFF at `at`, whose second digit is one of `digits`.
bool IsSurrogateAt(std::string_view text, size_t at, std::string_view digits) {
  const std::string_view escape = text.substr(at, 6);
  return escape.size() == 6 && (escape.starts_with("\\ud") || escape.starts_with("\\uD")) &&
         digits.find(escape[3]) != std::string_view::npos;
}

// RFC 8259 allows half a surrogate pair, but the parser does not. Returns the text with \uFxxx in place of each, so
// that the frame's call can be found, or nothing if there is none.
std::optional<std::string> WithoutLoneSurrogates(std::string_view text) {
  constexpr std::string_view kHigh = "89abAB", kLow = "cdefCDEF";
  std::optional<std::string> replaced;
  for (size_t at = text.find('\\'); at != std::string_view::npos; at = text.find('\\', at + 2)) {
    const bool high = IsSurrogateAt(text, at, kHigh);
    if (high && IsSurrogateAt(text, at + 6, kLow)) {
      at += 6;
    } else if (high || IsSurrogateAt(text, at, kLow)) {
      if (!replaced.has_value()) replaced.emplace(text);
      (*replaced)[at + 2] = 'F';
    }
  }
  return replaced;
}

// Null if the field is missing or null.
const Json* Field(const Json& object, const char* name) {
  const auto found = object.find(name);
  return found == object.end() || found->is_null() ? nullptr : &*found;
}

bool IsShortText(const Json& value) {
  return value.is_string() && value.get_ref<const std::string&>().size() <= kMaxNameBytes;
}

absl::Status Expected(const char* field, const char* what) {
  return absl::InvalidArgumentError(absl::StrCat("\"", field, "\" must be ", what));
}

absl::StatusOr<JsonFrame> ParseHello(const Json& hello) {
  if (!hello.is_object()) return Expected("hello", "an object");
  const Json* token = Field(hello, "token");
  if (token != nullptr && !token->is_string()) return Expected("token", "a string");
  const Json* identify = Field(hello, "identify");
  return JsonFrame{.hello_token = token == nullptr ? "" : token->get<std::string>(),
                   .identify = identify != nullptr && *identify == true};
}

absl::Status ParseStart(const Json& object, const Json& method, JsonFrame& frame) {
  if (!IsShortText(method)) return Expected("method", "a string of at most 512 bytes");
  frame.method = method.get<std::string>();
  if (const Json* timeout = Field(object, "timeout_ms")) {
    if (!timeout->is_number()) return Expected("timeout_ms", "a number");
    frame.timeout = absl::Milliseconds(std::clamp(timeout->get<double>(), 0.0, kMaxTimeoutMillis));
  }
  if (const Json* traceparent = Field(object, "traceparent")) {
    if (!IsShortText(*traceparent)) return Expected("traceparent", "a string of at most 512 bytes");
    frame.traceparent = traceparent->get<std::string>();
  }
  if (const Json* tracestate = Field(object, "tracestate")) {
    if (!tracestate->is_string()) return Expected("tracestate", "a string");
    frame.tracestate = ValidTracestate(tracestate->get_ref<const std::string&>());
  }
  return absl::OkStatus();
}

absl::StatusOr<JsonFrame> ParseCallFrame(const Json& object) {
  const Json* id = Field(object, "id");
  JsonFrame frame{.id = id != nullptr && id->is_number_unsigned() ? id->get<uint64_t>() : 0};
  if (frame.id == 0 || frame.id > kMaxCallId) return Expected("id", "an integer from 1 to 2^53");
  if (const Json* method = Field(object, "method")) {
    if (absl::Status status = ParseStart(object, *method, frame); !status.ok()) return status;
  }
  if (const Json* message = Field(object, "message")) frame.message.emplace(message->dump());
  for (const auto& [name, flag] : {std::pair("end", &frame.end), std::pair("cancel", &frame.cancel)}) {
    const Json* value = Field(object, name);
    if (value != nullptr && !value->is_boolean()) return Expected(name, "true or false");
    *flag = value != nullptr && value->get<bool>();
  }
  if (const Json* taken = Field(object, "taken")) {
    if (!taken->is_number_unsigned()) return Expected("taken", "a count");
    frame.taken = taken->get<uint64_t>();
  }
  return frame;
}

absl::StatusOr<JsonFrame> ParseUnicodeFrame(std::string_view text) {
  if (ExceedsLimits(text)) {
    return absl::OutOfRangeError(
        absl::StrCat("a frame may be ", kMaxFrameDepth, " levels deep, and have ", kMaxFrameValues, " values"));
  }
  const Json object = Json::parse(text, nullptr, /*allow_exceptions=*/false);
  if (object.is_discarded()) return absl::DataLossError("the frame is not valid JSON");
  if (!object.is_object()) return absl::InvalidArgumentError("a frame must be a JSON object");
  if (object.empty()) return JsonFrame{};
  const Json* hello = Field(object, "hello");
  return hello != nullptr ? ParseHello(*hello) : ParseCallFrame(object);
}

google::protobuf::util::TypeResolver* Resolver() {
  static auto* const resolver = google::protobuf::util::NewTypeResolverForDescriptorPool(
      kTypeHost, google::protobuf::DescriptorPool::generated_pool());
  return resolver;
}

std::string TypeUrl(const google::protobuf::Descriptor& type) { return absl::StrCat(kTypeHost, "/", type.full_name()); }

// An error message may quote a key that is not UTF-8.
std::string Dump(const Json& value) { return value.dump(-1, ' ', false, Json::error_handler_t::replace); }

// A detail of an unknown type has only its "@type".
Json DetailToJson(const std::string& url, const std::string& serialized) {
  const absl::StatusOr<std::string> text =
      MessageToJson(url == kRetryInfoUrl ? TypeUrl(*internal::v1::RetryInfo::descriptor()) : url, serialized);
  Json detail = Json::parse(text.value_or("{}"), nullptr, /*allow_exceptions=*/false);
  if (!detail.is_object()) detail = Json::object();
  detail["@type"] = url;
  return detail;
}

std::string StatusToJson(const absl::Status& status) {
  if (status.ok()) return R"({"code":0})";
  Json json = {{"code", status.raw_code()}, {"message", std::string(status.message())}};
  status.ForEachPayload([&json](absl::string_view url, const absl::Cord& payload) {
    json["details"].push_back(DetailToJson(std::string(url), std::string(payload)));
  });
  return Dump(json);
}

}  // namespace

absl::StatusOr<JsonFrame> ParseJsonFrame(std::string_view text) {
  const std::optional<std::string> replaced = WithoutLoneSurrogates(text);
  if (!replaced.has_value()) return ParseUnicodeFrame(text);
  absl::StatusOr<JsonFrame> frame = ParseUnicodeFrame(*replaced);
  if (frame.ok() && frame->message.has_value()) {
    frame->message.emplace(absl::InvalidArgumentError("a string has half a surrogate pair; use valid Unicode"));
  }
  return frame;
}

absl::StatusOr<std::vector<std::string>> SplitJsonValues(const std::string& text, size_t max_count) {
  std::vector<std::string> values;
  std::istringstream input(text);
  JsonSizeCheck check;
  while ((input >> std::ws).good()) {
    if (values.size() == max_count) return absl::InvalidArgumentError("the body has too many messages");
    const auto begin = static_cast<size_t>(input.tellg());
    if (!Json::sax_parse(input, &check, Json::input_format_t::json, /*strict=*/false)) {
      return absl::InvalidArgumentError(check.exceeded() ? "the JSON is nested too deeply, or has too many values"
                                                         : "the body is not valid JSON");
    }
    const size_t end = input.eof() ? text.size() : static_cast<size_t>(input.tellg());
    values.push_back(text.substr(begin, end - begin));
  }
  return values;
}

std::optional<MethodTypes> FindMethodTypes(const std::string& path) {
  const google::protobuf::MethodDescriptor* method =
      google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(
          absl::StrReplaceAll(path.substr(1), {{"/", "."}}));
  if (method == nullptr) return std::nullopt;
  return MethodTypes{TypeUrl(*method->input_type()), TypeUrl(*method->output_type())};
}

absl::StatusOr<std::string> MessageFromJson(const std::string& type_url, const std::string& json) {
  const std::string name = type_url.substr(sizeof kTypeHost);
  const auto invalid = [&name](absl::string_view cause) {
    return absl::InvalidArgumentError(absl::StrCat("the message is not a valid ", name, ": ",
                                                   absl::StripAsciiWhitespace(cause.substr(0, kMaxQuotedBytes))));
  };
  const auto* type = google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(name);
  if (type == nullptr) return invalid("there is no such type");
  if (!json.starts_with('{')) return invalid("it must be a JSON object");
  if (const absl::Status fits = CheckJsonMapping(*type, json); !fits.ok()) return invalid(fits.message());
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  std::string serialized;
  const auto status = google::protobuf::util::JsonToBinaryString(Resolver(), type_url, json, &serialized, options);
  if (!status.ok()) return invalid(std::string(status.message()));
  return serialized;
}

absl::StatusOr<std::string> MessageToJson(const std::string& type_url, const std::string& serialized) {
  if (serialized.empty()) return "{}";
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  const auto status = google::protobuf::util::BinaryToJsonString(Resolver(), type_url, serialized, &json, options);
  if (status.ok()) return json;
  return absl::InternalError(absl::StrCat("the response has no JSON form: ", std::string(status.message())));
}

std::string ClusterFrame(const ClusterNames& cluster) {
  if (cluster.origin.empty()) return Dump({{"cluster", cluster.id}});
  return Dump({{"cluster", cluster.id}, {"replaces", cluster.origin}});
}

std::string HelloFrame(const std::string& node) { return Dump({{"hello", {{"node", node}}}}); }

// The message is spliced in, since to parse it again would double the cost of a large reply.
std::string ReplyFrame(uint64_t id, std::string_view message_json, const absl::Status* status) {
  std::string frame = "{";
  if (id != 0) absl::StrAppend(&frame, R"("id":)", id, ",");
  if (!message_json.empty()) frame.append(R"("message":)").append(message_json).append(",");
  if (status != nullptr) absl::StrAppend(&frame, R"("status":)", StatusToJson(*status), ",");
  frame.back() = '}';
  return frame;
}

}  // namespace troupe
