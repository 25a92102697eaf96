// The path of this header in release 0.1.
#include "actor/testing/datadriven.h"  // IWYU pragma: export
