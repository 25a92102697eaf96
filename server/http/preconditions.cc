#include "server/http/preconditions.h"

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace troupe {
namespace {

// Removes "text" from the front of `rest`, and returns the text. It may contain commas.
std::optional<absl::string_view> ConsumeQuoted(absl::string_view& rest) {
  if (!absl::ConsumePrefix(&rest, "\"")) return std::nullopt;
  const size_t end = rest.find('"');
  if (end == absl::string_view::npos) return std::nullopt;
  const absl::string_view text = rest.substr(0, end);
  rest.remove_prefix(end + 1);
  return text;
}

// Tags are compared byte by byte, so 07 and +7 are not version 7.
std::optional<uint64_t> VersionOf(absl::string_view tag) {
  uint64_t version = 0;
  if (!absl::SimpleAtoi(tag, &version) || absl::StrCat(version) != tag) return std::nullopt;
  return version;
}

absl::Status Malformed(const char* header) {
  return absl::InvalidArgumentError(absl::StrCat(header, R"( must be * or versions in quotes, as in "7" or "7", "9")"));
}

}  // namespace

std::string EntityTag(uint64_t version) { return absl::StrCat("\"", version, "\""); }

Preconditions::Preconditions(std::optional<std::string_view> if_match, std::optional<std::string_view> if_none_match) {
  if (if_match) if_match_ = Parse(*if_match, Comparison::kStrong);
  if (if_none_match) if_none_match_ = Parse(*if_none_match, Comparison::kWeak);
}

Preconditions::TagList Preconditions::Parse(std::string_view header, Comparison comparison) {
  TagList list;
  bool has_tags = false;
  absl::string_view rest(header.data(), header.size());
  do {
    rest = absl::StripLeadingAsciiWhitespace(rest);
    if (rest.empty() || rest.front() == ',') continue;  // a list may have empty elements
    if (absl::ConsumePrefix(&rest, "*")) {
      list.any = true;
    } else {
      const bool weak = absl::ConsumePrefix(&rest, "W/");
      const std::optional<absl::string_view> tag = ConsumeQuoted(rest);
      if (!tag) return {};
      has_tags = true;
      const std::optional<uint64_t> version = VersionOf(*tag);
      if (version && (!weak || comparison == Comparison::kWeak)) list.versions.insert(*version);
    }
    rest = absl::StripLeadingAsciiWhitespace(rest);
  } while (absl::ConsumePrefix(&rest, ","));
  list.valid = rest.empty() && list.any != has_tags;
  return list.valid ? list : TagList();
}

absl::Status Preconditions::Validate() const {
  if (if_match_ && !if_match_->valid) return Malformed("If-Match");
  if (if_none_match_ && !if_none_match_->valid) return Malformed("If-None-Match");
  return absl::OkStatus();
}

bool Preconditions::IfMatchHolds(std::optional<uint64_t> version) const {
  return !if_match_ || if_match_->Matches(version);
}

bool Preconditions::IfNoneMatchHolds(std::optional<uint64_t> version) const {
  return !if_none_match_ || !if_none_match_->Matches(version);
}

std::optional<Condition> Preconditions::AsCondition() const {
  if (if_none_match_) {
    if (if_none_match_->any && !if_match_) return Condition::IfAbsent();
    return std::nullopt;
  }
  if (!if_match_) return Condition();
  if (if_match_->any) return Condition::IfPresent();
  if (if_match_->versions.size() == 1) return Condition::IfVersion(*if_match_->versions.begin());
  return std::nullopt;
}

}  // namespace troupe
