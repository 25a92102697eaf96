// The path of this header in release 0.1.
#include "actor/message/recipient.h"  // IWYU pragma: export
