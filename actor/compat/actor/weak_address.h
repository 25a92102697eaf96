// The path of this header in release 0.1.
#include "actor/message/weak_address.h"  // IWYU pragma: export
