//go:build profile

package main

import (
	"fmt"
	"os"
	"os/signal"
	"runtime/pprof"
	"syscall"
)

// profileVariable names the file for a processor profile, in the environment of a program that is built with the tag
// "profile". The profile goes from the start of the program until it gets SIGUSR1. `dev/show pgo` makes cpu.pgo of
// it, and the compiler optimises by that. A program that is built without the tag has none of this.
const profileVariable = "OKAPI_CPU_PROFILE"

// runProfile starts a profile if profileVariable is set, and ends it at the signal. The file is complete when its name
// ends in ".done".
func runProfile() {
	name := os.Getenv(profileVariable)
	if name == "" {
		return
	}
	f, err := os.Create(name)
	if err == nil {
		err = pprof.StartCPUProfile(f)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "okapi: no profile: %v\n", err)
		os.Exit(1)
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGUSR1)
	go func() {
		<-stop
		pprof.StopCPUProfile()
		err := f.Close()
		if err == nil {
			err = os.Rename(name, name+".done")
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "okapi: profile: %v\n", err)
		}
	}()
}
