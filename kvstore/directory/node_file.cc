#include "kvstore/directory/node_file.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "kvstore/keyspace/content_hash.h"

namespace troupe::node_file {
namespace {

constexpr size_t kIdDigits = 32;
// The oldest format that needs no migration. Its NODE has no checksum.
constexpr uint64_t kOldestFormat = 4;

// Nobody starts a node 2^60 times, and the other nodes refuse a larger number.
bool IsGeneration(uint64_t number) { return number > 0 && number < uint64_t{1} << 60; }

// The last line of NODE is a checksum of those before it.
constexpr char kChecksum[] = "checksum = \"";

bool ParseNumber(std::string_view text, uint64_t& number) {
  return text.find_first_not_of("0123456789") == std::string_view::npos &&
         absl::SimpleAtoi(absl::string_view(text.data(), text.size()), &number);
}

bool ParseQuoted(std::string_view text, std::string& content) {
  if (text.size() < 2 || text.front() != '"' || text.back() != '"') return false;
  content = text.substr(1, text.size() - 2);
  return IsPlain(content);
}

// Parses the id of a cluster, which is empty in a node that has not joined one yet.
bool ParseClusterId(std::string_view text, std::string& content) {
  content.clear();
  return text == "\"\"" || (ParseQuoted(text, content) && IsId(content));
}

bool ParseRole(std::string_view text, bool& founder) {
  founder = text == "\"founder\"";
  return founder || text == "\"member\"";
}

absl::Status Damaged(const std::string& path, const std::string& why) {
  return absl::DataLossError(absl::StrCat(
      path, " is damaged: ", why,
      "\n  if other nodes have replicas, start this one with --reinitialize; otherwise put NODE back as it was"));
}

absl::Status CheckFormat(const std::string& path, const std::string& value) {
  uint64_t format = 0;
  if (!ParseNumber(value, format) || format < 1) return Damaged(path, "there is no such format");
  if ((format >= kOldestFormat && format <= DataDir::kFormat) || format == kLegacyFormat) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      path, " has format ", format, "; this troupe-node understands formats ", kOldestFormat, " to ", DataDir::kFormat,
      format > DataDir::kFormat
          ? "\n  run the newer troupe-node, or give this node another --data-dir"
          : "\n  to take the keys along, start the older troupe-node here and run: troupe export > keys.jsonl"
            "\n  then start this one with a new --data-dir and run: troupe import keys.jsonl"));
}

}  // namespace

bool IsPlain(std::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), [](char c) {
    return absl::ascii_isprint(static_cast<unsigned char>(c)) && c != '"' && c != '\\';
  });
}

bool IsId(std::string_view text) {
  return text.size() == kIdDigits && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

std::string ChecksumText(std::string_view text) { return absl::StrCat(absl::Hex(ChecksumOf(text), absl::kZeroPad16)); }

std::string FormatNodeFile(const DataDir::NodeFile& node) {
  const std::string text =
      absl::StrCat("# Who this data belongs to. Written by troupe-node at each start; not to be edited.\n",  //
                   "format = ", node.format,                                                                 //
                   "\ncluster_id = \"", node.cluster_id,                                                     //
                   "\"\nnode_id = \"", node.node_id,                                                         //
                   "\"\nnode_name = \"", node.node_name,                                                     //
                   "\"\nrole = \"", node.founder ? "founder" : "member",                                     //
                   "\"\ngeneration = ", node.generation,                                                     //
                   "\npid = ", node.pid,                                                                     //
                   "\nstarted = \"", node.started, "\"\n");
  return absl::StrCat(text, kChecksum, ChecksumText(text), "\"\n");
}

absl::StatusOr<DataDir::NodeFile> ParseNodeFile(const std::string& path, const std::string& text) {
  std::map<std::string, std::string> values;
  int number = 0;
  for (absl::string_view line : absl::StrSplit(text, '\n')) {
    ++number;
    line = absl::StripAsciiWhitespace(line);
    if (line.empty() || line.front() == '#') continue;
    std::pair<absl::string_view, absl::string_view> parts = absl::StrSplit(line, absl::MaxSplits('=', 1));
    std::string name(absl::StripAsciiWhitespace(parts.first)), value(absl::StripAsciiWhitespace(parts.second));
    if (name.empty() || value.empty()) return Damaged(path, absl::StrCat("line ", number, " is not key = value"));
    // The format comes first, so that a newer format is recognised whatever else it changes.
    if (values.empty() != (name == "format")) return Damaged(path, "its first key is not format");
    if (name == "format") {
      // What is left of "format = 10" must not pass for format 1.
      if (line.data() + line.size() == text.data() + text.size()) return Damaged(path, "it ends after the format");
      if (absl::Status status = CheckFormat(path, value); !status.ok()) return status;
    }
    if (!values.emplace(name, value).second) {
      return Damaged(path, absl::StrCat(absl::CHexEscape(name), " stands there twice"));
    }
  }

  DataDir::NodeFile node;
  std::string checksum;
  struct Field {
    const char* name;
    std::function<bool(const std::string&)> parse;
  };
  const Field kFields[] = {
      {"format", [&](const auto& value) { return ParseNumber(value, node.format); }},
      {"cluster_id", [&](const auto& value) { return ParseClusterId(value, node.cluster_id); }},
      {"node_id", [&](const auto& value) { return ParseQuoted(value, node.node_id) && IsId(node.node_id); }},
      {"node_name", [&](const auto& value) { return ParseQuoted(value, node.node_name); }},
      {"role", [&](const auto& value) { return ParseRole(value, node.founder); }},
      {"generation",
       [&](const auto& value) { return ParseNumber(value, node.generation) && IsGeneration(node.generation); }},
      {"pid", [&](const auto& value) { return ParseNumber(value, node.pid); }},
      {"started", [&](const auto& value) { return ParseQuoted(value, node.started); }},
      {"checksum", [&](const auto& value) { return ParseQuoted(value, checksum); }},
  };
  for (const Field& field : kFields) {
    auto value = values.extract(field.name);
    if (value.empty() && node.format <= kOldestFormat && field.name == std::string_view("checksum")) continue;
    if (value.empty()) return Damaged(path, absl::StrCat("it has no ", field.name));
    if (!field.parse(value.mapped())) return Damaged(path, absl::StrCat(field.name, " makes no sense"));
  }
  if (!values.empty()) return Damaged(path, absl::StrCat("unknown key ", absl::CHexEscape(values.begin()->first)));
  if (node.founder && node.cluster_id.empty()) return Damaged(path, "cluster_id makes no sense");
  if (!checksum.empty() && checksum != ChecksumText(std::string_view(text).substr(0, text.rfind(kChecksum)))) {
    return Damaged(path, "checksum mismatch; was it edited?");
  }
  return node;
}

}  // namespace troupe::node_file
