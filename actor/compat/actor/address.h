// The path of this header in release 0.1.
#include "actor/message/address.h"  // IWYU pragma: export
