#include "apps/cli/shell/arguments.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "apps/cli/shell/shell_habits.h"
#include "support/nearest.h"
#include "support/text.h"

namespace troupe {
namespace {

// A wrong word is shown, but not a whole value that stands in the wrong place.
constexpr size_t kMaxShownBytes = 64;

template <typename... Parts>
absl::Status Wrong(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

std::string Shown(std::string_view word) {
  const std::string harmless = Harmless(word.substr(0, kMaxShownBytes));
  return !word.empty() && harmless == word ? harmless : Quoted(word, kMaxShownBytes);
}

std::string OrNearest(std::string_view word, const std::vector<std::string>& candidates) {
  const std::string nearest = Nearest(word, candidates);
  return nearest.empty() ? "" : absl::StrCat("; nearest: ", nearest);
}

absl::Status CheckNumber(std::string_view name, std::string_view text) {
  uint64_t number = 0;
  const bool digits = !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
  if (digits && absl::SimpleAtoi(Absl(text), &number)) return absl::OkStatus();
  return Wrong(Absl(name), ": ", Quoted(text, kMaxShownBytes), " is not a whole number of 0 or more");
}

absl::Status CheckInteger(std::string_view name, std::string_view text) {
  int64_t number = 0;
  const std::string_view digits = text.substr(text.starts_with('-'));
  if (!digits.empty() && digits.find_first_not_of("0123456789") == std::string_view::npos &&
      absl::SimpleAtoi(Absl(text), &number)) {
    return absl::OkStatus();
  }
  return Wrong(Absl(name), ": ", Quoted(text, kMaxShownBytes), " is not a whole number that fits in 64 bits");
}

absl::Status CheckKind(Argument::Kind kind, std::string_view name, std::string_view text) {
  if (kind == Argument::Kind::kNumber) return CheckNumber(name, text);
  if (kind == Argument::Kind::kInteger) return CheckInteger(name, text);
  const bool bytes = kind == Argument::Kind::kKey || kind == Argument::Kind::kValue || kind == Argument::Kind::kBytes;
  if (!bytes && !IsUtf8(text)) return Wrong(Absl(name), ": ", Quoted(text, kMaxShownBytes), " is not UTF-8");
  return absl::OkStatus();
}

absl::StatusOr<absl::Duration> ParseTimeout(std::string_view text) {
  absl::Duration timeout;
  if (!absl::ParseDuration(std::string(text), &timeout)) {
    return Wrong(Quoted(text, kMaxShownBytes), " is not a duration, such as 2s or 500ms");
  }
  if (timeout < absl::Milliseconds(1) || timeout > absl::Hours(1)) {
    return Wrong(Shown(text), " is not from 1ms to 1h");
  }
  return timeout;
}

template <typename Value>
absl::Status Choose(std::string_view text, const std::vector<std::pair<std::string, Value>>& choices, Value& chosen) {
  std::vector<std::string> names;
  for (const auto& [name, value] : choices) {
    names.push_back(name);
    if (name != text) continue;
    chosen = value;
    return absl::OkStatus();
  }
  std::string all = names[0];
  for (size_t i = 1; i < names.size(); ++i) absl::StrAppend(&all, i + 1 < names.size() ? ", " : " or ", names[i]);
  return Wrong(Quoted(text, kMaxShownBytes), " is not ", all, OrNearest(text, names));
}

absl::Status ApplyValue(std::string_view flag, std::string_view value, Settings& settings) {
  if (flag == "--output") {
    settings.format_given = true;
    return Choose<Format>(
        value, {{"table", Format::kTable}, {"plain", Format::kPlain}, {"json", Format::kJson}, {"raw", Format::kRaw}},
        settings.format);
  }
  if (flag == "--color") {
    return Choose<ColorMode>(value,
                             {{"auto", ColorMode::kAuto}, {"always", ColorMode::kAlways}, {"never", ColorMode::kNever}},
                             settings.color);
  }
  if (flag == "--timeout") {
    const absl::StatusOr<absl::Duration> timeout = ParseTimeout(value);
    if (timeout.ok()) settings.timeout = settings.patience = *timeout;
    return timeout.status();
  }
  if (flag == "--endpoint") {
    absl::StatusOr<std::vector<std::string>> endpoints = ParseEndpoints(value);
    if (endpoints.ok()) settings.endpoints = *std::move(endpoints);
    return endpoints.status();
  }
  if (flag == "--endpoints-only") {
    return Choose<bool>(value, {{"true", true}, {"false", false}, {"1", true}, {"0", false}}, settings.endpoints_only);
  }
  if (flag == "--tls-ca") settings.credentials.tls_ca = value;
  if (flag == "--tls-cert") settings.credentials.tls_cert = value;
  if (flag == "--tls-key") settings.credentials.tls_key = value;
  if (flag == "--token-file") settings.credentials.token_file = value;
  return absl::OkStatus();
}

// Applies a flag that belongs to every command, or to the program.
absl::Status ApplySetting(std::string_view flag, const Word& value, Settings& settings) {
  if (flag == "--command") settings.commands = value.text;
  if (flag == "--help") settings.help = true;
  if (flag == "--version") settings.version = true;
  if (flag == "--trace") settings.trace = true;
  if (flag == "--keep-going") settings.keep_going = true;
  if (flag == "--endpoints-only") return ApplyValue(flag, "true", settings);
  if (flag == "--node-control") {
    if (value.text.empty()) return Wrong("--node-control: names no program");
    settings.node_control = value.text;
  }
  const absl::Status status = ApplyValue(flag, value.text, settings);
  return status.ok() ? status : Wrong(Absl(flag), ": ", status.message());
}

const Flag* FindFlag(const std::vector<Flag>& flags, std::string_view name) {
  for (const Flag& flag : flags) {
    if (flag.name == name) return &flag;
  }
  return nullptr;
}

// The long name of a short flag, as --output for -o; any other name stays as it is.
std::string LongName(std::string_view name) {
  for (const std::vector<Flag>* flags : {&StartFlags(), &CommonFlags()}) {
    for (const Flag& flag : *flags) {
      if (!flag.short_name.empty() && flag.short_name == name) return std::string(flag.name);
    }
  }
  return std::string(name);
}

// del and mset take any number of keys, so they would swallow what was meant as a comment or a second command, as in
// `del old #replaced by config`. Other writes refuse the extra arguments.
absl::Status CheckKeyList(const Command& command, const std::vector<Word>& arguments) {
  const size_t step = command.words_per_key;
  if (step == 0) return absl::OkStatus();
  for (const std::string_view marker : {"#", "//"}) {
    // `del #general #random` is a list of keys.
    bool all_marked = true;
    for (size_t i = 0; i < arguments.size(); i += step) all_marked &= arguments[i].text.starts_with(marker);
    for (size_t i = step; !all_marked && i + step < arguments.size(); i += step) {
      if (arguments[i].literal || !arguments[i].text.starts_with(marker)) continue;
      return Wrong(Absl(command.name), ": ", Shown(arguments[i].text),
                   " may be a key or a comment; put a key in quotes, or start a comment with # and a space");
    }
  }
  const auto is_command = [](const std::string& text) { return FindCommand(text, NodeControl::kNone) != nullptr; };
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& text = arguments[i].text;
    if (arguments[i].literal) continue;
    const size_t semicolon = text.rfind(';');
    const bool is_operator = i > 0 && i % step == 0 && (text == ";" || text == "&&" || text == "||" || text == "|");
    const bool holds_command =
        semicolon != std::string::npos && i + 1 < arguments.size() && is_command(text.substr(semicolon + 1));
    if (is_operator || holds_command || (i > 0 && arguments[i - 1].text.ends_with(';') && is_command(text))) {
      return Wrong(Absl(command.name), ": ", Shown(text),
                   " may be an argument or a second command; put it in quotes, or write one command per line");
    }
  }
  return absl::OkStatus();
}

class Parser {
 public:
  Parser(const Statement& words, const Settings& settings, Source source) : words_(words), source_(source) {
    invocation_.settings = settings;
  }

