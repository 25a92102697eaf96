// The path of releases up to 0.3.
#include "clients/cpp/key_watch.h"
