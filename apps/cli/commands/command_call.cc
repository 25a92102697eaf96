#include "apps/cli/commands/command_call.h"

#include <cerrno>
#include <cstring>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "support/text.h"

namespace troupe {
namespace {

// Reads at most one byte more than a value may have, so that /dev/zero has an end.
std::string ReadBytes(std::istream& in) {
  std::string bytes(kMaxValueBytes + 1, '\0');
  in.read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  bytes.resize(static_cast<size_t>(in.gcount()));
  return bytes;
}

}  // namespace

uint64_t ListingLimit(CommandCall call, uint64_t rows_in_table) {
  return call.invocation.NumberOf("--limit", call.print.format() == Format::kTable ? rows_in_table : 0);
}

ExitCode UsageError(CommandCall call, absl::string_view text) {
  const absl::string_view name = Absl(call.invocation.command->name);
  return call.print.Error(absl::StrCat(name, ": ", text, "\n  see: troupe help ", name), ExitCode::kUsage);
}

absl::StatusOr<std::string> BytesOf(const Word& word, Console& console) {
  if (word.literal || word.text.empty()) return word.text;
  if (word.text == "-") {
    if (console.values == nullptr) {
      return absl::InvalidArgumentError("-: no value can be read from standard input here; for a dash write \"-\"");
    }
    std::istream& in = *std::exchange(console.values, nullptr);
    std::string bytes = ReadBytes(in);
    if (in.bad()) return absl::InvalidArgumentError(absl::StrCat("cannot read standard input: ", std::strerror(errno)));
    return bytes;
  }
  if (word.text[0] != '@' || word.text.size() == 1) return word.text;
  std::ifstream file(word.text.substr(1), std::ios::binary);
  std::string bytes;
  if (file) bytes = ReadBytes(file);
  // A directory can be opened, but not read.
  if (file || file.eof()) return bytes;
  return absl::InvalidArgumentError(absl::StrCat("cannot read the file ", Quoted(word.text.substr(1)), ": ",
                                                 std::strerror(errno),
                                                 "; for a value with @ put it in quotes or after --"));
}

std::pair<std::string, ExitCode> ValueOf(CommandCall call, const Word& word) {
  absl::StatusOr<std::string> value = BytesOf(word, call.print.console());
  if (!value.ok()) {
    const absl::string_view why = value.status().message();
    return {"", call.print.Error({why.data(), why.size()}, ExitCode::kUsage)};
  }
  if (value->size() > kMaxValueBytes) {
    const std::string why =
        absl::StrCat("a value has at most ", Grouped(kMaxValueBytes), " bytes, and this one has more");
    return {"", call.print.Error(why, ExitCode::kRefused)};
  }
  return {*std::move(value), ExitCode::kDone};
}

}  // namespace troupe