  absl::StatusOr<Invocation> Parse() {
    absl::Status status = FindTheCommand();
    for (next_ = 0; status.ok() && next_ < words_.size();) {
      const Word& word = words_[next_++];
      if (IsFlag(word) && !only_arguments_) {
        status = TakeFlag(word.text);
      } else if (&word != command_word_) {
        invocation_.arguments.push_back({word.text, word.literal || only_arguments_});
      }
    }
    if (status.ok()) status = CheckCommand();
    if (status.ok() && !invocation_.settings.help && !invocation_.settings.version) status = CheckInvocation();
    if (!status.ok()) return status;
    return std::move(invocation_);
  }

 private:
  // The command says which flags there are, but flags may stand before it, so the command is looked for first.
  absl::Status FindTheCommand() {
    for (size_t i = 0; i < words_.size(); ++i) {
      const Word& word = words_[i];
      if (word.text == "--" && !word.literal) break;
      if (!IsFlag(word)) {
        command_word_ = &word;
        break;
      }
      // The next word would be taken for the command, and printed.
      if (word.text == "--token") return NoSuchFlag(word.text);
      const bool has_value = word.text.find('=') != std::string::npos;
      const Flag* flag = FindAnyFlag(LongName(word.text));
      if (!has_value && flag != nullptr && !flag->value.empty() && !flag->value_optional) ++i;
    }
    if (command_word_ == nullptr) return absl::OkStatus();
    // A flag behind the command may say that kill and start do not exist, so CheckCommand looks again.
    invocation_.command = FindCommand(command_word_->text, NodeControl::kGiven);
    return invocation_.command != nullptr ? absl::OkStatus() : NoSuchCommand();
  }

