// The commands themselves: calls to the cluster, and their answers as text. Nothing here knows how a command was given.
#ifndef TROUPE_APPS_CLI_COMMANDS_COMMAND_CALL_H_
#define TROUPE_APPS_CLI_COMMANDS_COMMAND_CALL_H_

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "apps/cli/output/console.h"
#include "apps/cli/output/exit_code.h"
#include "apps/cli/shell/arguments.h"
#include "clients/cpp/actor_api.h"
#include "clients/cpp/kv_api.h"
#include "clients/cpp/placement_api.h"

namespace troupe {

class AuthApi;
class CommandTracer;
class CoordinationApi;
class MessagingClient;
class PubSubClient;
class VirtualActorApi;

// Tables and messages cut a key or value to this length.
inline constexpr size_t kMaxShownValueBytes = 60;

// One command being carried out: the cluster to ask, the words that were given, and where the answer is printed.
struct CommandCall {
  KvApi& api;
  ActorApi& actors;
  PlacementApi& placement;
  const Invocation& invocation;
  Printer& print;
  AuthApi* auth = nullptr;
  CoordinationApi* coordination = nullptr;
  VirtualActorApi* virtual_actors = nullptr;
  PubSubClient* pubsub = nullptr;
  CommandTracer* tracer = nullptr;
  MessagingClient* messaging = nullptr;
};

// Prints "error: COMMAND: TEXT" with a pointer to the command's help, and returns kUsage.
ExitCode UsageError(CommandCall call, absl::string_view text);

std::string ActorJson(const KvApi::ActorView& actor);
// The names by which ask and tell take the actor's messages: the last part of each, or all of it if that is ambiguous.
std::vector<std::string> MessageNames(const KvApi::ActorView& actor);
// Calls `take` with every actor that the query finds, page by page. Says which nodes could not be asked.
ExitCode ForEachActor(CommandCall call, KvApi::ActorQuery query,
                      const std::function<void(const std::vector<KvApi::ActorView>&)>& take);

// The bytes that a word stands for, which may be @FILE or -. Reads at most one byte more than a value may have.
absl::StatusOr<std::string> BytesOf(const Word& word, Console& console);
// The same for a value. When there is none, prints the reason and returns the exit code.
std::pair<std::string, ExitCode> ValueOf(CommandCall call, const Word& word);
std::string EntryJson(const KvApi::KeyValue& entry, bool with_value);
// The range of --from, --to and --reverse. Warns if its bounds seem to be swapped.
KvApi::KeyRange RangeOfFlags(CommandCall call);

// Only `get` prints something else in -o raw than in plain: the bytes of the values, and nothing between them.
ExitCode RunGet(CommandCall call);
ExitCode RunSet(CommandCall call);
ExitCode RunDel(CommandCall call);
ExitCode RunCas(CommandCall call);
ExitCode RunIncr(CommandCall call);
ExitCode RunTtl(CommandCall call);
ExitCode RunList(CommandCall call);
// run_many.cc
ExitCode RunCount(CommandCall call);
ExitCode RunMset(CommandCall call);
ExitCode RunScan(CommandCall call);
// run_export.cc and run_import.cc
ExitCode RunExport(CommandCall call);
ExitCode RunImport(CommandCall call);

// run_key_watch.cc, run_txn.cc, run_del.cc, run_lease.cc and run_lock.cc
ExitCode RunKeyWatch(CommandCall call);
ExitCode RunTxn(CommandCall call);
ExitCode RunDelPrefix(CommandCall call);
ExitCode RunLease(CommandCall call);
ExitCode RunLock(CommandCall call);
ExitCode RunElect(CommandCall call);
// Parses a lease's TTL, from 1 s to 30 days.
absl::StatusOr<absl::Duration> ParseLeaseTtl(std::string_view text);

ExitCode RunBackup(CommandCall call);
ExitCode RunRestore(CommandCall call);
ExitCode RunVerify(CommandCall call);

ExitCode RunMembers(CommandCall call);
ExitCode RunShards(CommandCall call);
ExitCode RunWhere(CommandCall call);
ExitCode RunForget(CommandCall call);
ExitCode RunActors(CommandCall call);
ExitCode RunStatus(CommandCall call);

// run_rebalance.cc, run_drain.cc and run_upgrade.cc
ExitCode RunRebalance(CommandCall call);
ExitCode RunDrain(CommandCall call);
ExitCode RunDecommission(CommandCall call);
ExitCode RunUpgrade(CommandCall call);

// run_actor_calls.cc
ExitCode RunAsk(CommandCall call);
ExitCode RunTell(CommandCall call);

// run_actor.cc
ExitCode RunActor(CommandCall call);

// run_pubsub.cc
ExitCode RunPublish(CommandCall call);
ExitCode RunSubscribe(CommandCall call);
ExitCode RunSubscriptions(CommandCall call);

// command_tracer.cc
ExitCode RunTrace(CommandCall call);

// run_topic.cc, run_topic_messages.cc and run_pool.cc
ExitCode RunTopic(CommandCall call);
ExitCode RunTopicAppend(CommandCall call);
ExitCode RunTopicRead(CommandCall call);
ExitCode RunPool(CommandCall call);

// run_certs.cc
ExitCode RunCerts(CommandCall call);

// run_auth.cc
ExitCode RunAuth(CommandCall call);

// run_watch.cc
ExitCode RunTop(CommandCall call);
ExitCode RunEvents(CommandCall call);
// Carries out the command again and again, as --watch wants it.
ExitCode Watch(CommandCall call, ExitCode (*run)(CommandCall));
// run_tree.cc
ExitCode RunTree(CommandCall call);
// completion.cc
ExitCode RunCompletion(CommandCall call);

// The commands kill and start. The program of --node-control does the work, for at most 15 s, and its output is passed
// on. Ctrl-C does not end the program. After a kill, tells when other nodes lead the shards of the killed one.
ExitCode RunNodeControl(CommandCall call);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_COMMAND_CALL_H_
