// The path of this header in release 0.1.
#include "actor/mailbox/mailbox.h"  // IWYU pragma: export
