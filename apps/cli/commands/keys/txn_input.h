// The two forms in which `troupe txn` takes a transaction. Both are strict, because a comparison that is skipped or
// misread would let a write through. Every error is INVALID_ARGUMENT and names the place. The client and the server
// check the limits and tags.
#ifndef TROUPE_APPS_CLI_COMMANDS_KEYS_TXN_INPUT_H_
#define TROUPE_APPS_CLI_COMMANDS_KEYS_TXN_INPUT_H_

#include <charconv>
#include <functional>
#include <istream>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

#include "absl/status/statusor.h"
#include "apps/cli/shell/arguments.h"
#include "apps/cli/shell/tokens.h"
#include "clients/cpp/txn.h"

namespace troupe {

// Gives the bytes of a value, which may be @FILE or -.
using TxnValueReader = std::function<absl::StatusOr<std::string>(const Word&)>;

// Reads the flags --if, --then and --else.
absl::StatusOr<Txn> ParseTxnFlags(const Invocation& invocation, const TxnValueReader& read_value);

// Reads one JSON object of at most kMaxCommandBytes, with the arrays "if", "then" and "else".
absl::StatusOr<Txn> ParseTxnJson(std::istream& in);

// Takes =, ==, !=, < or >.
std::optional<Txn::Compare::Relation> ParseTxnRelation(std::string_view text);
// Whether a comparison of values looks like one of numbers, whose order differs from that of their bytes.
bool OrdersANumber(Txn::Compare::Relation relation, std::string_view value);

// Takes decimal digits only, after a minus sign if the type has one.
template <typename Integer>
std::optional<Integer> ParseTxnNumber(std::string_view text) {
  Integer number = 0;
  const std::from_chars_result parsed = std::from_chars(text.data(), text.data() + text.size(), number);
  return parsed.ec == std::errc() && parsed.ptr == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_KEYS_TXN_INPUT_H_
