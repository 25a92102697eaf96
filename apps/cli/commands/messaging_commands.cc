// The commands for durable topics and pools.
#include "apps/cli/commands/command_groups.h"

namespace troupe {

std::vector<Command> MessagingCommands() {
  return {
      {.id = CommandId::kTopic,
       .name = "topic",
       .usage = "SUBCOMMAND [TOPIC] [--max-messages=N]",
       .alias = "",
       .group = "Pub/sub",
       .arguments = {{.name = "SUBCOMMAND", .kind = Argument::Kind::kTopicAction}, {.name = "TOPIC", .optional = true}},
       .flags = {{"--max-messages", "N", "create: keep the newest N messages (default 1,000,000)",
                  Argument::Kind::kNumber}},
       .summary = "list, describe, create or delete durable topics",
       .details = "topic list             print all durable topics, with the largest lag of their consumers\n"
                  "topic describe TOPIC   print a topic's sequence numbers, and each consumer's cursor and lag\n"
                  "topic create TOPIC     create a topic; if it exists, leave it unchanged and exit with 1\n"
                  "topic delete TOPIC     delete a topic with its messages and consumers\n"
                  "A consumer's lag is the number of stored messages from its cursor on.\n"
                  "describe and delete exit with 1 if the topic does not exist.",
       .examples = "topic create orders --max-messages=100000\ntopic describe orders\ntopic list -o json"},
      {.id = CommandId::kPool,
       .name = "pool",
       .usage = "SUBCOMMAND [POOL [KEY...]]",
       .alias = "",
       .group = "Pub/sub",
       .arguments = {{.name = "SUBCOMMAND", .kind = Argument::Kind::kPoolAction},
                     {.name = "NAME", .optional = true, .repeated = true}},
       .flags = {},
       .summary = "list worker pools and state pools, or read a state pool",
       .details = "pool workers             print the worker pools, with their workers and tasks\n"
                  "pool states              print the state pools, with their versions and sizes\n"
                  "pool get POOL [KEY...]   print a state pool's JSON document, or the value at a path of keys\n"
                  "get exits with 1 if there is no such pool or value. With -o json, it adds the version.",
       .examples = "pool workers\npool states -o json\npool get game.lobby players ada"},
  };
}

}  // namespace troupe
