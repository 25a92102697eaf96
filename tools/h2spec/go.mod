// Pins h2spec and its dependencies for install.sh. 2.2.1 is the last release that is a valid Go module, and the other
// versions are old enough for Debian 12's Go. Do not run "go mod tidy": no source file here imports them.
module troupe.example/h2spec

go 1.19

require (
	github.com/fatih/color v1.15.0
	github.com/spf13/cobra v1.7.0
	github.com/summerwind/h2spec v2.2.1+incompatible
	golang.org/x/net v0.17.0
)
