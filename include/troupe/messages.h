// TROUPE_REPLY and Ref: all that the header of a protocol needs.
#ifndef TROUPE_INCLUDE_TROUPE_MESSAGES_H_
#define TROUPE_INCLUDE_TROUPE_MESSAGES_H_

#include "cluster/app/messages.h"

#endif  // TROUPE_INCLUDE_TROUPE_MESSAGES_H_
