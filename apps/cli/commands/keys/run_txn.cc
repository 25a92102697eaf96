// txn: runs a transaction from flags or from a JSON file.
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/keys/txn_input.h"
#include "apps/cli/commands/local_path.h"
#include "clients/cpp/coordination_api.h"
#include "support/text.h"

namespace troupe {
namespace {

absl::StatusOr<Txn> ReadTxnFile(const std::string& name, Console& console) {
  std::ifstream file;
  std::istream* in = &file;
  if (name == "-") {
    in = std::exchange(console.values, nullptr);
    if (in == nullptr) return absl::InvalidArgumentError("-: standard input cannot be read here");
  } else {
    if (absl::Status local = CheckLocalPath(name); !local.ok()) return local;
    file.open(name, std::ios::binary);
    file.peek();  // a directory can be opened, but not read
    if (!file) {
      const char* const cause = std::strerror(errno);
      return absl::InvalidArgumentError(absl::StrCat("cannot read the file ", Quoted(name), ": ", cause));
    }
  }
  absl::StatusOr<Txn> txn = ParseTxnJson(*in);
  if (txn.ok()) return txn;
  return absl::InvalidArgumentError(absl::StrCat(name == "-" ? "stdin" : Escaped(name), ": ", txn.status().message()));
}

absl::StatusOr<Txn> ReadTxn(const Invocation& invocation, Console& console) {
  if (invocation.arguments.empty()) {
    return ParseTxnFlags(invocation, [&console](const Word& word) { return BytesOf(word, console); });
  }
  if (invocation.flags.empty()) return ReadTxnFile(invocation.arguments[0].text, console);
  return absl::InvalidArgumentError("give either a FILE or flags, and quote the words of each flag: --then 'get KEY'");
}

// Only the deletion of a prefix is asked about, as with del.
std::string TxnConsequence(CommandCall call) {
  const Invocation& invocation = call.invocation;
  const std::string file = invocation.arguments.empty() ? "" : invocation.arguments[0].text;
  // A pipe can be read only once, so its content is left for the command. For the same reason, @FILE is not read.
  if (std::error_code ignored; std::filesystem::is_other(file, ignored)) {
    return absl::StrCat("This runs the transaction in ", Quoted(file), ", which may permanently delete many keys.");
  }
  const absl::StatusOr<Txn> txn = file.empty() ? ParseTxnFlags(invocation, [](const Word& word) { return word.text; })
                                               : ReadTxn(invocation, call.print.console());
  if (!txn.ok()) return "";
  std::vector<std::string> prefixes;
  for (const std::vector<Txn::Operation>* branch : {&txn->success(), &txn->failure()}) {
    for (const Txn::Operation& operation : *branch) {
      if (operation.kind != Txn::Operation::Kind::kDeletePrefix) continue;
      prefixes.push_back(Quoted(operation.key, kMaxShownValueBytes));
    }
  }
  if (prefixes.empty()) return "";
  return absl::StrCat("This transaction may permanently delete every key that starts with ",
                      absl::StrJoin(prefixes, " or "), ".");
}

const char* TxnOperationName(const Txn::Operation& operation) {
  using Kind = Txn::Operation::Kind;
  if (operation.kind == Kind::kGet) return "get";
  if (operation.kind == Kind::kPut) return "set";
  return operation.kind == Kind::kIncrement ? "incr" : "del";
}

std::string TxnResultJson(const Txn::Operation& operation, const Txn::OperationResult& result) {
  const std::string_view name = TxnOperationName(operation);
  JsonObject json;
  json.Text("op", name).Bytes("key", operation.key);
  if (name == "del") {
    json.Number("deleted", result.deleted);
  } else if (name == "get" && !result.exists) {
    json.Null("value");
  } else if (name != "set") {
    json.Bytes("value", result.value);
  }
  if (name != "del") json.Id("version", result.version);
  json.Number("shard", result.shard).Id("revision", result.revision);
  return json.ToString();
}

std::string TxnResultLine(const Txn::Operation& operation, const Txn::OperationResult& result, Format format) {
  const std::string name = TxnOperationName(operation), key = Escaped(operation.key);
  if (format != Format::kTable) {
    const std::string value = name == "del" ? absl::StrCat(result.deleted) : Escaped(result.value);
    return absl::StrCat(name, "\t", key, "\t", value, "\t", result.version);
  }
  const std::string start = absl::StrCat(name, name == "incr" ? "  " : "   ", key, "  ");
  if (name == "del") return absl::StrCat(start, Grouped(result.deleted), " removed");
  if (name == "get" && !result.exists) return start + kNotFoundText;
  return absl::StrCat(start, name == "set" ? "" : Quoted(result.value) + "  ", "(version ", result.version, ")");
}

void PrintTxnResult(Printer& print, const std::vector<Txn::Operation>& branch, const Txn::Result& result) {
  if (print.format() == Format::kJson) {
    std::vector<std::string> results;
    results.reserve(branch.size());
    for (size_t i = 0; i < branch.size(); ++i) results.push_back(TxnResultJson(branch[i], result.results[i]));
    JsonObject json;
    json.Bool("succeeded", result.succeeded).Raw("results", JsonArray(results));
    print.Line(json.Number("shard", result.shard).Id("revision", result.revision).ToString());
    return;
  }
  if (result.succeeded) {
    print.Ok(absl::StrCat("revision ", result.revision, "   shard ", result.shard));
  } else {
    print.No("a comparison does not hold");
  }
  for (size_t i = 0; i < branch.size(); ++i) print.Line(TxnResultLine(branch[i], result.results[i], print.format()));
}

}  // namespace

static ExitCode RunTxn(CommandCall call) {
  const absl::StatusOr<Txn> txn = ReadTxn(call.invocation, call.print.console());
  if (!txn.ok()) return UsageError(call, txn.status().message());
  if (txn->compares().empty() && txn->success().empty() && txn->failure().empty()) {
    return UsageError(call, "the transaction is empty; give --if, --then and --else, or a FILE, or - for stdin");
  }
  const auto result = call.coordination->Commit(*txn, call.invocation.settings.timeout).Wait();
  // A lease that has ended is an error here: exit code 1 would claim that the other branch has run.
  if (!result.ok()) return call.print.Failed(result.status(), Effect::kWrites);
  const std::vector<Txn::Operation>& branch = result->succeeded ? txn->success() : txn->failure();
  if (result->results.size() != branch.size()) {
    return call.print.Error("the transaction has run, but the reply has the wrong number of results",
                            ExitCode::kRefused);
  }
  PrintTxnResult(call.print, branch, *result);
  return result->succeeded ? ExitCode::kDone : ExitCode::kNo;
}

Command DefineTxn() {
  return {.name = "txn",
          .run = RunTxn,
          .consequence = TxnConsequence,
          .arguments = {{.name = "FILE", .optional = true}},
          .flags = {{"--if", "TEST", "a comparison; all of them must hold", Argument::Kind::kBytes},
                    {"--then", "OP", "an operation to run if they hold", Argument::Kind::kBytes},
                    {"--else", "OP", "an operation to run otherwise", Argument::Kind::kBytes}},
          .summary = "compare, read and write keys atomically",
          .details =
              "If every --if comparison holds, the --then operations run. Otherwise the --else operations run,\n"
              "and the exit code is 1. Each flag may be repeated, and its words are quoted as in help values.\n\n"
              "A TEST is one of these, and != < > may stand in place of =.\n"
              "  value KEY = VALUE  compares bytes, but refuses < and > with a number\n"
              "  number KEY = N     compares integers; a missing key counts as 0, as in incr\n"
              "  bytes KEY = VALUE  compares bytes, whatever they look like\n"
              "  version KEY = N\n"
              "  exists KEY\n"
              "  missing KEY\n\n"
              "An OP is one of these:\n"
              "  get KEY\n"
              "  set KEY VALUE [--ttl=TIME|--lease=ID]\n"
              "  del [--prefix] KEY\n"
              "  incr KEY [BY]\n\n"
              "All keys need the same {tag} if an operation is del --prefix.\n\n"
              "Instead of flags, FILE (- for standard input) may hold the transaction as JSON:\n"
              "  {\"if\": [{\"key\": \"k\", \"version\": 3}],\n"
              "   \"then\": [{\"op\": \"set\", \"key\": \"k\", \"value\": \"v\"}],\n"
              "   \"else\": [{\"op\": \"get\", \"key\": \"k\"}]}",
          .examples =
              "txn --if 'number a > 29' --then 'incr a -30' --then 'incr b 30'\n"
              "txn transfer.json -o json"};
}

}  // namespace troupe
