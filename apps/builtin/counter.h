// The durable actor type `counter`, which troupe-node hosts.
#ifndef TROUPE_APPS_BUILTIN_COUNTER_H_
#define TROUPE_APPS_BUILTIN_COUNTER_H_

#include "cluster/app/app.h"
#include "cluster/app/messages.h"
#include "troupe/counter/v1/counter.pb.h"

TROUPE_REPLY(troupe::counter::v1::Add, troupe::counter::v1::Value);
TROUPE_REPLY(troupe::counter::v1::Get, troupe::counter::v1::Value);
TROUPE_REPLY(troupe::counter::v1::Reset, troupe::counter::v1::Value);

namespace troupe {

void AddCounter(App& app);

}  // namespace troupe

#endif  // TROUPE_APPS_BUILTIN_COUNTER_H_
