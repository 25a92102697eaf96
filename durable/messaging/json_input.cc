#include "durable/messaging/json_input.h"

#include <array>
#include <charconv>
#include <cstddef>
#include <limits>
#include <set>
#include <string_view>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/app/call_error.h"

namespace troupe {
namespace {

// The library parses without recursion, but recurses to print.
constexpr size_t kMaxJsonDepth = 64;
constexpr int kMaxJsonPathKeys = 32;
constexpr int kJsonNumberOverflow = 406;  // the library's ID of that error

// "125" for -0.01250e7.
std::string SignificantDigits(std::string_view number) {
  std::string digits;
  for (const char c : number.substr(0, number.find_first_of("eE"))) {
    if (absl::ascii_isdigit(c) && (c != '0' || !digits.empty())) digits += c;
  }
  digits.erase(digits.find_last_not_of('0') + 1);
  return digits;
}

// Whether a program that has this double could have printed `text`, so that no digit is lost by storing the double.
bool SpellsDouble(const std::string& text, double value) {
  const std::string digits = SignificantDigits(text);
  if (digits.size() > std::numeric_limits<double>::max_digits10) return false;
  const auto printed = [value](auto... precision) {
    std::array<char, 32> buffer{};
    const char* const end =
        std::to_chars(buffer.begin(), buffer.end(), value, std::chars_format::scientific, precision...).ptr;
    return SignificantDigits({buffer.data(), end});
  };
  // The shortest form, the rounded one, and the one that a pool returns may differ in the last digit.
  return digits == printed() || digits == printed(static_cast<int>(digits.size()) - 1) ||
         digits == SignificantDigits(nlohmann::json(value).dump());
}

// Finds the first fault of a text, in the events of the library's parser.
class JsonInputChecker final : public nlohmann::json::json_sax_t {
 public:
  JsonInputChecker(const std::string& json, const JsonPath& path) : json_(json), path_(path) {}

  const absl::Status& status() const { return status_; }

  bool null() override { return EndValue(); }
  bool boolean(bool) override { return EndValue(); }
  bool number_integer(number_integer_t) override { return EndValue(); }
  bool number_unsigned(number_unsigned_t) override { return EndValue(); }
  bool string(string_t&) override { return EndValue(); }
  bool binary(binary_t&) override { return EndValue(); }
  bool number_float(number_float_t value, const string_t& text) override {
    if (text.find_first_not_of("-0123456789") == std::string::npos) {
      return Refuse("the integer " + QuotedExcerpt(text), "does not fit in 64 bits: store it as a string");
    }
    if (SpellsDouble(text, value)) return EndValue();
    return Refuse("the number " + QuotedExcerpt(text),
                  absl::StrCat("would read back as ", nlohmann::json(value).dump(), ": store it as a string"));
  }

  bool start_object(size_t) override { return Enter(/*is_array=*/false); }
  bool start_array(size_t) override { return Enter(/*is_array=*/true); }
  bool end_object() override { return Leave(); }
  bool end_array() override { return Leave(); }
  bool key(string_t& name) override {
    const auto [entry, is_new] = levels_.back().keys.insert(name);
    levels_.back().key = &*entry;
    return is_new || Refuse("the key", "occurs twice in its object: remove one");
  }

  bool parse_error(size_t, const std::string& token, const nlohmann::json::exception& error) override {
    if (error.id != kJsonNumberOverflow) return RefuseSyntax();
    return Refuse("the number " + QuotedExcerpt(token), "does not fit in a double: store it as a string");
  }
  bool RefuseSyntax() { return Refuse(QuotedExcerpt(json_) + " is not valid JSON", ""); }

 private:
  struct Level {
    bool is_array = false;
    size_t index = 0;
    std::set<std::string> keys;
    const std::string* key = nullptr;  // the path to the value that is being parsed
  };

  bool Enter(bool is_array) {
    if (path_.size() + levels_.size() >= kMaxJsonDepth) {
      return Refuse("the value",
                    absl::StrCat("is too deep: a document has at most ", kMaxJsonDepth, " levels of nesting"));
    }
    levels_.push_back({.is_array = is_array});
    return true;
  }
  bool Leave() {
    levels_.pop_back();
    return EndValue();
  }
  bool EndValue() {
    if (levels_.empty()) return true;
    ++levels_.back().index;
    levels_.back().key = nullptr;
    return true;
  }

  bool Refuse(const std::string& subject, const std::string& fault) {
    std::string place = absl::StrJoin(path_, ".");
    for (const Level& level : levels_) {
      if (level.is_array) absl::StrAppend(&place, "[", level.index, "]");
      if (level.key != nullptr) absl::StrAppend(&place, place.empty() ? "" : ".", *level.key);
    }
    status_ = absl::InvalidArgumentError(
        absl::StrCat(subject, place.empty() ? "" : " at " + QuotedExcerpt(place), fault.empty() ? "" : " ", fault));
    return false;
  }

  const std::string& json_;
  const JsonPath& path_;
  std::vector<Level> levels_;
  absl::Status status_;
};

}  // namespace

absl::Status CheckJsonPath(const JsonPath& path) {
  if (path.size() <= kMaxJsonPathKeys) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("a path has at most ", kMaxJsonPathKeys, " keys"));
}

absl::Status ParseJsonValue(const std::string& json, const JsonPath& path, nlohmann::json& value) {
  JsonInputChecker checker(json, path);
  // The parser takes a NUL for the end of its input.
  if (nlohmann::json::sax_parse(json, &checker) && json.find('\0') != std::string::npos) checker.RefuseSyntax();
  if (!checker.status().ok()) return checker.status();
  value = nlohmann::json::parse(json);
  if (!path.empty() || value.is_object()) return absl::OkStatus();
  return absl::InvalidArgumentError("a document must be a JSON object, not " + QuotedExcerpt(json));
}

}  // namespace troupe
