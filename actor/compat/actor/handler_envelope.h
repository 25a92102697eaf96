// The path of this header in release 0.1.
#include "actor/message/handler_envelope.h"  // IWYU pragma: export
