// The commands that call actors, and inspect virtual ones.
#include "apps/cli/commands/command_groups.h"

namespace troupe {

std::vector<Command> ActorCommands() {
  const std::vector<Argument> arguments = {{.name = "ACTOR", .kind = Argument::Kind::kActor},
                                           {.name = "MESSAGE", .kind = Argument::Kind::kMessage},
                                           {.name = "JSON", .kind = Argument::Kind::kValue, .optional = true}};
  const Flag node = {"--node", "NAME", "call a named actor's instance on this node", Argument::Kind::kNode};
  const Flag key = {"--idempotency-key", "KEY", "for a durable actor: repeating the command with KEY has no effect"};
  return {
      {.id = CommandId::kAsk,
       .name = "ask",
       .alias = "",
       .group = "Actors",
       .arguments = arguments,
       .flags = {node, key},
       .summary = "send a message to an actor and print its reply as JSON",
       .details = "ACTOR is a name from the command actors, or TYPE:ID with a type from actor list. Both also list\n"
                  "the messages. JSON holds the message's fields, or the argument of a method in an SDK's worker.\n"
                  "It may be @FILE, or - for stdin. Without it, {} is sent, so a method's own default does not apply.\n"
                  "A message takes effect at most once, and an error says whether it may have been delivered.\n"
                  "A call to a durable actor is retried until --timeout, for at most a minute. The actor remembers\n"
                  "an idempotency key for 24 hours, and answers a repeated command with the first result.\n"
                  "Exits with 1 if the actor does not exist or replies with an error.",
       .examples = "ask calculator Add '{\"n\":5}'\nask calculator GetValue --node=n2\n"
                   "ask counter:a Add '{\"n\":1}' --idempotency-key=order-17"},
      {.id = CommandId::kTell,
       .name = "tell",
       .alias = "",
       .group = "Actors",
       .arguments = arguments,
       .flags = {node, key},
       .summary = "send a message to an actor without waiting for a reply",
       .details = "OK means that the message is in the actor's mailbox, not that it was handled. A durable actor's\n"
                  "mailbox is replicated, and a message that fails 5 times becomes a dead letter. The arguments and\n"
                  "errors are those of ask.",
       .examples = "tell calculator Add '{\"n\":5}'\ntell calculator Add @message.json"},
      {.id = CommandId::kActor,
       .name = "actor",
       .usage = "SUBCOMMAND [--FLAG...]",
       .alias = "",
       .group = "Actors",
       .arguments = {{.name = "SUBCOMMAND", .kind = Argument::Kind::kActorAction},
                     {.name = "TYPE or TYPE:ID", .kind = Argument::Kind::kVirtualActor, .optional = true},
                     {.name = "NUMBER", .kind = Argument::Kind::kNumber, .optional = true}},
       .flags = {{"--limit", "N", "print at most N actors, events or dead letters; 0 for all (default 100)",
                  Argument::Kind::kNumber},
                 {"--after", "TOKEN", "list, dead-letters: continue an earlier list of the same TYPE"},
                 {"--attention", "", "list TYPE: only actors with queued messages, dead letters or errors"},
                 {"--from", "N", "events, dead-letters: start at this number", Argument::Kind::kNumber},
                 {"--discard", "", "replay: delete the dead letters instead"},
                 kWatchFlag},
       .summary = "inspect and delete virtual actors, and replay dead letters",
       .details = "actor list                       print the types, with their workers, backlog and dead letters\n"
                  "actor list TYPE                  print the type's durable actors that have stored data\n"
                  "actor describe TYPE:ID           print an actor's owner, host, state, queues and reminders\n"
                  "actor events TYPE:ID             print the journal of an event-sourced actor\n"
                  "actor dead-letters TYPE[:ID]     print the failed messages of a type, or of one actor\n"
                  "actor replay TYPE[:ID] [NUMBER]  move them all, or one, to the end of their inboxes\n"
                  "actor skip TYPE:ID [NUMBER]      make a dead letter of the message that holds up its inbox\n"
                  "actor delete TYPE:ID             remove its state, journal, reminders, inbox and dead letters\n"
                  "actor forget TYPE                remove a type that has no host and no actors from the list\n"
                  "A deletion cannot be undone. Exits with 1 if the type, actor or message does not exist.\n"
                  "Times are in UTC, and + marks a count that may be too low. For named actors, use actors.",
       .examples = "actor replay counter:a 3 --discard"},
  };
}

}  // namespace troupe
