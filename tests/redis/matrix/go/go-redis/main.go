// The program for go-redis. Its argument is the version.
// SPDX-License-Identifier: MPL-2.0
package main

import (
	"context"
	"os"
	"strings"

	redis8 "github.com/go-redis/redis/v8"
	redis9 "github.com/redis/go-redis/v9"

	"zgrid/tests/redis/matrix/steps"
)

func main() {
	ctx := context.Background()
	if strings.HasPrefix(os.Args[1], "8.") {
		client := redis8.NewUniversalClient(&redis8.UniversalOptions{Addrs: steps.Addresses, MasterName: steps.Master})
		steps.Run(func(pairs []string) error { return client.MSet(ctx, pairs).Err() },
			func(keys []string) ([]any, error) { return client.MGet(ctx, keys...).Result() })
	} else {
		client := redis9.NewUniversalClient(&redis9.UniversalOptions{Addrs: steps.Addresses, MasterName: steps.Master})
		steps.Run(func(pairs []string) error { return client.MSet(ctx, pairs).Err() },
			func(keys []string) ([]any, error) { return client.MGet(ctx, keys...).Result() })
	}
}
