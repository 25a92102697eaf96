// The path of this header in release 0.1.
#include "actor/message/answer_in_turn.h"  // IWYU pragma: export
