#include "apps/cli/commands/command_groups.h"

namespace troupe {

std::vector<Command> AuthCommands() {
  return {
      {.id = CommandId::kAuth,
       .name = "auth",
       .usage = "SUBCOMMAND [--FLAG...]",
       .alias = "",
       .group = "Security",
       .arguments = {{.name = "SUBCOMMAND", .kind = Argument::Kind::kAuthSubject},
                     {.name = "ACTION", .kind = Argument::Kind::kAuthAction, .optional = true},
                     {.name = "NAME", .optional = true}},
       .flags = {{"--read", "PREFIX", "role: read and list the keys with this prefix", Argument::Kind::kValue},
                 {"--write", "PREFIX", "role: set and delete the keys with this prefix", Argument::Kind::kValue},
                 {"--call", "PREFIX", "role: call the actors whose names have this prefix"},
                 {"--publish", "PREFIX", "role: publish to the topics with this prefix"},
                 {"--subscribe", "PREFIX", "role: subscribe to and consume the topics with this prefix"},
                 {"--pool", "PREFIX", "role: use the worker pools and state pools with this prefix"},
                 {"--host", "PREFIX", "role: host the actor types with this prefix"},
                 {"--monitor", "", "role: read the status, members, shards, events and metrics"},
                 {"--admin", "", "role: do everything"},
                 {"--role", "ROLE", "user: a role to grant or revoke"},
                 {"--ttl", "TIME", "token: expire after this time, such as 24h or 30d (default: never)"}},
       .summary = "manage users, roles and tokens",
       .details =
           "auth role add|grant|revoke NAME [PERMISSION...]    create a role, or change its permissions\n"
           "auth user add|grant|revoke NAME [--role=ROLE...]   create a user, or change its roles\n"
           "auth token create USER [--ttl=TIME]                print a new token; it is shown only once\n"
           "auth role|user remove NAME, auth token revoke ID   delete one; a user's tokens are revoked too\n"
           "auth role|user list, auth token list [USER], auth whoami   list them, or show the caller\n"
           "A PERMISSION is a \"role\" flag, repeatable; an empty prefix matches all. Roles apply only with TLS.",
       .examples = "auth role add app --read=app/ --write=app/ --call=calculator"},
  };
}

}  // namespace troupe
