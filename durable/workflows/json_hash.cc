#include "durable/workflows/json_hash.h"

#include <xxhash.h>

#include <cmath>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/str_format.h"

namespace troupe::durable {
namespace {

uint64_t HashOfText(std::string_view text, uint64_t seed) {
  return XXH3_64bits_withSeed(text.data(), text.size(), seed);
}

// The hash of a value is the sum of the hashes of its parts. Each part's hash includes the path to it, so the order of
// an object's members does not matter, and that of an array's items does. It needs no recursion.
class JsonHasher final : public nlohmann::json::json_sax_t {
 public:
  uint64_t sum() const { return sum_; }

  bool null() override { return Add("null"); }
  bool boolean(bool value) override { return Add(value ? "true" : "false"); }
  bool number_integer(int64_t value) override { return Add(std::to_string(value)); }
  bool number_unsigned(uint64_t value) override { return Add(std::to_string(value)); }
  bool number_float(double value, const std::string& text) override {
    // An integer that does not fit into 64 bits would lose digits as a double.
    if (text.find_first_of(".eE") == std::string::npos) return Add(text);
    return Add(value == std::trunc(value) ? absl::StrFormat("%.0f", value + 0.0) : absl::StrFormat("%a", value));
  }
  bool string(std::string& value) override { return Add('"' + value); }
  bool binary(binary_t&) override { return false; }
  bool start_object(size_t) override { return Open("{"); }
  bool start_array(size_t) override { return Open("["); }
  bool key(std::string& name) override {
    open_.back().next = HashOfText(name, open_.back().path);
    return true;
  }
  bool end_object() override { return Close(); }
  bool end_array() override { return Close(); }
  bool parse_error(size_t, const std::string&, const nlohmann::json::exception&) override { return false; }

 private:
  struct Container {
    uint64_t path = 0;
    uint64_t next = 0;  // the path of its next member or item
  };

  bool Add(const std::string& token) {
    sum_ += HashOfText(token, open_.back().next++);
    return true;
  }
  bool Open(const std::string& bracket) {
    const uint64_t path = HashOfText(bracket, open_.back().next);
    Add(bracket);
    open_.push_back({path, path});
    return true;
  }
  bool Close() {
    open_.pop_back();
    return true;
  }

  std::vector<Container> open_ = {Container()};
  uint64_t sum_ = 0;
};

}  // namespace

uint64_t HashOfJsonValue(std::string_view json) {
  JsonHasher hasher;
  // A run of release 0.7 may have an input that the library rejects, such as half a surrogate pair.
  return nlohmann::json::sax_parse(json, &hasher) ? hasher.sum() : HashOfText(json, /*seed=*/0);
}

}  // namespace troupe::durable