  absl::Status CheckCommand() const {
    if (invocation_.command == nullptr) return absl::OkStatus();
    const NodeControl control = invocation_.settings.control();
    return FindCommand(invocation_.command->name, control) != nullptr ? absl::OkStatus() : NoSuchCommand();
  }

  absl::Status NoSuchCommand() const {
    // The advice comes first, because the nearest spelling can mislead: keys is near keyspace.
    if (const std::string_view advice = AdviceForUnknownCommand(command_word_->text); !advice.empty()) {
      return Wrong("no such command: ", Shown(command_word_->text), "; ", Absl(advice));
    }
    std::vector<std::string> names;
    for (const Command& command : Commands(invocation_.settings.control())) names.emplace_back(command.name);
    const std::string nearest = OrNearest(command_word_->text, names);
    return Wrong("no such command: ", Shown(command_word_->text), nearest.empty() ? "; try: help" : nearest);
  }

  static const Flag* FindAnyFlag(std::string_view name) {
    if (const Flag* flag = FindFlag(CommonFlags(), name)) return flag;
    if (const Flag* flag = FindFlag(StartFlags(), name)) return flag;
    for (const Command& command : Commands(NodeControl::kGiven)) {
      if (const Flag* flag = FindFlag(command.flags, name)) return flag;
    }
    return nullptr;
  }

  absl::Status TakeFlag(const std::string& text) {
    if (text == "--") {
      only_arguments_ = true;
      invocation_.arguments_before_dashes = invocation_.arguments.size();
      return absl::OkStatus();
    }
    const size_t equals = text.find('=');
    const std::string name = LongName(text.substr(0, equals));
    const Flag* const own = invocation_.command == nullptr ? nullptr : FindFlag(invocation_.command->flags, name);
    // Commands may differ in whether a flag needs a value: that of --wait is optional only for workflow.
    const Flag* const flag = own != nullptr ? own : FindAnyFlag(name);
    if (flag == nullptr) return NoSuchFlag(name);
    const bool of_program = FindFlag(CommonFlags(), name) != nullptr || FindFlag(StartFlags(), name) != nullptr;
    if (own == nullptr && !of_program) return NotAFlagOfThis(name);
    if (source_ == Source::kLine && FindFlag(StartFlags(), name) != nullptr) {
      return Wrong(name, ": only where the program is started");
    }
    Word value;
    if (equals != std::string::npos) {
      if (flag->value.empty()) return Wrong(name, " takes no value");
      value = {text.substr(equals + 1), /*literal=*/false};
    } else if (!flag->value.empty() && !flag->value_optional) {
      if (next_ == words_.size()) return Wrong(name, ": its value is missing: ", name, "=", Absl(flag->value));
      value = words_[next_++];
    }
    if (of_program) return ApplySetting(name, value, invocation_.settings);
    if (absl::StartsWith(name, "--if-") && invocation_.Has(name) && invocation_.flags[name].text != value.text) {
      return Wrong(name, " is given twice with different values; a write takes one condition");
    }
    // Commands may differ in what a flag takes: --from is a key or a number.
    const absl::Status status = CheckKind(own->kind, name, value.text);
    invocation_.flag_values[name].push_back(value.text);
    invocation_.flags[name] = std::move(value);
    return status;
  }

