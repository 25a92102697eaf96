#include "apps/cli/shell/json_fields.h"

#include <istream>
#include <nlohmann/json.hpp>
#include <streambuf>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

absl::Status SyntaxError(size_t byte, const std::string& cause) {
  return absl::InvalidArgumentError(absl::StrCat("invalid JSON at byte ", byte, ": ", cause));
}

// Extracts the cause from "[id] parse error at PLACE - CAUSE; last read: 'TOKEN'". The token may have megabytes.
std::string CauseOf(const nlohmann::json::exception& error) {
  constexpr int kNumberOverflow = 406;
  if (error.id == kNumberOverflow) return "the number is too large";
  std::string_view cause = error.what();
  cause = cause.substr(0, cause.find("; last read"));
  if (const size_t dash = cause.find(" - "); dash != std::string_view::npos) cause.remove_prefix(dash + 3);
  if (cause.ends_with("after backslash")) return R"(invalid escape in a string; write a backslash as \\)";
  return std::string(cause);
}

// Receives the parser's events. Returning false stops the parser.
class FieldCollector final : public nlohmann::json::json_sax_t {
 public:
  explicit FieldCollector(const JsonLimits& limits) : limits_(limits) {}

  bool null() override { return Value(JsonType::kNull); }
  bool boolean(bool value) override { return Value(JsonType::kBoolean, value ? "true" : "false"); }
  bool number_integer(int64_t number) override { return Value(JsonType::kNumber, absl::StrCat(number)); }
  bool number_unsigned(uint64_t number) override { return Value(JsonType::kNumber, absl::StrCat(number)); }
  bool number_float(double, const std::string& text) override { return Value(JsonType::kNumber, text); }
  bool string(std::string& text) override { return Value(JsonType::kString, std::move(text)); }
  bool binary(binary_t&) override { return Fail("JSON has no binary values"); }
  bool start_object(size_t) override { return (depth_ == 0 || Value(JsonType::kObject)) && Enter(); }
  bool end_object() override { return Leave(); }
  bool start_array(size_t) override { return Value(JsonType::kArray) && Enter(); }
  bool end_array() override { return Leave(); }

  bool key(std::string& name) override {
    if (depth_ <= limits_.levels) name_ = std::move(name);
    return true;
  }

  bool parse_error(size_t byte, const std::string&, const nlohmann::json::exception& error) override {
    status_ = SyntaxError(byte, CauseOf(error));
    return false;
  }

  absl::StatusOr<std::vector<JsonField>> Finish() {
    if (!status_.ok()) return status_;
    return std::move(fields_);
  }

 private:
  bool Value(JsonType type, std::string text = "") {
    if (depth_ == 0) return Fail(absl::StrCat("expected a JSON object, found ", JsonTypeName(type)));
    if (depth_ > limits_.levels) return true;
    if (++kept_ > limits_.fields) return Fail(absl::StrCat("too many fields; the limit is ", limits_.fields));
    std::vector<JsonField>* siblings = &fields_;
    for (size_t level = 1; level < depth_; ++level) siblings = &siblings->back().children;
    siblings->push_back({.name = std::exchange(name_, ""), .type = type, .text = std::move(text)});
    return true;
  }

  bool Enter() {
    if (++depth_ <= kMaxJsonDepth) return true;
    return Fail(absl::StrCat("the JSON is nested too deeply; the limit is ", kMaxJsonDepth, " levels"));
  }

  bool Leave() {
    --depth_;
    return true;
  }

  bool Fail(const std::string& message) {
    status_ = absl::InvalidArgumentError(message);
    return false;
  }

  const JsonLimits limits_;
  size_t depth_ = 0;
  size_t kept_ = 0;
  std::string name_;  // for the next value
  std::vector<JsonField> fields_;
  absl::Status status_;
};

// Lets the parser read a text without a copy, and tells how far it got.
class ViewBuffer final : public std::streambuf {
 public:
  explicit ViewBuffer(std::string_view text) {
    char* const begin = const_cast<char*>(text.data());
    setg(begin, begin, begin + text.size());
  }

  size_t consumed() const { return static_cast<size_t>(gptr() - eback()); }
};

}  // namespace

JsonPrefix MeasureJsonPrefix(std::string_view text) {
  ViewBuffer buffer(text);
  std::istream in(&buffer);
  nlohmann::detail::json_sax_acceptor<nlohmann::json> ignore;
  const bool valid = nlohmann::json::sax_parse(in, &ignore, nlohmann::json::input_format_t::json, /*strict=*/false);
  return {.valid = valid, .size = buffer.consumed()};
}

const char* JsonTypeName(JsonType type) {
  constexpr const char* kNames[] = {"null", "a boolean", "a number", "a string", "an array", "an object"};
  return kNames[static_cast<size_t>(type)];
}

absl::StatusOr<std::vector<JsonField>> ParseJsonFields(std::string_view text, const JsonLimits& limits) {
  // The library takes a NUL for the end of the input, and would drop what follows it.
  if (const size_t nul = text.find('\0'); nul != std::string_view::npos) {
    return SyntaxError(nul + 1, R"(a NUL byte; in a string, write it as \u0000)");
  }
  FieldCollector collector(limits);
  nlohmann::json::sax_parse(text, &collector);
  return collector.Finish();
}

}  // namespace troupe
