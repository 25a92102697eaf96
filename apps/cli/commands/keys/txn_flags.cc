// A transaction from flags. An operation is written like the command of the same name, and parsed as one.
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/cli/commands/keys/txn_input.h"
#include "apps/cli/commands/lease_flag.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kMaxShownFlagBytes = 60;

absl::StatusOr<Statement> WordsOfTxnFlag(const std::string& text) {
  absl::StatusOr<std::vector<Statement>> statements = Tokenize(text, Semicolon::kIsText);
  if (!statements.ok()) return statements.status();
  if (statements->empty()) return absl::InvalidArgumentError("it is empty");
  if (statements->size() > 1) return absl::InvalidArgumentError("it has several lines; repeat the flag for each");
  return std::move(statements->front());
}

absl::StatusOr<Txn::Compare> CompareFromWords(const Statement& words, const TxnValueReader& read_value) {
  const std::string& subject = words[0].text;
  if (words.size() == 2 && subject == "exists") return Txn::Exists(words[1].text);
  if (words.size() == 2 && subject == "missing") return Txn::Missing(words[1].text);
  const bool as_bytes = subject == "value" || subject == "bytes";
  if (words.size() != 4 || (!as_bytes && subject != "number" && subject != "version")) {
    return absl::InvalidArgumentError(
        "expected value KEY = VALUE, number KEY > N, version KEY = N, exists KEY or missing KEY, with spaces between "
        "the words");
  }
  const std::optional<Txn::Compare::Relation> relation = ParseTxnRelation(words[2].text);
  if (!relation.has_value()) {
    return absl::InvalidArgumentError(Quoted(words[2].text, kMaxShownFlagBytes) + " is not =, !=, < or >");
  }
  if (subject == "number") {
    const std::optional<int64_t> number = ParseTxnNumber<int64_t>(words[3].text);
    if (!number.has_value()) return absl::InvalidArgumentError("N is a whole number that fits in 64 bits");
    return Txn::Compare{words[1].text, *relation, *number};
  }
  if (as_bytes) {
    absl::StatusOr<std::string> value = read_value(words[3]);
    if (!value.ok()) return value.status();
    if (subject == "value" && OrdersANumber(*relation, *value)) {
      return absl::InvalidArgumentError(
          "as bytes, 10 is less than 9; instead of value, write number to compare integers, or else bytes");
    }
    return Txn::Compare{words[1].text, *relation, *std::move(value)};
  }
  const std::optional<uint64_t> version = ParseTxnNumber<uint64_t>(words[3].text);
  if (!version.has_value()) return absl::InvalidArgumentError("a version is a whole number of 0 or more");
  return Txn::Compare{words[1].text, *relation, *version};
}

absl::StatusOr<Txn::Operation> PutFromCommand(const Invocation& set, const TxnValueReader& read_value) {
  absl::StatusOr<std::string> value = read_value(set.arguments[1]);
  if (!value.ok()) return value.status();
  const absl::StatusOr<uint64_t> lease = LeaseFlagOf(set);
  if (!lease.ok()) return lease.status();
  if (*lease != 0) return Txn::PutWithLease(set.arguments[0].text, *std::move(value), *lease);
  const absl::StatusOr<absl::Duration> ttl =
      set.Has("--ttl") ? ParseTtl(set.ValuesOf("--ttl").back()) : absl::ZeroDuration();
  if (!ttl.ok()) return ttl.status();
  return Txn::Put(set.arguments[0].text, *std::move(value), *ttl);
}

// Rejects flags that a transaction would ignore, such as --if-absent and --dry-run.
absl::Status CheckOperationFlags(const Statement& words, std::string_view verb) {
  for (const Word& word : words) {
    if (word.text == "--" && !word.literal) break;
    if (!IsFlag(word)) continue;
    const std::string name = word.text.substr(0, word.text.find('='));
    if (verb == "set" && (name == "--ttl" || name == "--lease")) continue;
    if (verb == "del" && name == "--prefix") continue;
    return absl::InvalidArgumentError(Quoted(name, kMaxShownFlagBytes) + " is not available in a transaction");
  }
  return absl::OkStatus();
}

