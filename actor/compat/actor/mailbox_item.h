// The path of this header in release 0.1.
#include "actor/mailbox/mailbox_item.h"  // IWYU pragma: export