  absl::Status NoSuchFlag(const std::string& name) const {
    if (name == "--token") return Wrong("--token: other users can see arguments; use --token-file or TROUPE_TOKEN");
    std::vector<std::string> names;
    if (const Command* command = invocation_.command) {
      const SubcommandMatch match = MatchSubcommand(*command, invocation_.arguments);
      const std::vector<Flag> flags = match.words == 0 ? command->flags : SubcommandFlags(*command, match.candidates);
      for (const Flag& flag : flags) names.emplace_back(flag.name);
    }
    for (const Flag& flag : CommonFlags()) names.emplace_back(flag.name);
    if (source_ == Source::kShell) {
      for (const Flag& flag : StartFlags()) {
        if (!flag.hidden) names.emplace_back(flag.name);
      }
    }
    const std::string nearest = OrNearest(name, names);
    return Wrong(Shown(name), ": no such flag", nearest.empty() ? "; if it is an argument, put -- before it" : nearest);
  }

  absl::Status NotAFlagOfThis(const std::string& name) const {
    if (invocation_.command == nullptr) return Wrong(name, ": no command that it could belong to");
    return Wrong(name, ": not a flag of ", Name(), Usage());
  }

  absl::Status CheckInvocation() {
    if (invocation_.command == nullptr) {
      if (!invocation_.arguments.empty()) return Wrong("-- needs a command before it");
      return absl::OkStatus();
    }
    const Command& command = *invocation_.command;
    if (source_ == Source::kShell && invocation_.settings.commands.has_value()) {
      return Wrong("-c takes no command beside it: ", Absl(command.name));
    }
    absl::Status status = TakeSubcommand();
    status.Update(CheckArguments(invocation_.subcommand ? invocation_.subcommand->arguments : command.arguments));
    status.Update(CheckConditions());
    if (source_ == Source::kLine) status.Update(CheckKeyList(command, invocation_.arguments));
    if (!status.ok() || command.check == nullptr) return status;
    status = command.check(invocation_);
    return status.ok() ? status : Wrong(Name(), ": ", status.message());
  }

  absl::Status TakeSubcommand() {
    std::vector<Word>& arguments = invocation_.arguments;
    const SubcommandMatch match = MatchSubcommand(*invocation_.command, arguments);
    if (match.words == 0 && invocation_.command->run != nullptr) return absl::OkStatus();
    if (!match.next_words.empty()) {
      std::string name = Name();
      for (size_t i = 0; i < match.words; ++i) absl::StrAppend(&name, " ", arguments[i].text);
      // The wrong word is not shown, since it may be a token.
      return Wrong(name, ": needs one of ", absl::StrJoin(match.next_words, ", "), "\n  see: troupe help ", Name());
    }
    arguments.erase(arguments.begin(), arguments.begin() + static_cast<ptrdiff_t>(match.words));
    for (const Subcommand* form : match.candidates) {
      invocation_.subcommand = form;
      const auto takes = [form](const auto& flag) { return std::ranges::count(form->flags, flag.first) > 0; };
      if (arguments.size() <= form->arguments.size() && std::ranges::all_of(invocation_.flags, takes)) break;
    }
    for (const auto& [name, value] : invocation_.flags) {
      if (std::ranges::count(invocation_.subcommand->flags, name) == 0) return NotAFlagOfThis(name);
    }
    return absl::OkStatus();
  }

