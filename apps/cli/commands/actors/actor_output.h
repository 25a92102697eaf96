// Prints what the command actor has read. JSON has the fields of virtual.proto.
#ifndef TROUPE_APPS_CLI_COMMANDS_ACTORS_ACTOR_OUTPUT_H_
#define TROUPE_APPS_CLI_COMMANDS_ACTORS_ACTOR_OUTPUT_H_

#include <cstdint>
#include <string>

#include "apps/cli/output/console.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe {

// In UTC, with milliseconds.
std::string ActorTimeText(int64_t unix_ms);
// Shortens `json` in the table format, since a payload may have a megabyte.
std::string ShortenedJson(const std::string& json, Format format);

void PrintActorDescription(Printer& print, const actor::v1::DescribeActorResponse& actor);
void PrintActorStatus(Printer& print, const actor::v1::ActorStatus& status);

// Each listing has a table. In the table format PrintActorItem adds a row to it, and in the others it prints a line.
Table ActorTypeTable();
void PrintActorItem(Printer& print, Table& table, const actor::v1::VirtualTypeInfo& type);
Table ActorNameTable();
void PrintActorItem(Printer& print, Table& table, const std::string& name);
Table ActorSummaryTable();
void PrintActorItem(Printer& print, Table& table, const actor::v1::ListVirtualActorsResponse::Summary& summary);
Table ActorEventTable();
void PrintActorItem(Printer& print, Table& table, const actor::v1::ReadEventsResponse::Entry& entry);
Table DeadLetterTable();
void PrintActorItem(Printer& print, Table& table, const actor::v1::DeadLetterInfo& letter);
// In a listing of several actors' dead letters, each begins with its actor.
struct DeadLetterOfType {
  const actor::v1::DeadLetterInfo& letter;
};
Table DeadLetterOfTypeTable();
void PrintActorItem(Printer& print, Table& table, DeadLetterOfType item);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_COMMANDS_ACTORS_ACTOR_OUTPUT_H_
