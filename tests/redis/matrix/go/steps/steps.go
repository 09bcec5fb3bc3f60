// Package steps is what the Go programs share. ../../../library_matrix.py describes how they are run.
// SPDX-License-Identifier: MPL-2.0
package steps

import (
	"bufio"
	"fmt"
	"os"
	"strings"
)

// The servers to connect to. Master is empty unless they are Sentinels.
var (
	Addresses = strings.Fields(os.Getenv("ADDRESSES"))
	Master    = os.Getenv("MASTER")
)

// Run answers the requests on the standard input.
func Run(write func(pairs []string) error, read func(keys []string) ([]any, error)) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var values []any
		var err error
		if words := strings.Fields(lines.Text()); words[0] == "MSET" {
			err = write(words[1:])
		} else {
			values, err = read(words[1:])
		}
		if err != nil {
			fmt.Println("failed", strings.ReplaceAll(err.Error(), "\n", " "))
		} else {
			fmt.Println(append([]any{"ok"}, values...)...)
		}
	}
}