  absl::Status CheckArguments(const std::vector<Argument>& arguments) const {
    size_t taken = 0;
    for (const Argument& argument : arguments) {
      const size_t left = invocation_.arguments.size() - taken;
      if (left == 0 && !argument.optional) {
        return Wrong(Name(), ": ", Absl(argument.name), " is missing", Usage());
      }
      const size_t takes = argument.repeated ? left : std::min<size_t>(left, 1);
      for (const size_t end = taken + takes; taken < end; ++taken) {
        const absl::Status status = CheckKind(argument.kind, argument.name, invocation_.arguments[taken].text);
        if (!status.ok()) return Wrong(Name(), ": ", status.message());
      }
    }
    if (taken < invocation_.arguments.size()) {
      const std::string extra = Quoted(invocation_.arguments[taken].text, kMaxShownBytes);
      return Wrong(Name(), ": one argument too many: ", extra, Usage());
    }
    return absl::OkStatus();
  }

  absl::Status CheckConditions() const {
    std::string first;
    for (const auto& [name, value] : invocation_.flags) {
      if (!absl::StartsWith(name, "--if-")) continue;
      if (!first.empty()) return Wrong(first, " and ", name, " exclude each other");
      first = name;
    }
    return absl::OkStatus();
  }

  std::string Name() const {
    const std::string name(invocation_.command->name);
    return invocation_.subcommand ? absl::StrCat(name, " ", Absl(invocation_.subcommand->name)) : name;
  }

  // A flag may belong to another form of the subcommand, so all are shown.
  std::string Usage() const {
    const Command& command = *invocation_.command;
    if (invocation_.subcommand == nullptr) return "\n  usage: " + UsageOf(command);
    std::string usage;
    for (const Subcommand& form : command.subcommands) {
      if (form.name == invocation_.subcommand->name) usage += "\n  usage: " + UsageOf(command, form);
    }
    return usage;
  }

