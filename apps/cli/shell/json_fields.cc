#include "apps/cli/shell/json_fields.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <istream>
#include <nlohmann/json.hpp>
#include <streambuf>
#include <utility>

#include "absl/strings/str_cat.h"
#include "support/encoding.h"
#include "support/text.h"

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

// The library takes a NUL for the end of the input, and would drop what follows it.
absl::Status CheckNoNul(std::string_view text) {
  const size_t nul = text.find('\0');
  if (nul == std::string_view::npos) return absl::OkStatus();
  return SyntaxError(nul + 1, R"(a NUL byte; in a string, write it as \u0000)");
}

// Ignores all of the parser's events but an error.
struct SyntaxChecker : nlohmann::detail::json_sax_acceptor<nlohmann::json> {
  // NOLINTNEXTLINE(bugprone-derived-method-shadowing-base-method): the parser calls it through a template
  bool parse_error(size_t byte, const std::string&, const nlohmann::json::exception& error) {
    status = SyntaxError(byte, CauseOf(error));
    return false;
  }

  absl::Status status;
};

// Receives the parser's events. Returning false stops the parser.
class FieldCollector final : public nlohmann::json::json_sax_t {
 public:
  explicit FieldCollector(const JsonLimits& limits, StreamedJsonArray array = {})
      : limits_(limits), array_(std::move(array)) {
    // A bare array is read as the only field of an object.
    if (array_.take != nullptr && array_.name.empty()) depth_ = 1;
  }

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
    if (depth_ == 1 && InStreamedArray()) return BeginStreamedArray(type);
    return type == JsonType::kArray || type == JsonType::kObject || EndValue();
  }

  bool InStreamedArray() const { return array_.take != nullptr && fields_.back().name == array_.name; }

  bool BeginStreamedArray(JsonType type) {
    if (array_.name.empty()) {
      return type == JsonType::kArray || Fail(absl::StrCat("expected a JSON array, found ", JsonTypeName(type)));
    }
    const std::string name = Quoted(array_.name);
    if (std::ranges::count(fields_, array_.name, &JsonField::name) > 1) return Fail(name + " is given twice");
    if (type == JsonType::kArray || type == JsonType::kNull) return true;
    return Fail(absl::StrCat(name, " must be an array, not ", JsonTypeName(type)));
  }

  // Hands over the value that has just ended, if it is an item of the streamed array.
  bool EndValue() {
    if (depth_ != 2 || !InStreamedArray()) return true;
    status_ = array_.take(fields_.back().children.back());
    fields_.back().children.clear();
    kept_ = fields_.size();
    return status_.ok();
  }

  bool Enter() {
    if (++depth_ <= kMaxJsonDepth) return true;
    return Fail(absl::StrCat("the JSON is nested too deeply; the limit is ", kMaxJsonDepth, " levels"));
  }

  bool Leave() {
    --depth_;
    return EndValue();
  }

  bool Fail(const std::string& message) {
    status_ = absl::InvalidArgumentError(message);
    return false;
  }

  const JsonLimits limits_;
  const StreamedJsonArray array_;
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

// Ends the input early once `limit` bytes were read since the last Renew, because the parser holds each token whole.
class LimitedInputBuffer final : public std::streambuf {
 public:
  LimitedInputBuffer(std::istream& in, size_t limit) : in_(in), limit_(limit) {}

  void Renew() { renewed_at_ = size_; }

  // Why the input has ended early.
  const absl::Status& status() const { return status_; }
  bool at_end() const { return at_end_; }
  uint64_t size() const { return size_; }

 private:
  int_type underflow() override {
    if (size_ - renewed_at_ >= limit_) {
      status_.Update(absl::OutOfRangeError(absl::StrCat("an entry has more than ", Grouped(limit_), " bytes")));
    }
    if (!status_.ok()) return traits_type::eof();
    in_.read(chunk_.data(), std::ssize(chunk_));
    const auto count = static_cast<size_t>(in_.gcount());
    if (in_.bad()) status_ = absl::InvalidArgumentError(absl::StrCat("cannot read the input: ", std::strerror(errno)));
    // The first bytes show UTF-16 and compression. The parser names the position of a later fault.
    if (size_ == 0) status_.Update(CheckEncoding(Utf8Prefix({chunk_.data(), count}, 16)));
    size_ += count;
    at_end_ = count == 0;
    if (at_end_ || !status_.ok()) return traits_type::eof();
    setg(chunk_.data(), chunk_.data(), chunk_.data() + count);
    return traits_type::to_int_type(chunk_[0]);
  }

  std::istream& in_;
  const size_t limit_;
  std::vector<char> chunk_ = std::vector<char>(64 << 10);
  uint64_t size_ = 0;
  uint64_t renewed_at_ = 0;
  bool at_end_ = false;
  absl::Status status_;
};

}  // namespace

absl::StatusOr<std::vector<JsonField>> ParseJsonStream(std::istream& in, const StreamedJsonArray& array) {
  LimitedInputBuffer buffer(in, array.max_item_bytes);
  const auto take = [&](const JsonField& item) {
    buffer.Renew();
    return array.take(item);
  };
  FieldCollector collector({.levels = 3}, {.name = array.name, .take = take});
  std::istream limited(&buffer);
  const bool valid =
      nlohmann::json::sax_parse(limited, &collector, nlohmann::json::input_format_t::json, /*strict=*/false);
  if (valid) limited >> std::ws;
  if (!buffer.status().ok()) return buffer.status();
  if (buffer.size() == 0) return absl::InvalidArgumentError("the input is empty");
  if (valid && !buffer.at_end()) return absl::InvalidArgumentError("more text follows the JSON");
  if (!valid && buffer.at_end()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the input is truncated: it ends inside the JSON, at byte ", buffer.size()));
  }
  return collector.Finish();
}

JsonPrefix MeasureJsonPrefix(std::string_view text) {
  ViewBuffer buffer(text);
  std::istream in(&buffer);
  nlohmann::detail::json_sax_acceptor<nlohmann::json> ignore;
  const bool valid = nlohmann::json::sax_parse(in, &ignore, nlohmann::json::input_format_t::json, /*strict=*/false);
  return {.valid = valid, .size = buffer.consumed()};
}

absl::Status CheckJson(std::string_view text) {
  if (const absl::Status status = CheckNoNul(text); !status.ok()) return status;
  SyntaxChecker checker;
  nlohmann::json::sax_parse(text, &checker);
  return checker.status;
}

const char* JsonTypeName(JsonType type) {
  constexpr const char* kNames[] = {"null", "a boolean", "a number", "a string", "an array", "an object"};
  return kNames[static_cast<size_t>(type)];
}

absl::StatusOr<std::vector<JsonField>> ParseJsonFields(std::string_view text, const JsonLimits& limits) {
  if (absl::Status status = CheckNoNul(text); !status.ok()) return status;
  FieldCollector collector(limits);
  nlohmann::json::sax_parse(text, &collector);
  return collector.Finish();
}

}  // namespace troupe
