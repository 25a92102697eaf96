// The command certs.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "apps/certs/certs.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/local_path.h"
#include "support/text.h"

namespace troupe {
namespace {

const char* CertKindText(certs::CertKind kind) {
  return kind == certs::CertKind::kCa ? "ca" : kind == certs::CertKind::kNode ? "node" : "user";
}

const char* CertActionText(certs::CertAction action) {
  return action == certs::CertAction::kCreated ? "created" : action == certs::CertAction::kRenewed ? "renewed" : "kept";
}

std::string CertJson(const certs::Entry& entry) {
  std::vector<std::string> hosts;
  hosts.reserve(entry.hosts.size());
  for (const std::string& host : entry.hosts) hosts.push_back(JsonString(Harmless(host)));
  JsonObject json;
  json.Text("name", entry.name).Text("kind", CertKindText(entry.kind)).Text("action", CertActionText(entry.action));
  json.Text("certificate", entry.certificate_path).Text("key", entry.key_path);
  json.Text("expires", absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", entry.expires, absl::UTCTimeZone()));
  return json.Raw("hosts", JsonArray(hosts)).ToString();
}

std::string CertFlags(const certs::Entry& ca, const certs::Entry& own) {
  return absl::StrCat("--tls-ca=", AsWord(ca.certificate_path), " --tls-cert=", AsWord(own.certificate_path),
                      " --tls-key=", AsWord(own.key_path));
}

void PrintNextSteps(Printer& print, const std::vector<certs::Entry>& entries) {
  const certs::Entry& ca = entries.front();
  if (const auto node = std::ranges::find(entries, certs::CertKind::kNode, &certs::Entry::kind);
      node != entries.end()) {
    print.Note(absl::StrCat("\nStart each node with its own certificate:\n  troupe-node --name=", node->name,
                            " --data-dir=DIR ", CertFlags(ca, *node)));
  }
  const certs::Entry& admin = *std::ranges::find(entries, std::string("admin"), &certs::Entry::name);
  print.Note(absl::StrCat("\nConnect as the administrator:\n  troupe ", CertFlags(ca, admin), " status"));
  if (const certs::Entry& user = entries.back(); &user != &admin) {
    print.Note(absl::StrCat("\nAdd each user, who then connects with its own certificate:\n  troupe ",
                            CertFlags(ca, admin), " auth user add ", user.name, " --role=ROLE"));
  }
  print.Note(absl::StrCat("\nNo node or client needs ", Harmless(ca.key_path),
                          ". Keep it private: it can issue any certificate."));
}

}  // namespace

static ExitCode RunCerts(CommandCall call) {
  const Invocation& invocation = call.invocation;
  certs::Request request;
  request.directory = invocation.arguments[0].text;
  if (absl::Status local = CheckLocalPath(request.directory); !local.ok()) return UsageError(call, local.message());
  for (size_t i = 1; i < invocation.arguments.size(); ++i) request.nodes.push_back(invocation.arguments[i].text);
  request.hosts = invocation.ValuesOf("--host");
  request.users = invocation.ValuesOf("--user");
  request.days = invocation.NumberOf("--days", certs::kDefaultDays);
  request.renew = invocation.Has("--renew");
  const absl::StatusOr<std::vector<certs::Entry>> entries = certs::Issue(request, absl::Now());
  if (!entries.ok()) {
    return call.print.Error(absl::StrCat("certs: ", Harmless(std::string(entries.status().message()))),
                            ExitCode::kUsage);
  }
  Table table({{"NAME"}, {"KIND"}, {"ACTION"}, {"CERTIFICATE"}, {"KEY"}, {"EXPIRES"}, {"HOSTS"}});
  for (const certs::Entry& entry : *entries) {
    std::vector<std::string> row = {entry.name,
                                    CertKindText(entry.kind),
                                    CertActionText(entry.action),
                                    Escaped(entry.certificate_path),
                                    Escaped(entry.key_path),
                                    absl::FormatTime("%Y-%m-%d", entry.expires, absl::UTCTimeZone()),
                                    entry.hosts.empty() ? "-" : Escaped(absl::StrJoin(entry.hosts, ","))};
    if (call.print.format() == Format::kTable) {
      table.Add(std::move(row));
    } else {
      call.print.Line(call.print.format() == Format::kJson ? CertJson(entry) : absl::StrJoin(row, "\t"));
    }
  }
  table.Print(call.print);
  if (call.print.format() != Format::kJson) PrintNextSteps(call.print, *entries);
  return ExitCode::kDone;
}

Command DefineCerts() {
  return {.name = "certs",
          .run = RunCerts,
          .arguments = {{.name = "DIR"}, {.name = "NAME", .optional = true, .repeated = true}},
          .flags = {{"--host", "NAME", "a DNS name or IP address of the nodes; {name} stands for each node's name"},
                    {"--user", "NAME", "also write a client certificate for this user"},
                    {"--days", "N", "days of validity, at most 3650 (default 365)", Argument::Kind::kNumber},
                    {"--renew", "", "replace the named certificates; keys change only if the CA has"}},
          .summary = "create a CA, and certificates for nodes and users",
          .details =
              "The command writes ca.crt and ca.key, NAME.crt and NAME.key for each node, and admin.crt and\n"
              "admin.key. A node's certificate is valid for its name, for loopback, and for each --host, which\n"
              "may be a wildcard such as *.example.com. --host and --user may be repeated.\n\n"
              "A later run reuses the CA and keeps existing files. It writes nothing if a named certificate, or\n"
              "that of admin, has expired or lacks a --host.\n\n"
              "--renew keeps a certificate's hosts, and adds new ones. Renewing a node's certificate also\n"
              "renews that of admin, if that has less than 30 days left. To drop a host or change a key, delete\n"
              "both files and run the command again. The old certificate stays valid until it expires.\n\n"
              "The command needs no cluster, and can be repeated if it is interrupted. All errors exit with 2.",
          .examples =
              "certs tls n1 n2 n3 --host={name}.example.com\ncerts tls --user=alice\n"
              "certs tls n1 n2 n3 --user=admin --renew",
          .needs_cluster = false,
          .traceable = false};
}

}  // namespace troupe
