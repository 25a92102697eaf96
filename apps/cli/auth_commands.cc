#include "apps/cli/command_groups.h"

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
                 {"--monitor", "", "role: read the status, members, shards, events and metrics"},
                 {"--admin", "", "role: do everything"},
                 {"--role", "ROLE", "user: a role to grant or revoke"},
                 {"--ttl", "TIME", "token: expire after this time, such as 24h or 30d (default: never)"}},
       .summary = "manage users, roles and tokens",
       .details = "auth whoami                          print the caller's user and permissions\n"
                  "auth role list\n"
                  "auth role add NAME [PERMISSION...]   create a role\n"
                  "auth role grant NAME PERMISSION...   add permissions; revoke removes them\n"
                  "auth role remove NAME                delete a role that no user has\n"
                  "auth user list\n"
                  "auth user add NAME [--role=ROLE...]  create a user\n"
                  "auth user grant NAME --role=ROLE...  add roles; revoke removes them\n"
                  "auth user remove NAME                delete a user and revoke its tokens\n"
                  "auth token list [USER]\n"
                  "auth token create USER [--ttl=TIME]  print a new token, which cannot be shown again\n"
                  "auth token revoke ID\n"
                  "A PERMISSION is --read, --write, --call, --monitor or --admin, and may be repeated. A prefix\n"
                  "has no wildcards, and an empty one matches everything. A user authenticates with a token, or\n"
                  "with a certificate in its name. Roles are enforced by nodes that require TLS.",
       .examples = "auth role add app --read=app/ --write=app/ --call=calculator\n"
                   "auth user add alice --role=app\n"
                   "auth token create alice --ttl=30d"},
  };
}

}  // namespace troupe
