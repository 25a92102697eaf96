// The commands for durable topics and pools.
#include "apps/cli/commands/command_groups.h"

namespace troupe {

std::vector<Command> MessagingCommands() {
  return {
      {.id = CommandId::kTopic,
       .name = "topic",
       .usage = "SUBCOMMAND [TOPIC] [--FLAG...]",
       .alias = "",
       .group = "Pub/sub",
       .arguments = {{.name = "SUBCOMMAND", .kind = Argument::Kind::kTopicAction},
                     {.name = "TOPIC", .optional = true},
                     {.name = "MESSAGE", .kind = Argument::Kind::kValue, .optional = true, .repeated = true}},
       .flags = {{"--max-messages", "N", "create, update: keep the newest N messages (default 1,000,000)"},
                 {"--max-age", "TIME", "create, update: delete messages after TIME, as in 90s or 7d; or none"},
                 {"--max-bytes", "SIZE", "create, update: keep at most SIZE, as in 512MiB; or none"},
                 {"--subject", "SUBJECT", "append: the messages' subject, such as eu.created"},
                 {"--from", "N", "read: start at this sequence number (default the oldest)", Argument::Kind::kNumber},
                 {"--consumer", "NAME", "read: start at this consumer's cursor, and move it past what is printed"},
                 {"--filter", "PATTERN", "read: only messages whose subjects match, such as 'eu.*'"},
                 {"--limit", "N", "read: exit after N messages", Argument::Kind::kNumber},
                 {"--follow", "", "read: keep printing new messages until Ctrl-C"}},
       .summary = "manage durable topics, append messages and read them",
       .details = "topic list                        print all topics, with the largest lag of their consumers\n"
                  "topic describe TOPIC              print a topic's size and limits, and its consumers' cursors\n"
                  "topic create TOPIC                create a topic; if it exists, leave it and exit with 1\n"
                  "topic update TOPIC                change the given limits, and delete the messages beyond them\n"
                  "topic delete TOPIC                delete a topic with its messages and consumers\n"
                  "topic append TOPIC [MESSAGE...]   append up to 100 messages, or else each line of stdin\n"
                  "topic read TOPIC                  print the messages: sequence number, time, subject and data\n"
                  "Exits with 1 if there is no such topic. With --consumer, use --limit instead of a pipe to head.",
       .examples = "topic read orders --consumer=billing --follow -o json"},
      {.id = CommandId::kPool,
       .name = "pool",
       .usage = "SUBCOMMAND [POOL [KEY...]]",
       .alias = "",
       .group = "Pub/sub",
       .arguments = {{.name = "SUBCOMMAND", .kind = Argument::Kind::kPoolAction},
                     {.name = "NAME", .optional = true, .repeated = true}},
       .flags = {},
       .summary = "list pools, read a state pool or set its quota",
       .details = "pool workers             print the worker pools, with their workers and tasks\n"
                  "pool states              print the state pools, with their versions and sizes\n"
                  "pool get POOL [KEY...]   print a state pool's JSON document, or the value at a path of keys\n"
                  "pool quota POOL SIZE     change the largest size of a state pool's document, up to 64MiB\n"
                  "get exits with 1 if there is no such pool or value. With -o json, it adds the version.",
       .examples = "pool workers\npool states -o json\npool get game.lobby players ada\npool quota game.lobby 16MiB"},
  };
}

}  // namespace troupe
