#include "apps/cli/shell/etcd_hints.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "apps/cli/shell/arguments.h"

namespace troupe {
namespace {

struct EtcdHint {
  // An empty `command` matches any. `detail` is the next word or a flag, and may be empty too.
  const char* command;
  const char* detail;
  const char* advice;
};

// The first match wins.
constexpr EtcdHint kEtcdHints[] = {
    {"put", "", "use set KEY VALUE"},
    {"get", "--count-only", "use count PREFIX"},
    {"get", "--order", "use list PREFIX, with --reverse for descending keys"},
    {"get", "--prefix", "use list PREFIX"},
    {"get", "--keys-only", "use list PREFIX --keys-only"},
    {"get", "--from-key", "use list --from=KEY"},
    {"get", "--print-value-only", "use get KEY -o raw"},
    {"get", "--consistency", "reads are linearizable; for a stale one, use get KEY --max-age=any"},
    {"get", "--limit", "use list PREFIX --limit=N"},
    {"get", "--rev", "earlier versions of a key are not kept"},
    {"del", "--from-key", "use del --prefix PREFIX; no other range can be deleted"},
    {"watch", "--rev", "use watch PREFIX --cursor=C, with the cursor that an earlier watch printed"},
    {"watch", "--prefix", "use watch PREFIX; for one key, watch KEY --exact"},
    {"txn", "-i", "use txn --if TEST --then OP --else OP"},
    {"txn", "--interactive", "use txn --if TEST --then OP --else OP"},
    {"lease", "--keys", "use lease show ID"},
    {"elect", "--listen", "use elect NAME --observe"},
    {"elect", "-l", "use elect NAME --observe"},
    {"endpoint", "status", "use status, or shards for the leaders"},
    {"endpoint", "hashkv", "use verify"},
    {"endpoint", "", "use status"},
    {"member", "add", "start the new node with troupe-node --join=HOST:PORT"},
    {"member", "remove", "use decommission NODE"},
    {"member", "", "use members"},
    {"snapshot", "restore", "use restore DIR"},
    {"snapshot", "status", "use backup verify DIR"},
    {"snapshot", "", "use backup DIR"},
    {"user", "", "use auth user; see help auth"},
    {"role", "", "use auth role; see help auth"},
    {"alarm", "", "use status; its warnings clear by themselves"},
    {"move-leader", "", "use drain NODE"},
    {"compact", "", "not needed for native keys; for an etcd keyspace, see help keyspace"},
    {"compaction", "", "not needed for native keys; for an etcd keyspace, see help keyspace"},
    {"defrag", "", "not needed; disk space is reclaimed automatically"},
    {"version", "", "use troupe --version"},
    {"", "--prev-kv", "use txn --then 'get KEY' --then OP"},
    {"", "--endpoints", "use --endpoint=HOST:PORT,..."},
    {"", "--cacert", "use --tls-ca=FILE"},
    {"", "--cert", "use --tls-cert=FILE"},
    {"", "--key", "use --tls-key=FILE"},
    {"", "--password", "use --token-file=FILE or --tls-cert=FILE; there are no passwords"},
    {"", "--write-out", "use -o json, table, plain or raw"},
    {"", "-w", "use -o json, table, plain or raw"},
    {"", "--command-timeout", "use --timeout=TIME"},
    {"", "--dial-timeout", "use --timeout=TIME"},
};

bool TakesNextWord(const Word& word) {
  const auto is_it = [&](const Flag& flag) {
    return !flag.value.empty() && (word.text == flag.name || word.text == flag.short_name);
  };
  return std::ranges::any_of(StartFlags(), is_it) || std::ranges::any_of(CommonFlags(), is_it);
}

bool HintApplies(const EtcdHint& hint, const Statement& words) {
  const std::string_view command = hint.command, detail = hint.detail;
  bool has_command = command.empty(), has_detail = detail.empty();
  size_t position = 0;
  for (size_t i = 0; i < words.size() && words[i] != Word{"--"}; ++i) {
    const std::string_view text = words[i].text;
    if (IsFlag(words[i])) {
      has_detail = has_detail || text.substr(0, text.find('=')) == detail;
      if (TakesNextWord(words[i])) ++i;
    } else {
      has_command = has_command || (position == 0 && text == command);
      has_detail = has_detail || (position == 1 && text == detail);
      ++position;
    }
  }
  return has_command && has_detail;
}

}  // namespace

std::string WithEtcdHint(const absl::Status& error, const Statement& words) {
  for (const EtcdHint& hint : kEtcdHints) {
    if (HintApplies(hint, words)) return absl::StrCat(error.message(), "\n  coming from etcdctl: ", hint.advice);
  }
  return std::string(error.message());
}

}  // namespace troupe