  const Statement& words_;
  const Source source_;
  Invocation invocation_;
  const Word* command_word_ = nullptr;
  // The index of the word to take next.
  size_t next_ = 0;
  bool only_arguments_ = false;
};

absl::Status CheckEndpoint(std::string_view endpoint) {
  const auto wrong = [endpoint](std::string_view why) {
    return Wrong(Quoted(endpoint, kMaxShownBytes), " ", Absl(why), "; write HOST:PORT, as in 127.0.0.1:7101");
  };
  if (endpoint.find("://") != std::string_view::npos) return wrong("is a URL");
  const size_t colon = endpoint.rfind(':');
  if (colon == std::string_view::npos) return wrong("has no port");
  const std::string_view host = endpoint.substr(0, colon), port = endpoint.substr(colon + 1);
  if (host.empty()) return wrong("has no host");
  const bool bracketed = host.size() > 2 && host.front() == '[' && host.back() == ']';
  const std::string_view marks = bracketed ? "._-[]:%" : "._-:";
  for (const char c : host) {
    if (!absl::ascii_isalnum(c) && marks.find(c) == std::string_view::npos) {
      return wrong("has a character that no host has");
    }
  }
  if (!bracketed && host.find(':') != std::string_view::npos) return wrong("needs [ ] around an IPv6 address");
  uint32_t number = 0;
  const bool digits = !port.empty() && port.find_first_not_of("0123456789") == std::string_view::npos;
  if (!digits || !absl::SimpleAtoi(Absl(port), &number) || number < 1 || number > 65535) {
    return wrong("has no port from 1 to 65535");
  }
  return absl::OkStatus();
}

}  // namespace

bool IsFlag(const Word& word) {
  return !word.literal && word.text.size() >= 2 && word.text[0] == '-' &&
         (word.text[1] == '-' || absl::ascii_isalpha(word.text[1]));
}

uint64_t Invocation::NumberOf(std::string_view flag, uint64_t otherwise) const {
  const auto found = flags.find(flag);
  uint64_t number = 0;
  return found != flags.end() && absl::SimpleAtoi(found->second.text, &number) ? number : otherwise;
}

std::vector<std::string> Invocation::ValuesOf(std::string_view flag) const {
  const auto found = flag_values.find(flag);
  return found == flag_values.end() ? std::vector<std::string>() : found->second;
}

absl::StatusOr<Invocation> ParseArguments(const Statement& words, const Settings& settings, Source source) {
  return Parser(words, settings, source).Parse();
}

absl::StatusOr<Settings> SettingsFromEnvironment(const std::function<const char*(const char*)>& environment,
                                                 bool stdout_is_terminal) {
  Settings settings;
  settings.format = stdout_is_terminal ? Format::kTable : Format::kPlain;
  for (const auto& [variable, flag] : {std::pair{"TROUPE_ENDPOINT", "--endpoint"},
                                       {"TROUPE_ENDPOINTS_ONLY", "--endpoints-only"},
                                       {"TROUPE_TIMEOUT", "--timeout"},
                                       {"TROUPE_TLS_CA", "--tls-ca"},
                                       {"TROUPE_TLS_CERT", "--tls-cert"},
                                       {"TROUPE_TLS_KEY", "--tls-key"},
                                       {"TROUPE_TOKEN_FILE", "--token-file"}}) {
    const char* const value = environment(variable);
    if (value == nullptr || *value == '\0') continue;
    const absl::Status status = ApplyValue(flag, value, settings);
    if (!status.ok()) return Wrong(variable, ": ", status.message());
  }
  if (const char* const token = environment("TROUPE_TOKEN")) settings.credentials.token = token;
  return settings;
}

std::map<std::string, std::string> ConnectionVariables(const Settings& settings,
                                                       const std::function<const char*(const char*)>& environment) {
  const Settings inherited = SettingsFromEnvironment(environment, /*stdout_is_terminal=*/false).value_or(Settings());
  std::map<std::string, std::string> variables;
  if (settings.endpoints != inherited.endpoints) variables["TROUPE_ENDPOINT"] = absl::StrJoin(settings.endpoints, ",");
  if (settings.endpoints_only != inherited.endpoints_only) {
    variables["TROUPE_ENDPOINTS_ONLY"] = settings.endpoints_only ? "true" : "false";
  }
  for (const auto& [variable, file] : {std::pair{"TROUPE_TLS_CA", &Credentials::tls_ca},
                                       {"TROUPE_TLS_CERT", &Credentials::tls_cert},
                                       {"TROUPE_TLS_KEY", &Credentials::tls_key},
                                       {"TROUPE_TOKEN_FILE", &Credentials::token_file}}) {
    const std::string& path = settings.credentials.*file;
    if (path == inherited.credentials.*file) continue;
    // The program may change its directory. An empty flag stays empty, and so overrides the variable there too.
    std::error_code error;
    const std::filesystem::path absolute = std::filesystem::absolute(path, error);
    variables[variable] = error || path.empty() ? path : absolute.string();
  }
  return variables;
}

absl::StatusOr<std::vector<std::string>> ParseEndpoints(std::string_view text) {
  std::vector<std::string> endpoints = absl::StrSplit(Absl(text), ',');
  if (endpoints.size() > kMaxEndpoints) {
    return Wrong(endpoints.size(), " endpoints are too many; give at most ", kMaxEndpoints);
  }
  for (std::string& endpoint : endpoints) {
    absl::StripAsciiWhitespace(&endpoint);
    // etcdctl takes URLs. https:// is refused, since dropping it could leave the connection in plaintext.
    if (absl::StartsWithIgnoreCase(endpoint, "https://")) {
      return Wrong(Quoted(endpoint, kMaxShownBytes), " is a URL; write HOST:PORT, and give --tls-ca=FILE for TLS");
    }
    if (constexpr absl::string_view kHttp = "http://"; absl::StartsWithIgnoreCase(endpoint, kHttp)) {
      endpoint.erase(0, kHttp.size());
      if (endpoint.ends_with('/')) endpoint.pop_back();
    }
    const absl::Status status = CheckEndpoint(endpoint);
    if (!status.ok()) return status;
  }
  return endpoints;
}

}  // namespace troupe
