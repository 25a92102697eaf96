#!/usr/bin/env bash
# with_environment.sh NAME=VALUE... PROGRAM ARGUMENT...: runs the program with these variables in its environment.
exec env "$@"
