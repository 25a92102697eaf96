// The path of this header in release 0.1.
#include "actor/message/future_state.h"  // IWYU pragma: export
