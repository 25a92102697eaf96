// The commands that publish and subscribe.
#include "apps/cli/commands/command_groups.h"

namespace troupe {

std::vector<Command> PubSubCommands() {
  return {
      {.id = CommandId::kPublish,
       .name = "publish",
       .alias = "",
       .group = "Pub/sub",
       .arguments = {{.name = "TOPIC"}, {.name = "MESSAGE", .kind = Argument::Kind::kValue}},
       .flags = {{"--to", "CLIENT", "deliver only to the subscriptions with this --client name"},
                 {"--ack", "", "wait until the subscribers have acknowledged the message"},
                 {"--attempts", "N", "with --ack, try N times, up to 100 (default 5)", Argument::Kind::kNumber}},
       .summary = "send a message to the current subscribers of a topic",
       .details = "TOPIC is words joined by dots. MESSAGE has at most 1 MiB, and may be @FILE, or - for stdin.\n"
                  "Nothing is stored. Without --ack, delivery is at most once, and OK does not mean that anybody\n"
                  "was subscribed. With --ack, the node retries with backoff, so a subscriber may get duplicates.\n"
                  "Exits with 1 if the attempts are used up.\n"
                  "The attempts end after --timeout, and after 30s at most. The command moves to the next endpoint\n"
                  "only if nothing was delivered; otherwise its error warns that a retry may deliver twice.",
       .examples = "publish orders.eu.created '{\"id\":17}'\npublish jobs.resize @job.json --ack\n"
                   "publish chat.private hello --to=alice"},
      {.id = CommandId::kSubscribe,
       .name = "subscribe",
       .alias = "",
       .group = "Pub/sub",
       .arguments = {{.name = "PATTERN"}},
       .flags = {{"--group", "NAME", "join a queue group, of which one member gets each message"},
                 {"--client", "NAME", "also receive the messages that are published with --to=NAME"},
                 {"--count", "N", "exit after N messages", Argument::Kind::kNumber}},
       .summary = "print the messages whose topics match PATTERN",
       .details = "In PATTERN, * matches one word and # any number; put it in quotes. A message that was published\n"
                  "with --ack is acknowledged once it is printed. If the node fails, the command subscribes again\n"
                  "through the next endpoint. Lost messages are reported on stderr, in a line that starts with gap.\n"
                  "A node that is silent for 10s counts as failed. Only the nodes in --endpoint are tried.\n"
                  "Messages that were received but not printed are lost after --count or a closed pipe, even in\n"
                  "a group, unless they were published with --ack. On SIGTERM they are printed first.",
       .examples = "subscribe 'orders.#' -o json\nsubscribe 'jobs.*' --group=workers --count=1"},
      {.id = CommandId::kSubscriptions,
       .name = "subscriptions",
       .alias = "",
       .group = "Pub/sub",
       .arguments = {},
       .flags = {kWatchFlag},
       .summary = "list the subscriptions on all live nodes",
       .details = "Prints up to 1,000 for each node, with their delivered and dropped messages and queued bytes.",
       .examples = "subscriptions\nsubscriptions --watch"},
  };
}

}  // namespace troupe