absl::StatusOr<Txn::Operation> OperationFromWords(const Statement& words, const TxnValueReader& read_value) {
  const Command* const known = FindCommand(words[0].text, NodeControl::kNone);
  const std::string_view verb = known == nullptr ? "" : known->name;
  if (verb != "get" && verb != "set" && verb != "del" && verb != "incr") {
    return absl::InvalidArgumentError("an operation starts with get, set, del or incr");
  }
  if (absl::Status flags = CheckOperationFlags(words, verb); !flags.ok()) return flags;
  const absl::StatusOr<Invocation> command = ParseArguments(words, Settings(), Source::kLine);
  if (!command.ok()) {
    // The usage line that may follow has flags that are not available here.
    const absl::string_view message = command.status().message();
    return absl::InvalidArgumentError(message.substr(0, message.find('\n')));
  }
  if (verb == "set") return PutFromCommand(*command, read_value);
  const std::vector<Word>& arguments = command->arguments;
  if (verb == "incr") {
    return Txn::Increment(arguments[0].text, arguments.size() > 1 ? *ParseTxnNumber<int64_t>(arguments[1].text) : 1);
  }
  if (arguments.size() > 1) return absl::InvalidArgumentError("an operation has one key; repeat the flag for each");
  if (verb == "get") return Txn::Get(arguments[0].text);
  return command->Has("--prefix") ? Txn::DeletePrefix(arguments[0].text) : Txn::Delete(arguments[0].text);
}

absl::Status AddTxnFlag(std::string_view flag, const std::string& text, const TxnValueReader& read_value, Txn& txn) {
  const absl::StatusOr<Statement> words = WordsOfTxnFlag(text);
  if (!words.ok()) return words.status();
  if (flag == "--if") {
    absl::StatusOr<Txn::Compare> compare = CompareFromWords(*words, read_value);
    if (!compare.ok()) return compare.status();
    txn.If(*std::move(compare));
    return absl::OkStatus();
  }
  absl::StatusOr<Txn::Operation> operation = OperationFromWords(*words, read_value);
  if (!operation.ok()) return operation.status();
  flag == "--then" ? txn.Then(*std::move(operation)) : txn.Else(*std::move(operation));
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Txn> ParseTxnFlags(const Invocation& invocation, const TxnValueReader& read_value) {
  Txn txn;
  for (const char* const flag : {"--if", "--then", "--else"}) {
    for (const std::string& text : invocation.ValuesOf(flag)) {
      const absl::Status status = AddTxnFlag(flag, text, read_value, txn);
      if (status.ok()) continue;
      return absl::InvalidArgumentError(
          absl::StrCat(flag, " ", Quoted(text, kMaxShownFlagBytes), ": ", status.message()));
    }
  }
  return txn;
}

std::optional<Txn::Compare::Relation> ParseTxnRelation(std::string_view text) {
  using Relation = Txn::Compare::Relation;
  if (text == "=" || text == "==") return Relation::kEqual;
  if (text == "!=") return Relation::kNotEqual;
  if (text == "<") return Relation::kLess;
  if (text == ">") return Relation::kGreater;
  return std::nullopt;
}

bool OrdersANumber(Txn::Compare::Relation relation, std::string_view value) {
  if (relation != Txn::Compare::Relation::kLess && relation != Txn::Compare::Relation::kGreater) return false;
  if (value.starts_with('-') || value.starts_with('+')) value.remove_prefix(1);
  // Digits with at most one point. With more, it is something else, such as a version or an address.
  return value.find_first_not_of("0123456789.") == std::string_view::npos &&
         value.find_first_not_of('.') != std::string_view::npos && value.find('.') == value.rfind('.');
}

}  // namespace troupe
